package imagefile

import (
	"fmt"
	"image"
	"image/color"
	"math"
	"slices"

	"convoy/internal/job/coding"
	"convoy/job"
)

// Depth names the type of a file's numbers, such as "16-bit". Numbers of one depth are comparable.
type Depth string

// These are the depths that several formats have. Plain files need no intensity window.
const (
	Plain    Depth = ""
	Floating Depth = "floating-point"
	// Hounsfield is the depth of CT images, whose values are comparable however they are stored.
	Hounsfield Depth = "Hounsfield"
)

// Integers returns the depth of whole numbers.
func Integers(bits int, signed bool) Depth {
	switch {
	case signed:
		return Depth(fmt.Sprintf("signed %d-bit", bits))
	case bits <= 8:
		return Plain
	}
	return Depth(fmt.Sprintf("%d-bit", bits))
}

func (d Depth) String() string {
	if d == Plain {
		return "8-bit"
	}
	return string(d)
}

// Samples are the numbers of an image file, row by row as they are stored.
type Samples struct {
	Height, Width int
	Bands         [][]float32 // one to three; NaN marks a missing value
	Opacity       []float32   // or nil
	Low, High     float32     // the full range of their type
	// Masked marks the pixels that a file's mask leaves out, or is nil. Only ReadSamples sets it, and
	// the pixels keep their values.
	Masked []bool
	// Coding says what the reader has done to the stored numbers. The window completes it.
	Coding    coding.File
	MissingAs float32 // the value that Coding.Missing would have, if it were a measurement

	// bytes replaces Bands for the chosen bands of a Plain file, whose floats would take four times the
	// memory. It has band after band. ReadSamples never returns it.
	bytes []byte
}

// NewSamples returns n bands of zeros.
func NewSamples(n, height, width int, low, high float32) *Samples {
	s := &Samples{Height: height, Width: width, Bands: make([][]float32, n), Low: low, High: high}
	for i := range s.Bands {
		s.Bands[i] = make([]float32, height*width)
	}
	return s
}

// ChooseBands returns the indices, from 0, of the bands to read from a file that has n. Without a
// choice, they are the first three.
func ChooseBands(chosen job.Bands, n int) (indices []int, _ error) {
	if chosen == (job.Bands{}) {
		if n > 4 {
			return nil, moreBands(n)
		}
		return []int{0, 1, 2}[:min(n, 3)], nil
	}
	for _, band := range chosen.List() {
		if band > n {
			return nil, otherBands{unsupported{fmt.Sprintf("band %d is wanted, and the image has only %d: use images that have it, or choose others with --bands", band, n)}}
		}
		indices = append(indices, band-1)
	}
	return indices, nil
}

// withOpacity is NewSamples for the chosen ones of n bands. alpha is the index of the band that is the
// opacity unless bands are chosen, or 0. planes are the bands and the opacity, and from their indices.
// If s has bytes, there are no planes.
func withOpacity(chosen job.Bands, n, alpha int, size image.Point, depth Depth, low, high float32) (s *Samples, planes [][]float32, from []int, err error) {
	if from, err = ChooseBands(chosen, n); err != nil {
		return nil, nil, nil, err
	}
	if depth == Plain && chosen != (job.Bands{}) {
		area := size.X * size.Y
		s = NewSamples(0, size.Y, size.X, low, high)
		s.bytes, s.Coding.Bands = make([]byte, len(from)*area, channelsFor(len(from))*area), uint32(n)
		return s, nil, from, nil
	}
	opaque := alpha == 0 || chosen != job.Bands{}
	if !opaque {
		from = append(from[:min(len(from), alpha)], alpha)
	}
	s = NewSamples(len(from), size.Y, size.X, low, high)
	planes, s.Coding.Bands = s.Bands, uint32(n)
	if last := len(planes) - 1; !opaque {
		s.Bands, s.Opacity = planes[:last], planes[last]
	}
	return s, planes, from, nil
}

// channelsFor returns the channels of an image with n bands. With two, the third is black.
func channelsFor(n int) int {
	if n == 1 {
		return 1
	}
	return 3
}

// widen replaces bytes by Bands.
func (s *Samples) widen() {
	for band := range slices.Chunk(s.bytes, s.Height*s.Width) {
		values := make([]float32, len(band))
		toFloats(values, band)
		s.Bands = append(s.Bands, values)
	}
	s.bytes = nil
}

// depthOf returns the depth of an image in memory.
func depthOf(m image.Image) Depth {
	if model := m.ColorModel(); model == color.Gray16Model || model == color.RGBA64Model || model == color.NRGBA64Model {
		return Integers(16, false)
	}
	return Plain
}

// samplesOf returns the chosen bands of an image in memory: grey, or red, green, blue and opacity.
func samplesOf(m image.Image, chosen job.Bands) (*Samples, error) {
	n, alpha, at := 4, 3, m.Bounds()
	if model := m.ColorModel(); model == color.GrayModel || model == color.Gray16Model {
		n, alpha = 1, 0
	} else if o, is := m.(interface{ Opaque() bool }); is && o.Opaque() && model != color.NRGBAModel && model != color.NRGBA64Model {
		n, alpha = 3, 0
	}
	high, row := float32(math.MaxUint8), wideRows(m)
	if depthOf(m) != Plain {
		high = math.MaxUint16
	}
	s, planes, from, err := withOpacity(chosen, n, alpha, at.Size(), depthOf(m), 0, high)
	if err != nil {
		return nil, err
	}
	values := make([]uint16, 4*s.Width)
	for y := range s.Height {
		row(at.Min.Y+y, values)
		for k, band := range from {
			for x := range s.Width {
				if v := values[4*x+band]; s.bytes != nil {
					s.bytes[(k*s.Height+y)*s.Width+x] = byte(v)
				} else {
					planes[k][y*s.Width+x] = float32(v)
				}
			}
		}
	}
	return s, nil
}

// wideRows is rows with the image's own depth.
func wideRows(m image.Image) func(y int, into []uint16) {
	left := m.Bounds().Min.X
	if depthOf(m) == Plain {
		read, buffer := rows(m), make([]byte, 4*m.Bounds().Dx())
		return func(y int, into []uint16) {
			for i, v := range read(y, buffer)[:len(into)] {
				into[i] = uint16(v)
			}
		}
	}
	colour := func(x, y int) color.NRGBA64 { return color.NRGBA64Model.Convert(m.At(x, y)).(color.NRGBA64) }
	switch m := m.(type) { // which need no allocation for each pixel
	case *image.NRGBA64:
		colour = m.NRGBA64At
	case *image.Gray16:
		colour = func(x, y int) color.NRGBA64 { return color.NRGBA64{R: m.Gray16At(x, y).Y} }
	case *image.RGBA64:
		if m.Opaque() {
			colour = func(x, y int) color.NRGBA64 { return color.NRGBA64(m.RGBA64At(x, y)) }
		}
	}
	return func(y int, into []uint16) {
		for x := range len(into) / 4 {
			c := colour(left+x, y)
			*(*[4]uint16)(into[4*x:]) = [4]uint16{c.R, c.G, c.B, c.A}
		}
	}
}

// NoWindow is the error for an image that needs an intensity window and has none.
type NoWindow struct {
	Depth     Depth
	Low, High float32 // its lowest and highest value, if they are known
}

func (e NoWindow) Error() string {
	values := e.Depth.String() + " values"
	if e.Low < e.High {
		values += fmt.Sprintf(" from %v to %v", e.Low, e.High)
	}
	return "the image has " + values + ", and no intensity window is set: name the values for black and white with --intensity LOW:HIGH, " +
		"or take the whole range of their depth with --intensity full"
}

// Range returns the lowest and the highest finite value, or two zeros.
func (s *Samples) Range() (low, high float32) {
	low, high = math.MaxFloat32, -math.MaxFloat32
	for _, band := range s.Bands {
		for _, v := range band {
			if v < low && v >= -math.MaxFloat32 {
				low = v
			}
			if v > high && v <= math.MaxFloat32 {
				high = v
			}
		}
	}
	if low > high {
		return 0, 0
	}
	return low, high
}
