package hub

import (
	"fmt"
	"slices"

	"convoy/internal/job/card"
	"convoy/internal/modelfile"
	"convoy/internal/notice"
	"convoy/internal/text/printable"
	"convoy/job"
)

// inputOf returns the one resize and crop that is nearest to a card's steps.
func inputOf(in card.Input) job.Input {
	fit := job.Input{Height: in.Height, Width: in.Width, Fit: in.Fit, CropPct: in.CropPct, Filter: in.Filter}
	if in.Centre != [2]int{} {
		fit.Fit = job.FitCrop
	}
	// After an image is squashed to the proportions of the input, a crop keeps the same part as squashing does.
	if in.Stored != [2]int{} && in.Stored[0]*in.Width == in.Stored[1]*in.Height && in.Fit == job.FitCrop {
		fit.Fit = job.FitSquash
	}
	return fit
}

// inRGB returns a value for each of the network's channels as those of red, green and blue.
func inRGB(in card.Input, values []float64) []float64 {
	values = slices.Repeat(values, 3/in.Channels)
	if in.Order == job.OrderBGR {
		slices.Reverse(values)
	}
	return values
}

// lacks returns a step that a library's preprocessing does not have, or "".
func lacks(library string, in card.Input) string {
	switch fit := inputOf(in).Fit; {
	case in.Channels != 1 && in.Channels != 3:
		return fmt.Sprintf("give a network %d channels", in.Channels)
	case in.ScriptTransform != "":
		return "repeat " + printable.Text(in.ScriptTransform) + " of the training script"
	case in.Values.Bands != job.Bands{}:
		return "choose the bands " + in.Values.Bands.String() + " of an image"
	case in.Values != job.Values{}:
		return "apply the model's intensity window to images with more than 8 bits"
	case in.Background != card.BackgroundAuto:
		return "fill transparent pixels with " + in.Background + ", as the training did"
	case in.Views != card.Views{}:
		return "average the views of evaluation.flip and evaluation.shift"
	case in.Pad != 0:
		return "add the border of input.pad"
	case fit == job.FitPad:
		return "add the black bars of input.fit=pad"
	case library == Timm:
	case fit == job.FitBorder:
		return "add bars of the mean colour"
	case fit == job.FitCrop && in.Height != in.Width:
		return fmt.Sprintf("resize a photo so that it covers %d×%d pixels", in.Height, in.Width)
	}
	return ""
}

// cropsAlike reports whether a library puts the crop on the same pixels as the card does.
func cropsAlike(library string, in card.Input) bool {
	rounding := job.RoundEven
	if library == Transformers {
		rounding = job.RoundDown
	}
	fit := inputOf(in)
	height, width := fit.Scaled(job.Data{})
	// Half of 1, 5, 9 and so on is rounded down by both rules.
	same := fit.Fit == job.FitSquash && (height-in.Height)%4 != 3 && (width-in.Width)%4 != 3
	return in.Rounding == rounding || same
}

// differences returns notes on all that a library does otherwise than `model predict`, apart from
// modelfile.Export.Unmatched.
func differences(m *modelfile.Export, library string) (notes notice.List) {
	in, c, title := m.Card.Input, m.Card.Calibration, titles[library]
	note := func(applies bool, n notice.Notice) {
		if applies {
			notes.Add(n)
		}
	}
	note(in.Centre != [2]int{}, notice.Notef("unmatched_centre", "%s resizes a photo before it takes the centre, and Convoy afterwards: their probabilities will differ a little", title))
	note(in.Centre == [2]int{} && !cropsAlike(library, in), notice.Notef("unmatched_crop_rounding", "%s does not have input.crop_rounding=%s: some crops lie one pixel further, which changes their probabilities", title, in.Rounding))
	note(in.Stored != [2]int{}, notice.Notef("unmatched_resizing", "Convoy first resizes an image to the %d×%d pixels of the training images, and %s does not: for other sizes the probabilities will differ", in.Stored[0], in.Stored[1], title))
	note(in.Channels == 1, notice.Notef("unmatched_channels", "the model is for grey images, and its exported first layer converts RGB to grey").
		Advise("give it RGB images"))
	note(c.Summary != nil, notice.Notef("unmatched_unfamiliar", "%s does not mark unfamiliar images", title).Advise("for that, %s", useONNX))
	return notes
}
