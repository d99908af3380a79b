// Package floats views float32 slices as the little-endian bytes that wires,
// files and digests are defined on, without copying. It builds on little-endian
// machines only.
package floats

import (
	"encoding/binary"
	"fmt"
	"math"
	"unsafe"
)

// Bytes returns the little-endian bytes of v. It shares v's memory.
func Bytes(v []float32) []byte {
	if len(v) == 0 {
		return nil
	}
	return unsafe.Slice((*byte)(unsafe.Pointer(&v[0])), 4*len(v))
}

// Decode returns the floats whose little-endian bytes are b, in memory of their
// own. The length of b must be a multiple of 4.
func Decode(b []byte) ([]float32, error) {
	if len(b)%4 != 0 {
		return nil, fmt.Errorf("%d bytes are not a whole number of float32", len(b))
	}
	v := make([]float32, len(b)/4)
	copy(Bytes(v), b)
	return v, nil
}

// View returns the floats whose little-endian bytes are b, in the memory of b where
// that is aligned for them.
func View(b []byte) ([]float32, error) {
	if len(b) == 0 || len(b)%4 != 0 || uintptr(unsafe.Pointer(&b[0]))%4 != 0 {
		return Decode(b)
	}
	return unsafe.Slice((*float32)(unsafe.Pointer(&b[0])), len(b)/4), nil
}

// Finite reports whether no element of v is infinite or NaN.
func Finite(v []float32) bool { return Below(v, 128) }

// Two floats in a word.
const (
	exponents = 0x7f800000_7f800000
	ones      = 1<<(32+23) | 1<<23
	signs     = 1<<63 | 1<<31
)

// Below reports whether the absolute value of each element of v is less than 2^power;
// power is at least −126 and at most 128, which no finite value reaches.
func Below(v []float32, power int) bool {
	// An exponent of that power or more, and no other, carries into the sign when this is
	// added to it, once the signs are masked.
	carry := uint64(129-power) * ones
	// Two at a time and without a branch for each.
	var carried uint64
	if n := len(v); n%2 != 0 {
		carried = uint64(math.Float32bits(v[n-1]))&exponents + carry
		v = v[:n-1]
	}
	b := Bytes(v)
	for ; len(b) >= 32; b = b[32:] {
		carried |= (binary.LittleEndian.Uint64(b)&exponents + carry) |
			(binary.LittleEndian.Uint64(b[8:])&exponents + carry) |
			(binary.LittleEndian.Uint64(b[16:])&exponents + carry) |
			(binary.LittleEndian.Uint64(b[24:])&exponents + carry)
	}
	for ; len(b) > 0; b = b[8:] {
		carried |= binary.LittleEndian.Uint64(b)&exponents + carry
	}
	return carried&signs == 0
}
