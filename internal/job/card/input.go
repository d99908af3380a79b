package card

import (
	"cmp"
	"fmt"

	"convoy/internal/job/coding"
	"convoy/internal/text/printable"
	"convoy/job"
)

// Input says how an image file becomes the network's input. The fields are in the order of the
// steps. Before them, the image is turned upright as its EXIF orientation says.
type Input struct {
	// Files describes the training files, with what their readers have done to the stored numbers. It is no
	// step of its own, because each file's header decides that. Earlier releases have not recorded it.
	Files coding.Files `json:"files,omitzero"`
	// ScriptTransform is job.File.ScriptTransform. Its user must apply that code, because Convoy cannot.
	ScriptTransform string `json:"script_transform,omitempty"`
	// Values chooses the bands of a file, and maps numbers of more than 8 bits to pixels.
	Values job.Values `json:"values,omitzero"`
	// Background is the colour behind transparent pixels: white, black or BackgroundAuto.
	Background string `json:"background"`
	// With one channel, colours become grey as in Pillow's mode L. With three, grey is repeated.
	Channels int `json:"channels"`

	// Reduce repeats the import of a set of photos, for a job with job.PhotosReduced. It is zero for
	// other networks.
	Reduce Reduction `json:"reduce,omitzero"`
	// Centre is the height and width at which a job without input.fit sees photos. The largest
	// box with this aspect ratio in the photo's centre is resized to it, with the bilinear filter.
	Centre [2]int `json:"centre,omitzero"`
	// Figure is not zero if the examples are those of a known set of digits, such as MNIST.
	Figure Figure `json:"figure,omitzero"`
	// Stored is the height and width of the examples, if all have one size and are then fitted or
	// resized. An image is first squashed to it, with StoredFilter.
	Stored       [2]int `json:"stored,omitzero"`
	StoredFilter string `json:"stored_filter,omitempty"`

	// These bring the image to Height × Width, as in job.Input. None is empty.
	Height   int     `json:"height"`
	Width    int     `json:"width"`
	Fit      string  `json:"fit"`
	CropPct  float32 `json:"crop_pct"`
	Rounding string  `json:"crop_rounding"`
	Filter   string  `json:"filter"`
	// WidthFirst is true if a job has examples of one size and no input.fit. Squashing then always
	// changes the width first, as data.Resize does. Otherwise the order is Pillow 13's.
	WidthFirst bool `json:"width_first,omitempty"`

	Pad   int    `json:"pad"`   // a border of pixel value 0
	Order string `json:"order"` // of the colours

	// A pixel becomes (pixel ÷ 255 − Mean) ÷ Std, for each channel in Order. Normalize, Low and High
	// are job.Input's. They decide the last bit for job.NormalizeUnit and job.NormalizeRange.
	Normalize string    `json:"normalize"`
	Low       float32   `json:"low,omitempty"`
	High      float32   `json:"high,omitempty"`
	Mean      []float64 `json:"mean"`
	Std       []float64 `json:"std"`

	Views Views `json:"views,omitzero"`
}

// BackgroundAuto is white, or black if the image would be invisible on white.
const BackgroundAuto = "auto"

// Figure is the form in which an image's figure is drawn, at the size of the examples: light on
// black, and centred by its mass. An image of that size and form stays as it is.
type Figure struct {
	Box int `json:"box"` // the figure's longer side in pixels
}

// Views is nn.Views: the versions of the input over which the scores are averaged.
type Views struct {
	Flip  bool `json:"flip"`
	Shift int  `json:"shift"`
}

// Reduction says how an import stores a photo. Only Side varies: the rest tells other programs
// what package data does.
type Reduction struct {
	// Side is the largest length of the shorter side. A photo whose area would exceed MaxSquares
	// squares of Side gets a shorter one. No photo is enlarged.
	Side       int    `json:"side"`
	MaxSquares int    `json:"max_squares"`
	Filter     string `json:"filter"`
	JPEG       JPEG   `json:"jpeg"`
}

// JPEG says how a reduced photo is compressed. A file may have MaxBytes, or MaxBits a pixel if that
// is more: the tables are scaled up until it fits. A photo that needs no reduction and fits without
// loss is not changed.
type JPEG struct {
	Subsampling string    `json:"subsampling"`
	Table       [64]uint8 `json:"qtable"`       // the quantiser of all components, row by row
	SmallSide   int       `json:"small_side"`   // below this shorter side,
	SmallTable  [64]uint8 `json:"small_qtable"` // this is the quantiser
	MaxBytes    int       `json:"max_bytes"`
	MaxBits     int       `json:"max_bits_per_pixel"`
}

// ReductionTo returns the reduction of a set whose photos have this side.
func ReductionTo(side int) Reduction {
	table := func(lowest int) (steps [64]uint8) {
		for at := range steps {
			steps[at] = uint8(lowest * (4 + at/8 + at%8) / 4)
		}
		return steps
	}
	return Reduction{
		Side: side, MaxSquares: 3, Filter: job.FilterBicubic,
		JPEG: JPEG{Subsampling: "4:4:4", Table: table(5), SmallSide: 160, SmallTable: table(2), MaxBytes: 50_000, MaxBits: 2},
	}
}

// Whole returns the input of a network that reads full-size photos, as published weights do. in
// needs a size, and a normalisation other than job.NormalizeAuto. mean and std are its
// data.InputMoments.
func Whole(in job.Input, mean, std []float64) Input {
	return Input{
		Background: BackgroundAuto, Channels: len(mean),
		Height: in.Height, Width: in.Width, Fit: cmp.Or(in.Fit, job.FitSquash), CropPct: cmp.Or(in.CropPct, 1),
		Rounding: cmp.Or(in.CropRounding, job.RoundEven), Filter: cmp.Or(in.Filter, job.FilterBilinear),
		Pad: in.Pad, Order: cmp.Or(in.Order, job.OrderRGB),
		Normalize: in.Normalize, Low: in.Low, High: in.High, Mean: mean, Std: std,
	}
}

// trained returns the input of a network that was trained on a data set, with the steps of its import
// that its evaluation had.
func trained(given job.Input, d job.Data, mean, std []float64) Input {
	given.Height, given.Width = given.Resized(d)
	in, size := Whole(given, mean, std), [2]int{d.Height, d.Width}
	in.Values = d.Values
	resized := size != [2]int{in.Height, in.Width}
	if d.Photos == (job.Reduction{}) {
		if d.Exact {
			return in
		}
		if in.WidthFirst = given.Fit == ""; !in.WidthFirst || resized {
			in.Stored, in.StoredFilter = size, job.FilterBilinear
		}
		return in
	}
	in.Background = cmp.Or(d.Photos.Background, BackgroundAuto)
	if given.Photos != job.PhotosOriginal && !d.Exact {
		in.Reduce = ReductionTo(d.Photos.Side)
	}
	if given.Fit == "" {
		in.Centre = size
		if !resized {
			in.Fit = job.FitCrop // changes nothing after Centre, and is close to it for readers that know only fit
		}
	}
	return in
}

// Trained returns what the card says about the values in the training files.
func (in Input) Trained() coding.Trained {
	return coding.Trained{Files: in.Files, Window: in.Values.Intensity}
}

// CheckRepeatable returns an error if the steps cannot turn an image file into what the network has trained on.
// remedy says what the caller's user can do instead.
func (in Input) CheckRepeatable(remedy string) error {
	if in.ScriptTransform == "" {
		return nil
	}
	return fmt.Errorf("the model was trained by a script, and Convoy cannot repeat %.200s: %s", printable.Text(in.ScriptTransform), remedy)
}

// Size returns the height and width of the network's input, with its border.
func (in Input) Size() (height, width int) { return in.Height + 2*in.Pad, in.Width + 2*in.Pad }

// Job returns the steps in the terms of a recipe. In d it sets only Channels, Photos, Height and
// Width. Mean and Std are not in given, which has too few digits for them.
func (in Input) Job() (given job.Input, d job.Data) {
	given = job.Input{Height: in.Height, Width: in.Width, Pad: in.Pad, Order: in.Order, Normalize: in.Normalize, Low: in.Low, High: in.High}
	if in.Centre == [2]int{} && !in.WidthFirst {
		given.Fit, given.CropPct, given.CropRounding, given.Filter = in.Fit, in.CropPct, in.Rounding, in.Filter
	}
	size := cmp.Or(in.Stored, in.Centre, [2]int{in.Height, in.Width})
	d = job.Data{Channels: in.Channels, Height: size[0], Width: size[1], Photos: job.Reduction{Side: in.Reduce.Side}}
	if in.Reduce.Side > 0 && in.Background != BackgroundAuto {
		d.Photos.Background = in.Background
	}
	return given, d
}

// described is the value of InputKey.
type described struct {
	Steps []string `json:"steps"`
	Input
}

// Steps names the steps that apply, in their order.
func (in Input) Steps() (names []string) {
	for _, step := range []struct {
		name    string
		applies bool
	}{
		{"script_transform", in.ScriptTransform != ""},
		{"orient", true},
		{"values", in.Values != job.Values{}},
		{"background", true},
		{"channels", true},
		{"reduce", in.Reduce != Reduction{}},
		{"centre", in.Centre != [2]int{}},
		{"figure", in.Figure != Figure{}},
		{"stored", in.Stored != [2]int{}},
		{"fit", true},
		{"pad", in.Pad != 0},
		{"order", in.Order != job.OrderRGB},
		{"normalize", true},
		{"views", in.Views != Views{}},
	} {
		if step.applies {
			names = append(names, step.name)
		}
	}
	return names
}
