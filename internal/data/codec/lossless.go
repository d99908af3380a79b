package codec

import (
	"encoding/binary"
	"math"
	"math/bits"

	"convoy/internal/data/resize"
)

// The lossless form is the byte 'L', the channels in one byte, height and width in two big-endian
// bytes each, and a Rice code for each value. It follows LOCO-I (Weinberger, Seroussi and Sapiro,
// 2000) without contexts. Each channel is coded as its difference from the one before.
const (
	losslessMark = 'L'
	losslessHead = 6
	// escape is the number of zeros after which a value follows in 8 bits.
	escape = 12
)

func isLossless(stored []byte) bool { return len(stored) > 0 && stored[0] == losslessMark }

func losslessShape(stored []byte) (channels, height, width int, err error) {
	if len(stored) < losslessHead {
		return 0, 0, 0, ErrShort
	}
	channels, height, width = int(stored[1]), number(stored[2:]), number(stored[4:])
	if channels*height*width > 8*len(stored) { // a value takes a bit or more
		return 0, 0, 0, ErrShort
	}
	return channels, height, width, checkShape(channels, height, width)
}

// predict guesses value i of a plane, in column x, from its neighbours to the left and above.
func predict(plane []byte, i, x, width int) byte {
	switch {
	case i == 0:
		return 0
	case i < width:
		return plane[i-1]
	case x == 0:
		return plane[i-width]
	}
	left, above := int(plane[i-1]), int(plane[i-width])
	return byte(max(min(left, above), min(max(left, above), left+above-int(plane[i-width-1]))))
}

// level is 8 times the recent mean of the coded numbers.
type level uint

// low returns how many low bits of the next number are written as they are.
func (l level) low() uint { return uint(bits.Len(uint(l) >> 4)) }

func (l level) after(v byte) level { return l - (l+7)>>3 + level(v) }

// Lossless stores an image of 1 or 3 channels as it is. A value takes at most 20 bits.
func Lossless(m resize.Planes) []byte { return encodeLossless(m, math.MaxInt) }

// encodeLossless returns nil if the image takes more than limit bytes.
func encodeLossless(m resize.Planes, limit int) []byte {
	head := binary.BigEndian.AppendUint16([]byte{losslessMark, byte(m.Channels)}, uint16(m.Height))
	w := writer{data: binary.BigEndian.AppendUint16(head, uint16(m.Width))}
	plane := make([]byte, m.Height*m.Width)
	var recent level
	for c := range m.Channels {
		copy(plane, m.Plane(c))
		if c > 0 {
			for i, v := range m.Plane(c - 1) {
				plane[i] += 128 - v
			}
		}
		for row := 0; row < len(plane) && len(w.data) <= limit; row += m.Width {
			for x := range m.Width {
				miss := int8(plane[row+x] - predict(plane, row+x, x, m.Width))
				v, low := byte(miss<<1^miss>>7), recent.low() // 0, −1, 1, −2 … become 0, 1, 2, 3 …
				if high := uint(v >> low); high < escape {
					w.put(1<<low|uint32(v)&(1<<low-1), high+1+low)
				} else {
					w.put(uint32(v), escape+8)
				}
				recent = recent.after(v)
			}
		}
	}
	if stored := w.finish(); len(stored) <= limit {
		return stored
	}
	return nil
}

func (r *reader) decodeLossless(dst *resize.Planes, stored []byte) error {
	channels, height, width, err := losslessShape(stored)
	if err != nil {
		return err
	}
	dst.Reshape(channels, height, width)
	r.start(append(r.data[:0], stored[losslessHead:]...))
	var recent level
	for c := range channels {
		plane := dst.Plane(c)
		for row := 0; row < len(plane); row += width {
			for x := range width {
				v := r.rice(recent.low())
				plane[row+x] = predict(plane, row+x, x, width) + (v>>1 ^ -(v & 1))
				recent = recent.after(v)
			}
		}
		if c > 0 {
			for i, v := range dst.Plane(c - 1) {
				plane[i] += v - 128
			}
		}
	}
	if r.overrun() {
		return ErrShort
	}
	return nil
}

func (r *reader) rice(low uint) byte {
	r.fill()
	high := uint(bits.LeadingZeros64(r.window))
	if high >= escape {
		return byte(r.take(escape + 8))
	}
	return byte(high<<low) | byte(r.take(high+1+low))&(1<<low-1)
}
