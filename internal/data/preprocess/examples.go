// Package preprocess does the preprocessing that turns images into a network's input.
//
// Examples has the steps from a data set's example to the input, which training and evaluation
// use. Files puts the steps of the import before them, as a model's card lists them. So a file
// gives the same floats in a prediction as in its job's evaluation.
//
// The package reads no data sets, so a program that only predicts stays small.
package preprocess

import (
	"slices"

	"convoy/internal/data/resize"
	"convoy/job"
)

// Examples converts a set's examples to a network's input in two steps, Fit and Floats. Training
// changes the image between them. It is immutable.
type Examples struct {
	channels, height, width int             // of the set's images
	fitter                  *fitter         // nil without job.Input.Fit
	resizer                 *resize.Resizer // nil if the size stays the same
	pad                     int
	toHeight, toWidth       int           // size including the border
	values                  []pixelValues // by channel of the input
	reversed                bool          // the input has the channels in reverse order
}

// Work is the memory for preparing one image at a time. The zero value is ready for use.
type Work struct {
	Scaler  resize.Scaler
	resized []byte
	words   []uint64
	photo   resize.Planes
}

// ForExamples returns the steps for the examples of d. mean and deviation are the Moments of in.
func ForExamples(in job.Input, d job.Data, mean, deviation []float64) *Examples {
	e := &Examples{
		channels: d.Channels, height: d.Height, width: d.Width, pad: in.Pad,
		values: valuesOf(in, mean, deviation), reversed: in.Order == job.OrderBGR,
	}
	e.toHeight, e.toWidth = in.Size(d)
	if in.Fit != "" {
		e.fitter = newFitter(in, d, mean)
	} else if h, w := in.Resized(d); h != d.Height || w != d.Width {
		e.resizer = resize.New(d.Height, d.Width, h, w)
	}
	return e
}

// Len returns the number of floats in one input: channels × height × width.
func (e *Examples) Len() int { return e.channels * e.toHeight * e.toWidth }

// Fits reports whether the input has a job.Input.Fit.
func (e *Examples) Fits() bool { return e.fitter != nil }

// FittedSize returns the size of the image between the two steps: the input's with job.Input.Fit,
// otherwise the set's.
func (e *Examples) FittedSize() (height, width int) {
	if e.fitter != nil {
		return e.fitter.height, e.fitter.width
	}
	return e.height, e.width
}

// Fit writes a photo to dst at the FittedSize, as an evaluation sees it. Without job.Input.Fit it takes
// the Centre.
func (e *Examples) Fit(w *Work, dst []byte, photo resize.Planes) {
	switch {
	case e.fitter != nil:
		e.fitter.whole(&w.Scaler, dst, photo)
	case photo.Height == e.height && photo.Width == e.width:
		copy(dst, photo.Pixels)
	default:
		Centre(&w.Scaler, e.planes(dst), photo)
	}
}

// Box is Fit for a box of the photo. It needs job.Input.Fit.
func (e *Examples) Box(w *Work, dst []byte, photo resize.Planes, b resize.Box) {
	w.Scaler.Box(e.planes(dst), photo, b, e.fitter.filter)
}

func (e *Examples) planes(fitted []byte) resize.Planes {
	height, width := e.FittedSize()
	return resize.Planes{Pixels: fitted, Channels: e.channels, Height: height, Width: width}
}

// Floats resizes a fitted image if it does not have the input's size yet, adds the border, and writes
// Len floats to dst.
func (e *Examples) Floats(w *Work, dst []float32, pixels []byte) {
	if e.resizer != nil {
		w.resized = resize.Sized(w.resized, e.channels*(e.toHeight-2*e.pad)*(e.toWidth-2*e.pad))
		w.words = resize.Sized(w.words, e.resizer.Work())
		e.resizer.Resize(w.resized, pixels, w.words)
		pixels = w.resized
	}
	size := e.toHeight * e.toWidth
	from := len(pixels) / e.channels
	for c := range e.channels {
		plane := c
		if e.reversed {
			plane = e.channels - 1 - c
		}
		values, src, out := &e.values[c], pixels[plane*from:][:from], dst[c*size:(c+1)*size]
		if e.pad == 0 {
			lookUp(out, src, values)
			continue
		}
		e.bordered(out, src, values)
	}
}

// bordered does the same as lookUp and adds the border.
func (e *Examples) bordered(out []float32, src []byte, values *pixelValues) {
	for i := range out {
		out[i] = values.of[0]
	}
	width := e.toWidth - 2*e.pad
	for y := e.pad; y < e.toHeight-e.pad; y++ {
		lookUp(out[y*e.toWidth+e.pad:][:width], src[(y-e.pad)*width:][:width], values)
	}
}

// InChannels converts RGB to grey or grey to RGB if necessary. Grey is Y' of ITU-R BT.601 in
// integers, as in Pillow.
func InChannels(pixels []byte, channels, wanted int) []byte {
	if channels == wanted {
		return pixels
	}
	if wanted == 3 {
		return slices.Concat(pixels, pixels, pixels)
	}
	n := len(pixels) / 3
	grey := make([]byte, n)
	for i := range grey {
		r, g, b := uint32(pixels[i]), uint32(pixels[n+i]), uint32(pixels[2*n+i])
		grey[i] = byte((19595*r + 38470*g + 7471*b + 1<<15) >> 16)
	}
	return grey
}
