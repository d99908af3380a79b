package job

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"convoy/internal/lists"

	"github.com/goccy/go-yaml/ast"
)

// These are the ways to bring a photo of any proportions to the size of the network's input.
const (
	FitCrop   = "crop"   // cover the input, and cut off what sticks out
	FitPad    = "pad"    // show the whole photo between black bars
	FitSquash = "squash" // stretch it
	// FitBorder is FitPad with bars of the normalisation's mean colour, as in timm. Only the metadata
	// of a published model has it, and no recipe.
	FitBorder = "border"
)

// These are the filters for resizing. They are Pillow's, with antialiasing.
const (
	FilterBilinear = "bilinear"
	FilterBicubic  = "bicubic"
)

// These are the orders of the colours in the network's input.
const (
	OrderRGB = "rgb"
	OrderBGR = "bgr" // as in Caffe and OpenCV
)

// These are the ways to round the distance of a centre crop from the image's top and left.
const (
	RoundEven = "even" // as in torchvision and timm
	RoundDown = "down" // as in Transformers
)

// These are the values of Input.Photos.
const (
	PhotosOriginal = "original" // those of the file, as in torchvision, timm and Transformers
	PhotosReduced  = "reduced"  // downscaled and compressed first, like the training examples
)

// ReadsOriginals reports whether the job has PhotosOriginal if its data set has photos. That is the
// default, except in the record of a run.
func (f File) ReadsOriginals() bool {
	if f.Input.Photos != "" {
		return f.Input.Photos == PhotosOriginal
	}
	return f.origin == nil || !f.origin.record
}

var (
	roundings = []string{RoundEven, RoundDown}
	fits      = []string{FitCrop, FitPad, FitSquash}
	filters   = []string{FilterBilinear, FilterBicubic}
	orders    = []string{OrderRGB, OrderBGR}

	cropShare = bounds{func(v float32) bool { return v == 0 || v >= 0.25 && v <= 1 }, "from 0.25 to 1"}
)

// Scaled returns the size that Fit brings a photo to before it takes the centre: each side of
// Resized ÷ CropPct, rounded down, as in timm.
func (i Input) Scaled(d Data) (height, width int) {
	height, width = i.Resized(d)
	share := Decimal(cmp.Or(i.CropPct, 1))
	return int(math.Floor(float64(height) / share)), int(math.Floor(float64(width) / share))
}

// cropsCentre reports whether Fit or CropPct cut off the edges of a photo.
func (i Input) cropsCentre() bool { return i.Fit == FitCrop || i.CropPct != 0 && i.CropPct != 1 }

// Decimal returns the number that a job file writes for v. A conversion would turn 0.8 into
// 0.80000001.
func Decimal(v float32) float64 {
	exact, err := strconv.ParseFloat(short(v), 64)
	if err != nil {
		panic(err) // every float32 is a float64
	}
	return exact
}

// channelsKey is a key with a number for each of three channels. One number stands for all.
func channelsKey(path string, field func(*File) *[3]float32, b bounds, meaning string) key {
	set := func(f *File, n ast.Node) (err error) {
		nodes := []ast.Node{n}
		if list, ok := n.(*ast.SequenceNode); ok {
			nodes = list.Values
		}
		if len(nodes) != 1 && len(nodes) != 3 {
			return fmt.Errorf("%s has %d numbers: want one for all channels, or three such as [0.5, 0.4, 0.3]", path, len(nodes))
		}
		for c := range field(f) {
			if field(f)[c], err = realNumber(path, nodes[c%len(nodes)]); err != nil {
				return err
			}
		}
		return nil
	}
	check := func(f *File) error {
		values := *field(f)
		if values != [3]float32{} && slices.ContainsFunc(values[:], func(v float32) bool { return !b.contain(v) }) {
			return fmt.Errorf("%s %s: want numbers %s, on a scale where white is 1: divide values for pixels of 0 to 255 by 255", path, triple(values), b.text)
		}
		return nil
	}
	return listKey(path, "one number or a list of three, "+b.text, field, triple, set, check, meaning)
}

var (
	channelMean      = bounds{func(v float32) bool { return v >= 0 && v <= 1 }, "from 0 to 1"}
	channelDeviation = bounds{func(v float32) bool { return v >= 0.0001 && v <= 1 }, "from 0.0001 to 1"}
)

func triple(v [3]float32) string {
	return fmt.Sprintf("[%s, %s, %s]", short(v[0]), short(v[1]), short(v[2]))
}

// checkFit checks the keys of this file against the others of input. It returns the key that
// causes the error.
func (i Input) checkFit() (key string, err error) {
	const needsFit = "%s needs input.fit: set it to %s"
	switch custom := i.Normalize == NormalizeCustom; {
	case i.Fit == "" && i.Filter == FilterBicubic:
		return "input.filter", fmt.Errorf(needsFit, "input.filter "+i.Filter, lists.Or(fits))
	case i.Fit == "" && i.CropPct != 0 && i.CropPct != 1:
		return "input.crop_pct", fmt.Errorf(needsFit, "input.crop_pct "+short(i.CropPct), lists.Or(fits))
	case i.Fit == "" && i.CropRounding == RoundDown:
		return "input.crop_rounding", fmt.Errorf(needsFit, "input.crop_rounding "+RoundDown, lists.Or(fits))
	case custom && i.Std == [3]float32{}:
		return "input.normalize", errors.New("input.normalize custom needs input.std, and usually input.mean: such as 0.5, or [0.229, 0.224, 0.225]")
	case !custom && i.Mean != [3]float32{}:
		return "input.mean", fmt.Errorf("input.mean is only for input.normalize custom, not %s", i.Normalize)
	case !custom && i.Std != [3]float32{}:
		return "input.std", fmt.Errorf("input.std is only for input.normalize custom, not %s", i.Normalize)
	}
	return "", nil
}
