package floats

import (
	"encoding/binary"
	"math"
)

// bfloat16 is the upper half of a float32: its sign and exponent with 7 bits of
// the fraction (Kalamkar et al., "A study of BFLOAT16 for deep learning training",
// 2019).

// RoundBF16 rounds each element of v to the nearest bfloat16, with ties to even.
// Overflow gives an infinity, and a NaN stays a NaN.
func RoundBF16(v []float32) {
	v = v[roundBlocks(v):]
	if n := len(v); n%2 != 0 {
		v[n-1] = math.Float32frombits(roundBF16(math.Float32bits(v[n-1])))
		v = v[:n-1]
	}
	// Two at a time: where neither is infinite or NaN no carry leaves its half.
	const half, last, upper = 0x00007fff_00007fff, 0x00000001_00000001, 0xffff0000_ffff0000
	for b := Bytes(v); len(b) > 0; b = b[8:] {
		x := binary.LittleEndian.Uint64(b)
		if (x&exponents+ones)&signs != 0 {
			binary.LittleEndian.PutUint32(b, roundBF16(uint32(x)))
			binary.LittleEndian.PutUint32(b[4:], roundBF16(uint32(x>>32)))
			continue
		}
		binary.LittleEndian.PutUint64(b, (x+half+x>>16&last)&upper)
	}
}

func roundBF16(b uint32) uint32 {
	if b&0x7fffffff > 0x7f800000 {
		return b&0xffff0000 | 0x00400000 // NaN: quiet, so that no fraction of zeros is left
	}
	return (b + 0x7fff + b>>16&1) & 0xffff0000
}

// IsBF16 reports whether all elements of v are bfloat16.
func IsBF16(v []float32) bool {
	all, done := orBlocks(v)
	b := Bytes(v[done:])
	for ; len(b) >= 16; b = b[16:] {
		all |= binary.LittleEndian.Uint64(b) | binary.LittleEndian.Uint64(b[8:])
	}
	for ; len(b) > 0; b = b[4:] {
		all |= uint64(binary.LittleEndian.Uint32(b))
	}
	return all&0x0000ffff_0000ffff == 0
}

// PackBF16 writes the little-endian upper halves of v to the first 2·len(v) bytes of b.
// If v is bfloat16, no bit is lost.
func PackBF16(b []byte, v []float32) {
	b = b[: 2*len(v) : len(b)]
	done := packBlocks(b, v)
	b, wide := b[2*done:], Bytes(v[done:])
	for ; len(b) >= 8 && len(wide) >= 16; b, wide = b[8:], wide[16:] {
		x, y := binary.LittleEndian.Uint64(wide), binary.LittleEndian.Uint64(wide[8:])
		binary.LittleEndian.PutUint64(b, x>>16&0xffff|x>>48<<16|y&0xffff0000<<16|y>>48<<48)
	}
	for ; len(b) > 0; b, wide = b[2:], wide[4:] {
		b[0], b[1] = wide[2], wide[3]
	}
}

// UnpackBF16 fills v with the floats that PackBF16 wrote to b.
func UnpackBF16(v []float32, b []byte) {
	b = b[: 2*len(v) : len(b)]
	done := unpackBlocks(v, b)
	b, wide := b[2*done:], Bytes(v[done:])
	for ; len(b) >= 8 && len(wide) >= 16; b, wide = b[8:], wide[16:] {
		x := binary.LittleEndian.Uint64(b)
		binary.LittleEndian.PutUint64(wide, x&0xffff<<16|x>>16<<48)
		binary.LittleEndian.PutUint64(wide[8:], x>>16&0xffff0000|x>>48<<48)
	}
	for ; len(b) > 0; b, wide = b[2:], wide[4:] {
		wide[0], wide[1], wide[2], wide[3] = 0, 0, b[0], b[1]
	}
}
