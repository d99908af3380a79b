package checkpoint

import (
	"encoding/binary"
	"math"

	"convoy/internal/formats/safetensors"
	"convoy/internal/numeric/floats"
)

var little = binary.LittleEndian

// decoders convert an element of a type of safetensors to the nearest float32.
var decoders = map[string]func(b []byte) float32{
	"F64":  func(b []byte) float32 { return float32(math.Float64frombits(little.Uint64(b))) },
	"F32":  func(b []byte) float32 { return math.Float32frombits(little.Uint32(b)) },
	"F16":  func(b []byte) float32 { return floats.FromFloat16(little.Uint16(b)) },
	"BF16": func(b []byte) float32 { return math.Float32frombits(uint32(little.Uint16(b)) << 16) },
	"I64":  func(b []byte) float32 { return float32(int64(little.Uint64(b))) },
	"I32":  func(b []byte) float32 { return float32(int32(little.Uint32(b))) },
	"I16":  func(b []byte) float32 { return float32(int16(little.Uint16(b))) },
	"I8":   func(b []byte) float32 { return float32(int8(b[0])) },
	"U64":  func(b []byte) float32 { return float32(little.Uint64(b)) },
	"U32":  func(b []byte) float32 { return float32(little.Uint32(b)) },
	"U16":  func(b []byte) float32 { return float32(little.Uint16(b)) },
	"U8":   func(b []byte) float32 { return float32(b[0]) },
	"BOOL": func(b []byte) float32 { return float32(min(b[0], 1)) },
}

// elementBytes is the size of a type that decoders has.
func elementBytes(dtype string) int { return int(safetensors.ElementBits[dtype] / 8) }

// gather appends the elements of b to v, row by row. Strides count elements.
func gather(v []float32, b []byte, dtype string, dims, strides []int) []float32 {
	decode, size := decoders[dtype], elementBytes(dtype)
	var walk func(axis, at int)
	walk = func(axis, at int) {
		if axis == len(dims) {
			v = append(v, decode(b[at*size:]))
			return
		}
		for i := range dims[axis] {
			walk(axis+1, at+i*strides[axis])
		}
	}
	walk(0, 0)
	return v
}
