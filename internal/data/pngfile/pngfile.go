// Package pngfile decodes well-formed PNG files into planes, several times as fast as image/png.
//
// image/png remains the reference. This package accepts only files that image/png accepts, and gives
// the same values. It declines damaged and irregular files, such as those with bytes after the
// compressed stream, so that image/png decides about them and names the fault.
package pngfile

import (
	"slices"
	"sync"

	"convoy/internal/data/inflate"
	"convoy/internal/data/resize"
)

// Image holds the samples of a file in planes of Height × Width bytes. A channel of 16 bits has two
// planes: its high bytes, then its low bytes.
type Image struct {
	Height, Width int
	SampleBytes   int    // 1 or 2
	Channels      int    // 1 or 3; grey with opacity has 3, as in image/png
	Colours       []byte // channel by channel, not premultiplied
	Opacity       []byte // or nil
}

// Bands returns the planes of each channel, and then of the opacity.
func (m *Image) Bands() [][]byte { return m.parts(m.Height * m.Width * m.SampleBytes) }

func (m *Image) parts(size int) [][]byte {
	return slices.AppendSeq(slices.Collect(slices.Chunk(m.Colours, size)), slices.Chunk(m.Opacity, size))
}

// Decode returns the image in a file, or nil if it declines the file. The caller limits the number
// of pixels first. Decode is safe for concurrent use.
func Decode(content []byte) *Image {
	f, ok := parse(content)
	if !ok {
		return nil
	}
	m := &Image{Height: f.height, Width: f.width, SampleBytes: (f.depth + 7) / 8, Channels: 3}
	if f.colourType == grey && f.transparency == nil {
		m.Channels = 1
	}
	area := f.height * f.width
	m.Colours = make([]byte, m.Channels*m.SampleBytes*area)
	if f.hasAlpha() || f.transparency != nil {
		m.Opacity = make([]byte, m.SampleBytes*area)
	}
	planes := m.parts(area)
	if f.colourType == greyAlpha {
		planes = slices.Delete(planes, m.SampleBytes, 3*m.SampleBytes)
	}
	planes = planes[:f.pixelBytes()]
	d := decoders.Get().(*decoder)
	defer decoders.Put(d)
	if !d.read(f, planes) {
		return nil
	}
	f.expand(m, planes)
	return m
}

// decoder holds the memory for one file at a time.
type decoder struct {
	stream               inflate.Reader
	row, above, gathered []byte
}

var decoders = sync.Pool{New: func() any { return new(decoder) }}

// A pass is the grid of pixels that one sequence of rows stores.
type pass struct{ top, left, down, across int }

// passes is indexed by the interlace method: none, or Adam7.
var passes = [...][]pass{
	{{0, 0, 1, 1}},
	{{0, 0, 8, 8}, {0, 4, 8, 8}, {4, 0, 8, 4}, {0, 2, 4, 4}, {2, 0, 4, 2}, {0, 1, 2, 2}, {1, 0, 2, 1}},
}

// read writes byte k of each stored pixel to planes[k], and reports whether the pixel data is intact.
func (d *decoder) read(f *file, planes [][]byte) bool {
	d.stream.Reset(f.nextData)
	defer d.stream.Reset(func() []byte { return nil }) // so that the pool does not keep the file alive
	for _, p := range passes[f.interlace] {
		if p.left < f.width && !d.readPass(f, p, planes) {
			return false
		}
	}
	return d.stream.Complete()
}

func (d *decoder) readPass(f *file, p pass, planes [][]byte) bool {
	width := (f.width - p.left + p.across - 1) / p.across
	size := (width*f.pixelBits() + 7) / 8
	d.row = resize.Sized(d.row, size+inflate.Padding)[:size]
	d.above = resize.Sized(d.above, size+inflate.Padding)[:size]
	d.gathered = resize.Sized(d.gathered, width)
	clear(d.above)
	for y := p.top; y < f.height; y += p.down {
		filtered := d.stream.Next(1 + size)
		if filtered == nil || filtered[0] > filterPaeth {
			return false
		}
		unfilter(filtered[0], d.row, filtered[1:], d.above, len(planes))
		for k, plane := range planes {
			dst := plane[y*f.width+p.left:]
			if p.across == 1 {
				gather(dst[:width], d.row, f.pixelBits(), k)
				continue
			}
			gather(d.gathered, d.row, f.pixelBits(), k)
			for x, v := range d.gathered {
				dst[x*p.across] = v
			}
		}
		d.row, d.above = d.above, d.row
	}
	return true
}
