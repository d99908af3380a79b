package preprocess

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"convoy/internal/data/resize"
	"convoy/job"
)

// fitter brings an image of any size to the size of the network's input, as job.Input.Fit says.
// It resizes once, and computes only the pixels that it keeps. Sizes and their rounding are those
// of timm's evaluation, whose crop mode center is crop here.
type fitter struct {
	fit                       string
	round                     func(float64) float64 // of the centre
	filter                    resize.Filter
	channels, height, width   int    // of the result
	scaledHeight, scaledWidth int    // job.Input.Scaled
	bars                      []byte // their value in each channel
}

// newFitter takes the mean of Moments.
func newFitter(in job.Input, d job.Data, mean []float64) *fitter {
	f := &fitter{fit: in.Fit, channels: d.Channels, round: math.RoundToEven, bars: make([]byte, d.Channels)}
	if in.Fit == job.FitBorder {
		f.fit = job.FitPad
		for c := range f.bars {
			f.bars[c] = byte(math.RoundToEven(255 * min(max(mean[c], 0), 1)))
		}
		if in.Order == job.OrderBGR {
			slices.Reverse(f.bars)
		}
	}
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

// whole fits src into dst, as an evaluation sees it. A grey src is resized once for all channels.
func (f *fitter) whole(s *resize.Scaler, dst []byte, src resize.Planes) {
	height, width := f.size(src.Height, src.Width)
	rows, top := f.centred(src.Height, height, f.height)
	columns, left := f.centred(src.Width, width, f.width)
	for c, bar := range f.bars {
		if rows.Keep < f.height || columns.Keep < f.width {
			plane := dst[c*f.height*f.width:][:f.height*f.width]
			for i := range plane {
				plane[i] = bar
			}
		}
		first := dst[top*f.width+left:]
		kept := first[c*f.height*f.width:]
		if c < src.Channels {
			s.Plane(kept, f.width, src.Plane(c), src.Width, rows, columns, f.filter)
			continue
		}
		for y := range rows.Keep {
			copy(kept[y*f.width:], first[y*f.width:][:columns.Keep])
		}
	}
}

// area returns the part of an image that whole shows, with its bars.
func (f *fitter) area(height, width int) area {
	down, across := f.size(height, width)
	rows, top := f.centred(height, down, f.height)
	columns, left := f.centred(width, across, f.width)
	return area{span{0, float64(height)}.part(rows.Skip-top, f.height, down), span{0, float64(width)}.part(columns.Skip-left, f.width, across)}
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

// Centre resizes the largest box in the middle of src that has the proportions of dst.
func Centre(s *resize.Scaler, dst, src resize.Planes) {
	s.Box(dst, src, centreBox(src.Height, src.Width, dst.Height, dst.Width), resize.Bilinear)
}

func centreBox(height, width, toHeight, toWidth int) resize.Box {
	b := resize.Box{Height: min(height, max(1, width*toHeight/toWidth)), Width: min(width, max(1, height*toWidth/toHeight))}
	b.Top, b.Left = (height-b.Height)/2, (width-b.Width)/2
	return b
}

// FitOf returns the part of in that decides how Examples.Fit changes a photo, without defaults left open.
func FitOf(in job.Input) job.Input {
	return job.Input{
		Height: in.Height, Width: in.Width, Fit: in.Fit, CropPct: cmp.Or(in.CropPct, 1),
		CropRounding: cmp.Or(in.CropRounding, job.RoundEven), Filter: cmp.Or(in.Filter, job.FilterBilinear),
	}
}

// FitName returns a text that is equal for inputs that fit the photos of d alike. Manifests store it.
func FitName(in job.Input, d job.Data) string {
	fit := FitOf(in)
	height, width := in.Resized(d)
	return fmt.Sprintf("%dx%d %s %v %s %s", height, width, fit.Fit, fit.CropPct, fit.CropRounding, fit.Filter)
}
