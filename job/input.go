package job

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"

	"github.com/goccy/go-yaml/ast"

	"convoy/internal/transform"
)

// Input says how an image of the data set becomes the network's input. In
// training, Augment is applied first. The zero value with NormalizeAuto
// prepares images as the model requires.
type Input struct {
	// Images are resized to Height × Width pixels. If both are 0, they keep
	// their size.
	Height int `json:"height"`
	Width  int `json:"width"`
	// Pad is the width of a border of pixel value 0 around the resized image.
	Pad       int    `json:"pad"`
	Normalize string `json:"normalize"`
	// Low and High are the numbers that the pixel values 0 and 255 become with
	// NormalizeRange. Otherwise both are 0.
	Low  float32 `json:"low"`
	High float32 `json:"high"`
	// Mean and Std belong to NormalizeCustom. They are on the scale 0 to 1, in the order of the
	// network's channels. Grey images get the means over the three.
	Mean  [3]float32 `json:"mean,omitzero"`
	Std   [3]float32 `json:"std,omitzero"`
	Order string     `json:"order,omitempty"` // the order of the colour channels; "" is OrderRGB
	// Fit says how a photo of other proportions gets the size. With a Fit, a folder's photos are
	// stored in their own proportions, and Augment changes the fitted image. Without one, they are
	// squashed when they are read.
	Fit    string `json:"fit,omitempty"`
	Filter string `json:"filter,omitempty"` // with which Fit resizes; "" is FilterBilinear
	// CropPct is the share of each side that the network sees of the photo: see Scaled. 0 is 1.
	CropPct float32 `json:"crop_pct,omitempty"`
	// CropRounding places a centre that falls between two pixels; "" is RoundEven.
	CropRounding string `json:"crop_rounding,omitempty"`
	// Photos says which pixels of a photo the model is tested on and predicts from; "" is PhotosReduced.
	// Training always reads the reduced ones.
	Photos string `json:"photos,omitempty"`
}

// These are the ways to convert a pixel value, 0 to 255, to the network's
// input.
const (
	NormalizeAuto  = "auto"    // the model's own, NormalizeUnit for most
	NormalizeUnit  = "unit"    // v ÷ 255, as in torchvision's ToTensor
	NormalizeSet   = "dataset" // v ÷ 255, then (x − mean) ÷ deviation of the channel over the training examples, as in torchvision's Normalize
	NormalizeRange = "range"   // linear, from Low for v = 0 to High for v = 255

	NormalizeImageNet = "imagenet" // like NormalizeSet, with ImageNet's mean and deviation
	NormalizeCustom   = "custom"   // like NormalizeSet, with Mean and Std
)

// These are the limits of Input.
const (
	maxInputSide = 1 << 12 // pixels
	maxPad       = 1 << 10 // pixels
)

// Resized returns the size of an image after resizing, without the border.
func (i Input) Resized(d Data) (height, width int) {
	if i.Height == 0 {
		return d.Height, d.Width
	}
	return i.Height, i.Width
}

// Size returns the size of the network's input: the resized image with its
// border.
func (i Input) Size(d Data) (height, width int) {
	height, width = i.Resized(d)
	return height + 2*i.Pad, width + 2*i.Pad
}

// fits returns an error, and the key that causes it, if i does not suit the
// images of d.
func (i Input) fits(d Data) (key string, err error) {
	if h, w := i.Size(d); d.Channels > 0 && w > maxPixels/d.Channels/h {
		return "input.resize", fmt.Errorf("the network's input would be %d×%d×%d: at most %d values", d.Channels, h, w, maxPixels)
	}
	if d.Channels > 1 && d.Channels != 3 {
		const needs = "%s needs images of 1 or 3 channels, those of %s have %d: leave it out"
		if i.Order == OrderBGR {
			return "input.order", fmt.Errorf(needs, "input.order bgr", d.Name, d.Channels)
		}
		if i.Normalize == NormalizeCustom {
			return "input.normalize", fmt.Errorf(needs, "input.normalize custom", d.Name, d.Channels)
		}
	}
	return "", nil
}

// Fits returns an error, with its position, for the first key of f that does
// not suit the data set d.
func (f File) Fits(d Data) error {
	key, err := f.Input.fits(d)
	if err == nil {
		key, err = transform.Key, f.Augment.fitsStored(d)
	}
	if err == nil {
		changed := d
		if f.Input.Fit != "" || f.Augment.Transforms != "" { // augmentation changes the fitted image
			changed.Height, changed.Width = f.Input.Resized(d)
		}
		key, err = f.Augment.fits(changed)
	}
	if err == nil {
		key, err = f.Evaluation.fits(f.Input.Size(d))
	}
	if err == nil {
		key, err = f.fitsLabels(d)
	}
	if err == nil {
		key, err = f.fitsDraws(d)
	}
	if err == nil {
		key, err = "epoch_examples", f.fitsEpochExamples(d)
	}
	if err == nil {
		key, err = f.fitsFolds(d)
	}
	if err != nil {
		return f.Errorf(key, "%w", err)
	}
	return nil
}

// checkInput checks the keys of input and augment against each other. It
// returns the key that causes the error.
func checkInput(i Input, a Augment) (key string, err error) {
	switch ranged := i.Normalize == NormalizeRange; {
	case ranged && i.Low == i.High:
		return "input.normalize", errors.New("input.normalize range needs input.low and input.high, what the pixel values 0 and 255 become: two different numbers")
	case !ranged && i.Low != 0:
		return "input.low", fmt.Errorf("input.low %v is only for input.normalize range, not %s", i.Low, i.Normalize)
	case !ranged && i.High != 0:
		return "input.high", fmt.Errorf("input.high %v is only for input.normalize range, not %s", i.High, i.Normalize)
	case a.Crop > 0 && a.Shift > 0:
		return "augment.shift", errors.New("augment.crop and augment.shift both move the image: give one of them")
	}
	return i.checkFit()
}

var normalizations = []string{NormalizeAuto, NormalizeUnit, NormalizeSet, NormalizeImageNet, NormalizeCustom, NormalizeRange}

const wantNormalize = "auto (the model's own), unit (÷ 255), dataset (by its mean and deviation), imagenet (by ImageNet's), custom (by input.mean and input.std) or range (input.low to input.high)"

// sides matches a height and a width, such as 96x128.
var sides = regexp.MustCompile(`^([0-9]+) *[xX×*] *([0-9]+)$`)

// setResize reads one side, such as 224, or height and width, such as 96x128.
func setResize(f *File, n ast.Node) error {
	text := scalar(n)
	if pair := sides.FindStringSubmatch(text); pair != nil {
		h, errH := strconv.Atoi(pair[1])
		w, errW := strconv.Atoi(pair[2])
		if errH == nil && errW == nil {
			f.Input.Height, f.Input.Width = h, w
			return nil
		}
	}
	if !whole.MatchString(text) {
		return fmt.Errorf("%s: want a side in pixels such as 224, or height and width such as 96x128", describe("input.resize", n))
	}
	side, err := wholeNumber("input.resize", n)
	if err == nil {
		f.Input.Height, f.Input.Width = side, side
	}
	return err
}

func checkResize(f *File) error {
	h, w := f.Input.Height, f.Input.Width
	if h == 0 && w == 0 {
		return nil
	}
	if min(h, w) < 1 || max(h, w) > maxInputSide {
		return fmt.Errorf("input.resize %s: want sides of 1 to %d, or 0 for the images as they are", f.Input.resize(), maxInputSide)
	}
	return nil
}

// resize returns the value of input.resize as a job file writes it.
func (i Input) resize() string {
	if i.Height == i.Width {
		return strconv.Itoa(i.Height)
	}
	return fmt.Sprintf("%dx%d", i.Height, i.Width)
}
