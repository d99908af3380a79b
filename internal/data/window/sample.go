package window

import (
	"math"
	"slices"

	"convoy/internal/data/imagefile"
	"convoy/internal/job/coding"
	"convoy/internal/lists"
	"convoy/job"
)

// maxValues is the number of values that are taken from each band.
const maxValues = 2048

// An Image is a sample of one file's values.
type Image struct {
	Path   string
	Label  int
	Coding coding.File
	Bands  [][]Pixel
}

// A Pixel has a finite value, and the value of the next pixel.
type Pixel struct {
	Value, Next float32
	Masked      bool // the file's mask says that it has no data
}

// Sample takes values from all over an image. The caller adds its path and its label.
func Sample(s *imagefile.Samples, depth imagefile.Depth) Image {
	m := Image{Coding: s.Coding, Bands: make([][]Pixel, len(s.Bands))}
	m.Coding.Hounsfield = depth == imagefile.Hounsfield
	for c, band := range s.Bands {
		for k := range min(len(band), maxValues) {
			if i := imagefile.Scattered(k, len(band)); finite(band[i]) {
				m.Bands[c] = append(m.Bands[c], Pixel{band[i], band[(i+1)%len(band)], s.Masked != nil && s.Masked[i]})
			}
		}
	}
	return m
}

func finite(v float32) bool { return math.Abs(float64(v)) <= math.MaxFloat32 }

// reinverted returns m with the values that the window of w gets.
func (m Image) reinverted(w job.Intensity) Image {
	if !m.Coding.Inverted {
		return m
	}
	m.Bands = lists.Map(m.Bands, func(band []Pixel) []Pixel {
		band = lists.Map(band, func(p Pixel) Pixel {
			return Pixel{imagefile.Reinverted(p.Value, m.Coding.Mirror, w), imagefile.Reinverted(p.Next, m.Coding.Mirror, w), p.Masked}
		})
		return slices.DeleteFunc(band, func(p Pixel) bool { return !finite(p.Value) })
	})
	return m
}

// where returns the images with only some pixels.
func where(images []Image, keep func(band int, p Pixel) bool) []Image {
	return lists.Map(images, func(m Image) Image {
		m.Bands = slices.Clone(m.Bands)
		for c, band := range m.Bands {
			m.Bands[c] = lists.Where(band, func(p Pixel) bool { return keep(c, p) })
		}
		return m
	})
}

func bandsOf(images []Image) (most int) {
	for _, m := range images {
		most = max(most, len(m.Bands))
	}
	return most
}

func inHounsfield(images []Image) bool {
	return !slices.ContainsFunc(images, func(m Image) bool { return !m.Coding.Hounsfield })
}

const allBands = -1

// pixelsOf returns the pixels in one band of the images, or in allBands.
func pixelsOf(images []Image, band int) (all []Pixel) {
	for _, m := range images {
		for c, pixels := range m.Bands {
			if c == band || band == allBands {
				all = append(all, pixels...)
			}
		}
	}
	return all
}

// pooled returns the values of pixelsOf in ascending order.
func pooled(images []Image, band int) []float32 {
	return sorted(lists.Map(pixelsOf(images, band), func(p Pixel) float32 { return p.Value }))
}

// sorted sorts finite values in place. A choice sorts millions of them several times, so this is a radix sort.
func sorted(values []float32) []float32 {
	other := make([]float32, len(values))
	for shift := 0; shift < 32; shift += 8 {
		digit := func(v float32) byte {
			bits := math.Float32bits(v)
			return byte((bits ^ (uint32(int32(bits)>>31) | 1<<31)) >> shift) // negative numbers descend
		}
		var next [256]int
		for _, v := range values {
			next[digit(v)]++
		}
		start := 0
		for d, n := range next {
			next[d], start = start, start+n
		}
		for _, v := range values {
			d := digit(v)
			other[next[d]] = v
			next[d]++
		}
		values, other = other, values
	}
	return values
}

// quantile takes sorted values, of which there is at least one.
func quantile(values []float32, percent int) float32 { return values[(len(values)-1)*percent/100] }

// showsPicture reports whether the values within w are more than noise: whether neighbouring pixels are
// more alike, or less, than pixels of different images.
func showsPicture(images []Image, band int, w job.Window) bool {
	inside := func(v float32) bool { return v >= w.Low && v <= w.High }
	pixels := lists.Where(pixelsOf(images, band), func(p Pixel) bool { return inside(p.Value) && inside(p.Next) })
	var near, far float64
	for i, p := range pixels {
		near += math.Abs(float64(p.Value) - float64(p.Next))
		far += math.Abs(float64(p.Value) - float64(pixels[imagefile.Scattered(i+1, len(pixels))].Next))
	}
	const least, deviations = 0.02, 4
	return math.Abs(near-far) > far*max(least, deviations/math.Sqrt(float64(len(pixels))))
}
