package card

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"convoy/job"
)

// These limits are those of data sets and recipes.
const (
	maxChannels = 64
	maxSide     = 1 << 14 // pixels
	maxValues   = 1 << 26 // of an image at any step
)

// checkTensor checks the sizes of the network's input, and the moments that normalise it.
func (in Input) checkTensor() error {
	if err := cmp.Or(
		within("channels", in.Channels, 1, maxChannels),
		within("pad", in.Pad, 0, maxSide),
		in.checkSize("height and width", in.Height, in.Width),
		in.checkOptionalSize("stored", in.Stored),
	); err != nil {
		return err
	}
	if len(in.Mean) != in.Channels || len(in.Std) != in.Channels {
		return fmt.Errorf("%s has %d means and %d deviations for %d channels", InputKey, len(in.Mean), len(in.Std), in.Channels)
	}
	for c, mean := range in.Mean {
		if largest := (1 + math.Abs(mean)) / math.Abs(in.Std[c]); !(largest <= 4*math.MaxFloat32) {
			return fmt.Errorf("%s has the mean %v and the deviation %v, which give no finite values", InputKey, mean, in.Std[c])
		}
	}
	height, width := in.Size()
	return in.checkValues("height and width with pad", height, width)
}

func (in Input) check() error {
	if err := in.checkTensor(); err != nil {
		return err
	}
	_, examples := in.Job()
	height, width := in.Size()
	if err := cmp.Or(
		oneOf("fit", in.Fit, job.FitCrop, job.FitPad, job.FitSquash, job.FitBorder),
		within("crop_pct", in.CropPct, 0.25, 1),
		oneOf("crop_rounding", in.Rounding, job.RoundEven, job.RoundDown),
		oneOf("filter", in.Filter, job.FilterBilinear, job.FilterBicubic),
		oneOf("order", in.Order, job.OrderRGB, job.OrderBGR),
		oneOf("background", in.Background, "white", "black", BackgroundAuto),
		in.checkWindow(),
		within("reduce.side", in.Reduce.Side, 0, maxSide),
		in.checkOptionalSize("centre", in.Centre),
		within("figure.box", in.Figure.Box, 0, max(examples.Height, examples.Width)),
		oneOf("normalize", in.Normalize, job.NormalizeUnit, job.NormalizeSet, job.NormalizeImageNet, job.NormalizeCustom, job.NormalizeRange),
		within("views.shift", in.Views.Shift, 0, min(height, width)-1),
	); err != nil {
		return err
	}
	reduced, stored := in.Reduce != Reduction{}, in.Stored != [2]int{}
	photos := reduced || in.Centre != [2]int{}
	switch {
	case reduced && (in.Reduce.Side == 0 || in.Reduce != ReductionTo(in.Reduce.Side)):
		return fmt.Errorf("%s.reduce describes a downscaling method that this release does not support", InputKey)
	case photos && (stored || in.Figure.Box > 0), in.Figure.Box > 0 && in.Channels != 1:
		return fmt.Errorf("%s has steps that exclude each other (%s)", InputKey, strings.Join(in.Steps(), ", "))
	case in.Normalize == job.NormalizeRange && in.Low == in.High:
		return fmt.Errorf("%s has an empty range from low to high", InputKey)
	case stored:
		return oneOf("stored_filter", in.StoredFilter, job.FilterBilinear)
	}
	return nil
}

func (in Input) checkWindow() error {
	if err := in.Values.Check(); err != nil {
		return fmt.Errorf("%s.values.%w", InputKey, err)
	}
	if err := in.Files.Check(in.Values); err != nil {
		return fmt.Errorf("%s.files %w", InputKey, err)
	}
	return nil
}

func (in Input) checkOptionalSize(field string, size [2]int) error {
	if size == [2]int{} {
		return nil
	}
	return in.checkSize(field, size[0], size[1])
}

func (in Input) checkSize(field string, height, width int) error {
	return cmp.Or(within(field, height, 1, maxSide), within(field, width, 1, maxSide), in.checkValues(field, height, width))
}

func (in Input) checkValues(field string, height, width int) error {
	if int64(in.Channels)*int64(height)*int64(width) > maxValues {
		return fmt.Errorf("%s.%s: %d×%d×%d values, want at most %d", InputKey, field, in.Channels, height, width, maxValues)
	}
	return nil
}

func within[T cmp.Ordered](field string, v, low, high T) error {
	if v >= low && v <= high {
		return nil
	}
	return fmt.Errorf("%s.%s: %v, want %v to %v", InputKey, field, v, low, high)
}

func oneOf(field, word string, words ...string) error {
	if slices.Contains(words, word) {
		return nil
	}
	return fmt.Errorf("%s.%s: %.40q, want %s", InputKey, field, word, strings.Join(words, " or "))
}
