package imagefile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"image"
	"math"
	"slices"
	"strconv"

	"convoy/internal/numeric/floats"
	"convoy/job"
)

// These are the types of a TIFF's samples (tagSampleFormat).
const (
	unsignedSamples = 1
	signedSamples   = 2
	floatSamples    = 3
)

func (t *tiffFile) depth() Depth {
	if t.numbers == floatSamples {
		return Floating
	}
	return Integers(t.bits, t.numbers == signedSamples)
}

// checkNumbers returns an error for a type of samples that is not read.
func (t *tiffFile) checkNumbers() error {
	bits := map[int][]int{unsignedSamples: {1, 2, 4, 8, 10, 12, 14, 16, 32, 64}, signedSamples: {8, 16, 32, 64}, floatSamples: {16, 32, 64}}[t.numbers]
	switch {
	case bits == nil:
		return kind{name: "TIFF with complex or untyped numbers, which is not read", remedy: "save real numbers, such as their magnitudes"}.error()
	case !slices.Contains(bits, t.bits):
		return t.convert(fmt.Sprintf("TIFF with %d bits a channel", t.bits))
	case t.depth() != Plain && (t.colours > asRGB || t.compression == packedJPEG):
		return kind{name: fmt.Sprintf("%v TIFF with a palette, CMYK or JPEG compression, which is not read", t.depth()), remedy: throughTifffile}.error()
	}
	return nil
}

// readSamples reads the chosen bands of one page.
func (t *tiffFile) readSamples(chosen job.Bands) (*Samples, error) {
	read, err := t.reader()
	if err != nil {
		return nil, err
	}
	low, high := t.fullRange()
	s, planes, from, err := withOpacity(chosen, t.samples, t.alpha, image.Pt(t.width, t.height), t.depth(), low, high)
	if err != nil {
		return nil, err
	}
	number, missing := t.number(), t.missing()
	err = read(func(band int) bool { return slices.Contains(from, band) }, func(line []byte, pixel, width, first, n int) {
		for k, band := range from {
			for x := 0; x < width && band >= first && band < first+n; x++ {
				v := number(line, x*n+band-first)
				if s.bytes != nil {
					s.bytes[k*t.height*t.width+pixel+x] = byte(v)
					continue
				}
				if v == missing && k < len(s.Bands) {
					v = float32(math.NaN())
				}
				planes[k][pixel+x] = v
			}
		}
	})
	if err != nil {
		return nil, err
	}
	t.interpret(s)
	return s, nil
}

// interpret undoes the multiplication by the opacity, and makes high values light.
func (t *tiffFile) interpret(s *Samples) {
	t.noteCoding(s)
	if t.colours == whiteIsZero {
		for i, v := range s.bytes {
			s.bytes[i] = byte(s.High) - v
		}
	}
	for _, band := range s.Bands {
		for i := range band {
			if t.multiplied && s.Opacity != nil && s.Opacity[i] > 0 {
				band[i] = band[i] * s.High / s.Opacity[i]
			}
			if t.colours == whiteIsZero {
				band[i] = s.Low + s.High - band[i]
			}
		}
	}
}

// noteCoding fills in s.Coding.
func (t *tiffFile) noteCoding(s *Samples) {
	c := &s.Coding
	c.TIFF = true
	if t.bits > 8 && t.bits < 16 {
		c.Bits = uint8(t.bits)
	}
	if missing := t.missing(); math.Abs(float64(missing)) <= math.MaxFloat32 {
		c.Masks, c.Missing, s.MissingAs = true, missing, missing
	}
	if t.colours == whiteIsZero {
		c.Inverted, c.Mirror = true, float64(s.Low+s.High)
		s.MissingAs = s.Low + s.High - s.MissingAs
	}
}

func (t *tiffFile) fullRange() (low, high float32) {
	switch t.numbers {
	case floatSamples:
		return 0, 1
	case signedSamples:
		return float32(int64(-1) << (t.bits - 1)), float32(int64(1)<<(t.bits-1) - 1)
	}
	return 0, float32(uint64(1)<<t.bits - 1)
}

// missing returns the value that GDAL's tag gives to pixels without data. Otherwise it returns NaN,
// which equals no value.
func (t *tiffFile) missing() float32 {
	text, _, _ := t.raw(tagNoData) // a damaged tag counts as missing
	v, err := strconv.ParseFloat(string(bytes.Trim(text, "\x00 ")), 32)
	if err != nil || t.depth() == Plain {
		return float32(math.NaN())
	}
	return float32(v)
}

// number returns a function that reads sample i of an unpacked row.
func (t *tiffFile) number() func(line []byte, i int) float32 {
	order, bits := t.order, t.bits
	if t.predictor == floatPredictor {
		order = binary.BigEndian
	}
	raw := func(line []byte, i int) uint32 { // packed, with the highest bit first
		first, end := i*bits/8, ((i+1)*bits+7)/8
		var v uint32
		for _, b := range line[first:end] {
			v = v<<8 | uint32(b)
		}
		return v >> (8*end - (i+1)*bits) & (1<<bits - 1)
	}
	switch bits {
	case 16:
		raw = func(line []byte, i int) uint32 { return uint32(order.Uint16(line[2*i:])) }
	case 32:
		raw = func(line []byte, i int) uint32 { return order.Uint32(line[4*i:]) }
	case 64:
		return map[int]func(line []byte, i int) float32{
			unsignedSamples: func(line []byte, i int) float32 { return float32(order.Uint64(line[8*i:])) },
			signedSamples:   func(line []byte, i int) float32 { return float32(int64(order.Uint64(line[8*i:]))) },
			floatSamples:    func(line []byte, i int) float32 { return float32(math.Float64frombits(order.Uint64(line[8*i:]))) },
		}[t.numbers]
	}
	switch {
	case t.numbers == floatSamples && bits == 16:
		return func(line []byte, i int) float32 { return floats.FromFloat16(uint16(raw(line, i))) }
	case t.numbers == floatSamples:
		return func(line []byte, i int) float32 { return math.Float32frombits(raw(line, i)) }
	case t.numbers == signedSamples:
		return func(line []byte, i int) float32 { return float32(int32(raw(line, i)<<(32-bits)) >> (32 - bits)) }
	}
	return func(line []byte, i int) float32 { return float32(raw(line, i)) }
}
