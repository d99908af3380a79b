package data

import (
	"math"

	"convoy/data/internal/resize"
	"convoy/job"
)

// fitter brings an image of any size to the size of the network's input, as job.Input.Fit says.
// It resizes once, and computes only the pixels that it keeps. Sizes and their rounding are those
// of timm's evaluation, whose crop modes center, border and squash are crop, pad and squash here.
type fitter struct {
	fit                       string
	round                     func(float64) float64 // of the centre
	filter                    resize.Filter
	channels, height, width   int // of the result
	scaledHeight, scaledWidth int // job.Input.Scaled
}

func newFitter(in job.Input, d job.Data) *fitter {
	f := &fitter{fit: in.Fit, channels: d.Channels, round: math.RoundToEven}
	if in.CropRounding == job.RoundDown {
		f.round = math.Floor
	}
	if in.Filter == job.FilterBicubic {
		f.filter = resize.Bicubic
	}
	f.height, f.width = in.Resized(d)
	f.scaledHeight, f.scaledWidth = in.Scaled(d)
	return f
}

// whole fits w.photo into w.image, as an evaluation sees it.
func (f *fitter) whole(w *workspace) {
	src := w.photo.planes(f.channels)
	height, width := f.size(src.Height, src.Width)
	rows, top := f.centred(src.Height, height, f.height)
	columns, left := f.centred(src.Width, width, f.width)
	if rows.Keep < f.height || columns.Keep < f.width {
		clear(w.image)
	}
	for c := range f.channels {
		w.scaler.Plane(w.image[(c*f.height+top)*f.width+left:], f.width, src.Plane(c), src.Width, rows, columns, f.filter)
	}
}

// box resizes a box of w.photo into w.image, in place of whole.
func (f *fitter) box(w *workspace, b resize.Box) {
	w.scaler.Box(resize.Planes{Pixels: w.image, Channels: f.channels, Height: f.height, Width: f.width}, w.photo.planes(f.channels), b, f.filter)
}

// size returns the size that an image is resized to, before its centre is taken.
func (f *fitter) size(height, width int) (int, int) {
	down, across := float64(height)/float64(f.scaledHeight), float64(width)/float64(f.scaledWidth)
	ratio := min(down, across)
	switch {
	case f.fit == job.FitSquash:
		return f.scaledHeight, f.scaledWidth
	case f.fit == job.FitPad:
		ratio = max(down, across)
	case f.scaledHeight == f.scaledWidth: // torchvision's Resize(side) rounds down
		shorter := min(height, width)
		return f.scaledHeight * height / shorter, f.scaledWidth * width / shorter
	}
	side := func(n int) int { return max(1, int(math.RoundToEven(float64(n)/ratio))) }
	return side(height), side(width)
}

// centred returns the axis that resizes from pixels to scaled and keeps the middle ones that fit
// into room, and the width of the bar before them.
func (f *fitter) centred(from, scaled, room int) (a resize.Axis, bar int) {
	a = resize.Axis{Count: from, To: scaled, Keep: min(scaled, room)}
	a.Skip = int(f.round(float64(scaled-a.Keep) / 2))
	return a, (room - a.Keep) / 2
}

func (p Photo) planes(channels int) resize.Planes {
	return resize.Planes{Pixels: p.Pixels, Channels: channels, Height: p.Height, Width: p.Width}
}
