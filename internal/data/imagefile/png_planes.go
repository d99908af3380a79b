package imagefile

import (
	"bytes"
	"image"
	"math"

	"convoy/internal/data/pngfile"
	"convoy/job"
)

// wideValues is the number of 16-bit values. An image with more samples is worth a table of them.
const wideValues = 1 << 16

var wideRange = job.Window{High: math.MaxUint16}

// fillPlanes gives p the pixels of a decoded PNG file.
func (p *Image) fillPlanes(m *pngfile.Image, o Options) error {
	w, area := job.Window{Low: o.Values.Intensity.Low, High: o.Values.Intensity.High}, m.Height*m.Width
	if o.Values.Intensity.Full {
		w = wideRange
	}
	p.Channels = m.Channels
	switch {
	case o.Values.Bands != job.Bands{}:
	case m.SampleBytes == 1:
		p.Pixels = m.Colours
		return p.blend(m.Opacity, o.Background)
	case w.Low < w.High && m.Channels*area > wideValues:
		if p.Pixels = throughTable(w, m.Colours, area); !mayMiss(p.Pixels) {
			p.Coding.Bands = uint32(len(m.Bands()))
			p.look(w, area, func(i int) float32 { return float32(int32(m.Colours[i])<<8 | int32(m.Colours[area+i])) })
			return p.blend(throughTable(wideRange, m.Opacity, area), o.Background)
		}
		p.Pixels = nil
	}
	s, err := planeSamples(m, o.Values.Bands)
	if err != nil {
		return err
	}
	return p.window(s, o)
}

// mayMiss reports whether misses could hold for these pixels. Values above a window are white.
func mayMiss(pixels []byte) bool {
	return allAre(pixels, pixels[0]) || 10*bytes.Count(pixels, []byte{255}) > 9*len(pixels)
}

// throughTable is through for the 16-bit bands of a pngfile.Image, without a float for each sample.
func throughTable(w job.Window, bands []byte, area int) []byte {
	if bands == nil {
		return nil
	}
	var table [256][256]byte
	var values [256]float32
	for high := range table {
		for low := range values {
			values[low] = float32(high<<8 | low)
		}
		through(w, table[high][:], values[:])
	}
	pixels := make([]byte, len(bands)/2)
	for at := 0; at < len(pixels); at += area {
		plane, high, low := pixels[at:][:area], bands[2*at:][:area], bands[2*at+area:][:area]
		for i := range plane {
			plane[i] = table[high[i]][low[i]]
		}
	}
	return pixels
}

func planeSamples(m *pngfile.Image, chosen job.Bands) (*Samples, error) {
	bands, alpha := m.Bands(), 0
	if m.Opacity != nil {
		alpha = m.Channels
	}
	high := 1<<(8*m.SampleBytes) - 1
	s, planes, from, err := withOpacity(chosen, len(bands), alpha, image.Pt(m.Width, m.Height), Integers(8*m.SampleBytes, false), 0, float32(high))
	if err != nil {
		return nil, err
	}
	for k, band := range from {
		if s.bytes != nil {
			copy(s.bytes[k*m.Height*m.Width:], bands[band])
		} else {
			toFloats(planes[k], bands[band])
		}
	}
	return s, nil
}

// toFloats converts a band of a pngfile.Image, which has one or two planes.
func toFloats(dst []float32, band []byte) {
	if len(band) == len(dst) {
		for i, v := range band {
			dst[i] = float32(v)
		}
		return
	}
	high, low := band[:len(dst)], band[len(dst):][:len(dst)]
	for i := range dst {
		dst[i] = float32(int32(high[i])<<8 | int32(low[i]))
	}
}
