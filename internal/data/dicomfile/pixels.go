package dicomfile

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/suyashkumar/dicom/pkg/tag"

	"convoy/internal/data/imagefile"
)

// A plane returns the stored number of a pixel, with all allocated bits.
type plane func(pixel int) uint64

// planes reads the pixels, and returns a plane for each sample. It changes m.colours if decompressing
// has converted them.
func (m *image) planes() ([]plane, error) {
	if !m.compressed() {
		return m.nativePlanes()
	}
	stream, err := m.fragments()
	if err != nil {
		return nil, err
	} else if m.syntax == runLengths {
		return m.runLengthPlanes(stream)
	}
	return m.jpegPlanes(stream)
}

func (m *image) nativePlanes() ([]plane, error) {
	b, err := m.read(nil, min(m.pixels.length, m.frameBytes()+m.frameBytes()%2))
	if err != nil {
		return nil, err
	}
	if m.allocated == 8 && m.pixels.vr == "OW" && m.order == binary.BigEndian {
		for i := 1; i < len(b); i += 2 {
			b[i-1], b[i] = b[i], b[i-1]
		}
	}
	if m.halved() { // Y, Y, Cb, Cr
		return []plane{
			func(i int) uint64 { return uint64(b[i/2*4+i%2]) },
			func(i int) uint64 { return uint64(b[i/2*4+2]) },
			func(i int) uint64 { return uint64(b[i/2*4+3]) },
		}, nil
	}
	size, order := m.allocated/8, m.order
	toPixel, toPlane := m.samples*size, size
	if m.integer(tag.PlanarConfiguration, 0) == 1 {
		toPixel, toPlane = size, m.height*m.width*size
	}
	planes := make([]plane, m.samples)
	for k := range planes {
		b := b[k*toPlane:]
		planes[k] = map[int]plane{
			1: func(i int) uint64 { return uint64(b[i*toPixel]) },
			2: func(i int) uint64 { return uint64(order.Uint16(b[i*toPixel:])) },
			4: func(i int) uint64 { return uint64(order.Uint32(b[i*toPixel:])) },
			8: func(i int) uint64 { return order.Uint64(b[i*toPixel:]) },
		}[size]
	}
	return planes, nil
}

// fragments joins the items of compressed pixels, after the first, which is a table of offsets.
func (m *image) fragments() (joined []byte, err error) {
	first := true
	err = m.within(undefined, tag.SequenceDelimitationItem, func(item element) (err error) {
		switch {
		case item.Tag != tag.Item:
			return errors.New("its compressed pixels are malformed")
		case first:
			first = false
			return m.skip(item.length)
		}
		joined, err = m.read(joined, item.length)
		return err
	})
	return joined, err
}

// runLengthPlanes follows PS3.5, annex G: each byte of each sample has a segment, the highest byte first.
func (m *image) runLengthPlanes(stream []byte) (planes []plane, err error) {
	const headerBytes = 64
	size, malformed := m.allocated/8, errors.New("its RLE segments are malformed")
	segments := make([][]byte, m.samples*size)
	if len(stream) < headerBytes || binary.LittleEndian.Uint32(stream) != uint32(len(segments)) {
		return nil, malformed
	}
	end := int64(len(stream))
	for k := len(segments) - 1; k >= 0; k-- {
		start := int64(binary.LittleEndian.Uint32(stream[4+4*k:]))
		if start > end {
			return nil, malformed
		}
		if segments[k], err = imagefile.UnpackBits(stream[start:end], m.height*m.width); err != nil {
			return nil, err
		}
		end = start
	}
	for k := range m.samples {
		planes = append(planes, func(i int) (v uint64) {
			for _, segment := range segments[k*size:][:size] {
				v = v<<8 | uint64(segment[i])
			}
			return v
		})
	}
	return planes, nil
}

func (m *image) jpegPlanes(stream []byte) (planes []plane, _ error) {
	decoded, err := imagefile.InnerJPEG(stream, m.height, m.width, m.colours == rgb)
	if err != nil {
		return nil, err
	}
	p, err := imagefile.Of(decoded, imagefile.Options{})
	if err != nil {
		return nil, err
	} else if p.Channels != m.samples {
		return nil, errors.New("its JPEG stream has other channels than its header says")
	}
	if p.Channels == 3 {
		m.colours = rgb
	}
	for k := range p.Channels {
		b := p.Pixels[k*m.height*m.width:]
		planes = append(planes, func(i int) uint64 { return uint64(b[i]) })
	}
	return planes, nil
}

// meaning returns what the bits of a sample mean.
func (m *image) meaning(bits uint64) float64 {
	switch above := 64 - m.stored - m.shift; {
	case m.floating && m.allocated == 32:
		return float64(math.Float32frombits(uint32(bits)))
	case m.floating:
		return math.Float64frombits(bits)
	case m.signed:
		return float64(int64(bits<<above) >> (64 - m.stored))
	default:
		return float64(bits << above >> (64 - m.stored))
	}
}
