package transform

import (
	"fmt"
	"math"
	"slices"
)

// check compares a step's parameters with each other.
func (s *Step) check(path string) error {
	copiesPixels := s.PaddingMode != "" && s.PaddingMode != Constant
	switch {
	case s.Type == "choice" && len(s.Steps) == 0:
		return fmt.Errorf("%s.steps is empty: give the steps to choose from", path)
	case s.Weights != nil && len(s.Weights) != len(s.Steps):
		return fmt.Errorf("%s has %d weights for %d steps: give one for each step", path, len(s.Weights), len(s.Steps))
	case s.Weights != nil && slices.Max(s.Weights) == 0:
		return fmt.Errorf("%s.weights are all 0: give one above 0", path)
	case s.Bins > 0 && s.Amount[1] > float64(s.Bins-1):
		return fmt.Errorf("%s.magnitude %v: want at most %d, or a larger num_magnitude_bins", path, s.Amount[1], s.Bins-1)
	case s.Kernel[0] > 0 && int(s.Kernel[0]*s.Kernel[1])%2 == 0:
		return fmt.Errorf("%s.kernel_size is even: want odd numbers", path)
	case copiesPixels && slices.Max(s.Fill) > 0:
		return fmt.Errorf("%s.fill is only for padding_mode %s, not %s: leave it out", path, Constant, s.PaddingMode)
	}
	return nil
}

// These limit the memory of a step's result.
const (
	maxSide   = 1 << 12
	maxValues = 1 << 26
)

// MaxSide returns the length beyond which no step enlarges a side of an image.
func MaxSide(channels int) int {
	return min(maxSide, int(math.Sqrt(float64(maxValues/max(channels, 1)))))
}

// Fits returns an error if the list does not suit the stored images. height and width are 0 if the
// images have their own sizes.
func (l List) Fits(channels, height, width int) error {
	greyOrRGB := channels == 1 || channels == 3
	for _, s := range l.Flat() {
		if named(s.Type).needsColours && !greyOrRGB {
			return fmt.Errorf("%s: %s needs images of 1 or 3 channels, not %d: leave it out", Key, s.Type, channels)
		}
		for _, n := range []int{len(s.Fill), len(s.Noise)} {
			if n > 1 && n != channels {
				return fmt.Errorf("%s: %s has values for %d channels, but the images have %d: give one value", Key, s.Type, n, channels)
			}
		}
		if most := MaxSide(channels); max(s.Height, s.Width) > most {
			return fmt.Errorf("%s: the size of %s is too large for %d channels: want at most %d", Key, s.Type, channels, most)
		}
	}
	return l.fitsSize(channels, height, width)
}

// fitsSize follows the size of an image through the steps, wherever it is certain.
func (l List) fitsSize(channels, height, width int) error {
	for i, s := range l {
		known := height > 0
		down, across := s.Padded(height, width)
		tooSmall := known && (down < s.Height || across < s.Width)
		if s.Type == "random_crop" && tooSmall && !s.PadIfNeeded {
			return fmt.Errorf("%s[%d] crops %d×%d pixels out of %d×%d: resize the image first, or set pad_if_needed", Key, i, s.Height, s.Width, down, across)
		}
		switch always := s.P == 1; {
		case !named(s.Type).resizes && !s.Expand:
		case always && known && s.Type == "pad":
			height, width = down, across
		case always && known, always && !s.Shorter:
			height, width = s.Resized(height, width)
		default:
			height, width = 0, 0
		}
		if most := MaxSide(channels); named(s.Type).resizes && max(height, width) > most {
			return fmt.Errorf("%s[%d] gives images of %d×%d pixels: want sides of at most %d", Key, i, height, width, most)
		}
	}
	return nil
}

// Padded returns the size of an image with the step's padding.
func (s *Step) Padded(height, width int) (int, int) {
	return height + s.Padding[1] + s.Padding[3], width + s.Padding[0] + s.Padding[2]
}

// Resized returns the size that the step's parameter size gives an image, or zeros if it has none.
func (s *Step) Resized(height, width int) (int, int) {
	if s.Shorter {
		shorter := min(height, width)
		return s.Height * height / shorter, s.Width * width / shorter
	}
	return s.Height, s.Width
}
