package dicomfile

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/suyashkumar/dicom/pkg/tag"

	"convoy/internal/data/imagefile"
)

// values reads the pixels: the modality's values, in which higher is brighter, or red, green and blue.
func (m *image) values() (*imagefile.Samples, error) {
	planes, err := m.planes()
	if err != nil {
		return nil, err
	}
	low, high := m.storedRange()
	s := imagefile.NewSamples(m.channels(), m.height, m.width, float32(low), float32(high))
	s.Coding.DICOM, s.Coding.Bands = true, uint32(m.channels())
	if m.depth() == imagefile.Integers(m.stored, m.signed) && m.stored > 8 && m.slope == 1 {
		s.Coding.Bits = uint8(m.stored)
	}
	switch m.colours {
	case grey, inverted:
		m.fillGrey(s, planes[0])
	case palette:
		err = m.fillPalette(s, planes[0])
	default:
		for k, band := range s.Bands {
			for i := range band {
				band[i] = float32(m.meaning(planes[k](i)))
			}
		}
		if m.colours != rgb {
			toRGB(s.Bands[0], s.Bands[1], s.Bands[2])
		}
	}
	return s, err
}

// storedRange returns the lowest and the highest number that the stored bits can have.
func (m *image) storedRange() (low, high float64) {
	if m.floating {
		return 0, 1
	}
	count := float64(uint64(1) << m.stored)
	if m.signed {
		low = -count / 2
	}
	return low, low + count - 1
}

func (m *image) fillGrey(s *imagefile.Samples, stored plane) {
	low, high := m.storedRange()
	rescale := func(v float64) float64 { return float64(v*m.slope) + m.intercept }
	s.Low, s.High = float32(min(rescale(low), rescale(high))), float32(max(rescale(low), rescale(high)))
	if m.table != nil { // its entries take the place of the stored numbers
		low, high = 0, float64(int(1)<<m.table.bits-1)
		s.Low, s.High = 0, float32(high)
	} else if m.depth() == imagefile.Hounsfield { // one range for all bits: that of usual scanners
		s.Low, s.High = -1024, 3071
	}
	firstPad, lastPad := m.padding()
	invert := m.colours == inverted
	value := func(v float64) float32 {
		if m.table != nil {
			v = m.table.of(v)
		}
		if invert {
			v = low + high - v
		}
		return float32(rescale(v))
	}
	for i := range s.Bands[0] {
		if v := m.meaning(stored(i)); v >= firstPad && v <= lastPad {
			s.Bands[0][i] = float32(math.NaN())
		} else {
			s.Bands[0][i] = value(v)
		}
	}
	c := &s.Coding
	c.Table = m.table != nil
	if m.slope != 1 || m.intercept != 0 {
		c.Slope, c.Intercept = m.slope, m.intercept
	}
	if invert {
		c.Inverted, c.Mirror = true, rescale(low)+rescale(high)
	}
	if firstPad <= lastPad {
		c.Masks, s.MissingAs = true, max(value(firstPad), value(lastPad))
	}
	if firstPad == lastPad {
		c.Missing = float32(firstPad)
	}
}

// padding returns the range of stored numbers that are no part of the image. It may be empty.
func (m *image) padding() (first, last float64) {
	value := m.integer(tag.PixelPaddingValue, -1)
	if value < 0 || m.floating {
		return 1, 0
	}
	a, b := withSign(value, m.signed), withSign(m.integer(tag.PixelPaddingRangeLimit, value), m.signed)
	return float64(min(a, b)), float64(max(a, b))
}

// withSign is for the elements that have a sign if the pixels do. The library reads them without.
func withSign(v int, signed bool) int {
	if signed {
		return int(int16(v))
	}
	return v
}

// toRGB converts YBR_FULL in place (PS3.3, C.7.6.3.1.2).
func toRGB(y, cb, cr []float32) {
	round := func(v float64) float32 { return float32(min(max(math.Floor(v+0.5), 0), 255)) }
	for i := range y {
		luma := float64(y[i])
		blue, red := float64(1.772*float64(cb[i]-128)), float64(1.402*float64(cr[i]-128))
		green := -float64(0.114/0.587*blue) - float64(0.299/0.587*red)
		y[i], cb[i], cr[i] = round(luma+red), round(luma+green), round(luma+blue)
	}
}

// lookup is a table from stored numbers to others.
type lookup struct {
	entries     []int
	first, bits int // the number that the first entry is for, and the size of an entry
}

// newLookup takes the words of 16 bits that hold a table.
func newLookup(descriptor, words []int, signed bool) (*lookup, error) {
	malformed := errors.New("its lookup table is malformed")
	if len(descriptor) != 3 || descriptor[2] < 8 || descriptor[2] > 16 {
		return nil, malformed
	}
	n, t := cmp.Or(descriptor[0], 1<<16), &lookup{entries: words, first: withSign(descriptor[1], signed), bits: descriptor[2]}
	if t.bits == 8 && len(words) < n { // two in a word
		t.entries = nil
		for _, word := range words {
			t.entries = append(t.entries, word&0xff, word>>8)
		}
	}
	if len(t.entries) < n {
		return nil, malformed
	}
	t.entries = t.entries[:n]
	return t, nil
}

func (t *lookup) of(v float64) float64 {
	return float64(t.entries[min(max(int64(v)-int64(t.first), 0), int64(len(t.entries)-1))])
}

// fillPalette keeps the upper 8 bits of a colour.
func (m *image) fillPalette(s *imagefile.Samples, stored plane) (err error) {
	var tables [3]*lookup
	unit := 1.0 // some palettes declare 16 bits, and use the lower 8
	for k, colour := range []tag.Tag{tag.RedPaletteColorLookupTableData, tag.GreenPaletteColorLookupTableData, tag.BluePaletteColorLookupTableData} {
		b, _ := m.value(colour).([]byte)
		words := make([]int, len(b)/2)
		for i := range words {
			words[i] = int(binary.LittleEndian.Uint16(b[2*i:])) // as the library stores them
		}
		if tables[k], err = newLookup(m.integers(tag.RedPaletteColorLookupTableDescriptor), words, m.signed); err != nil {
			return err
		} else if slices.Max(tables[k].entries) > math.MaxUint8 {
			unit = 256
		}
	}
	s.Low, s.High = 0, math.MaxUint8
	for k, band := range s.Bands {
		for i := range band {
			band[i] = float32(math.Floor(tables[k].of(m.meaning(stored(i))) / unit))
		}
	}
	return nil
}
