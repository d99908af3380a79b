package imagefile

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"convoy/internal/job/coding"
	"convoy/job"
)

// window fills p with the samples, seen through the window.
func (p *Image) window(s *Samples, o Options) error {
	if s.bytes != nil {
		p.fillBytes(s)
		return nil
	}
	w, full := o.Values.Intensity, job.Window{Low: s.Low, High: s.High}
	deep := p.Depth != Plain
	if deep && w == (job.Intensity{}) {
		low, high := s.Range()
		return NoWindow{p.Depth, low, high}
	}
	if deep {
		s.reinvert(w)
	}
	if w.Full || !deep {
		w = w.With(full)
	}
	// A grey file among coloured ones takes the first window.
	if n, has := len(w.Windows()), len(s.Bands); n > 1 && n != has && (has > 1 || o.Values.Bands != job.Bands{}) {
		return otherBands{unsupported{fmt.Sprintf("the intensity %v has a window for each of %d bands, and %d are read: "+
			"choose as many with --bands, or set other windows with --intensity", w, n, has)}}
	}
	area := s.Height * s.Width
	p.Channels = channelsFor(len(s.Bands))
	p.Pixels = make([]byte, p.Channels*area)
	for c, band := range s.Bands {
		through(w.Of(c), p.Pixels[c*area:], band)
	}
	p.Coding = s.Coding
	p.Coding.Masks = s.Coding.Masks && slices.ContainsFunc(w.Windows(), func(band job.Window) bool { return s.MissingAs > band.Low })
	if deep {
		p.Lost |= lossIf(s.misses(w, p.Pixels), LostInWindow)
		p.Coding.FlatOutside = s.isFlatOutside(w, p.Pixels[:len(s.Bands)*area])
		p.look(w.Of(0), area, func(i int) float32 { return s.Bands[0][i] })
	}
	if s.Opacity == nil {
		return nil
	}
	opacity := make([]byte, area)
	through(full, opacity, s.Opacity)
	return p.blend(opacity, o.Background)
}

// fillBytes is window for samples that have bytes. It takes their memory.
func (p *Image) fillBytes(s *Samples) {
	if s.High != math.MaxUint8 {
		var table [256]byte
		var values [256]float32
		for v := range values {
			values[v] = float32(v)
		}
		through(job.Window{Low: s.Low, High: s.High}, table[:], values[:])
		for i, v := range s.bytes {
			s.bytes[i] = table[v]
		}
	}
	area := s.Height * s.Width
	p.Channels, p.Coding = channelsFor(len(s.bytes)/area), s.Coding
	p.Pixels = s.bytes[:p.Channels*area]
}

// reinvert replaces the reader's inversion by the one that w asks for.
func (s *Samples) reinvert(w job.Intensity) {
	if !s.Coding.Inverted || w.Mirror == 0 && !w.AsStored {
		return
	}
	for _, band := range s.Bands {
		for i, v := range band {
			band[i] = Reinverted(v, s.Coding.Mirror, w)
		}
	}
	s.MissingAs = Reinverted(s.MissingAs, s.Coding.Mirror, w)
}

// Reinverted takes a value that a reader has subtracted from mirror. It returns the value that w's window gets.
func Reinverted(v float32, mirror float64, w job.Intensity) float32 {
	switch stored := mirror - float64(v); {
	case w.AsStored:
		return float32(stored)
	case w.Mirror != 0:
		return float32(float64(w.Mirror) - stored)
	}
	return v
}

// through maps values to pixels as job.Intensity says. A missing value is black.
func through(w job.Window, pixels []byte, values []float32) {
	const rounder = 1 << 23 // a sum with it has the nearest integer in its lowest bits, the even one for a tie
	scale := w.Scale()
	for i, v := range values {
		switch v = float32(float32(v-w.Low) * scale); {
		case v >= 255:
			pixels[i] = 255
		case v > 0:
			pixels[i] = byte(math.Float32bits(v + rounder))
		}
	}
}

// isFlatOutside reports whether all values are equal, and lie outside the window of each band.
func (s *Samples) isFlatOutside(w job.Intensity, pixels []byte) bool {
	if !allAre(pixels, pixels[0]) {
		return false
	}
	low, high := s.Range()
	return low == high && !slices.ContainsFunc(w.Windows(), func(band job.Window) bool { return band.Low <= low && low <= band.High })
}

// misses reports whether a window that has given these pixels was made for other values. Bands that
// share a window are judged together, because one of them may be empty.
func (s *Samples) misses(w job.Intensity, pixels []byte) bool {
	area := s.Height * s.Width
	if len(w.Windows()) == 1 {
		return misses(w.Of(0), s.Bands, pixels[:len(s.Bands)*area])
	}
	for c := range s.Bands {
		if misses(w.Of(c), s.Bands[c:c+1], pixels[c*area:][:area]) {
			return true
		}
	}
	return false
}

// misses reports whether w leaves one shade of bands that have more, or nine tenths of the values lie above it.
func misses(w job.Window, bands [][]float32, pixels []byte) bool {
	if allAre(pixels, pixels[0]) {
		low, high := (&Samples{Bands: bands}).Range()
		return low < high
	}
	notAbove := 0
	for _, band := range bands {
		for _, v := range band {
			if v > w.High {
				continue
			}
			if notAbove++; 10*notAbove >= len(pixels) {
				return false
			}
		}
	}
	return true
}

// Scattered returns the index of sample k among n values. No width shares a factor with the step, so no
// column is preferred, and the first n samples differ.
func Scattered(k, n int) int {
	const prime = 2654435761
	return k * prime % n
}

// look completes the coding of a deep image from some of the n values in its first band, whose window is w.
func (p *Image) look(w job.Window, n int, at func(i int) float32) {
	const most, fewest, flatShades = 256, 32, 4
	p.Coding.Deep, p.Coding.Hounsfield = true, p.Depth == Hounsfield
	values, sum := make([]float32, 0, most), uint32(0)
	for k := range min(n, most) {
		if v := at(Scattered(k, n)); math.Abs(float64(v)) <= math.MaxFloat32 {
			values, sum = append(values, v), sum*16777619+math.Float32bits(v)>>5+math.Float32bits(v)
		}
	}
	if values = Inner(values); len(values) < fewest {
		return
	}
	l := coding.Look{Known: true, Low: values[len(values)/20], Level: values[len(values)/2], High: values[len(values)-1-len(values)/20]}
	if l.Low < l.High && (l.High-l.Low)*w.Scale() < flatShades {
		l.Flat = cmp.Or(sum, 1)
	}
	p.Coding.Look = l
}

// Inner sorts values, and returns them without the lowest and the highest one, however often these occur.
func Inner(values []float32) []float32 {
	if len(values) == 0 {
		return nil
	}
	slices.Sort(values)
	low, high := values[0], values[len(values)-1]
	return slices.DeleteFunc(values, func(v float32) bool { return v == low || v == high })
}
