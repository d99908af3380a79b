package gpu

import (
	"math/bits"

	"convoy/kernels"
	"convoy/kernels/internal/split"
)

// Maps are feature maps whose values are a device slice.
type Maps = kernels.Maps

// A divisor lets a kernel divide numbers below 2³¹ by a multiplication and a shift (Granlund and
// Montgomery, "Division by invariant integers using multiplication", 1994).
type divisor struct {
	value             int
	multiplier, shift uint32
}

func newDivisor(d int) divisor {
	shift := bits.Len(uint(d - 1))
	return divisor{d, uint32((1<<shift-uint64(d))<<32/uint64(d) + 1), uint32(shift)}
}

// A microBatch is a non-empty micro-batch, with the examples [first, end). depth and additions place its sum
// in the fixed summation tree, as split.TreeSumStackStep describes.
type microBatch struct{ first, end, depth, additions int32 }

// microBatchTable returns the non-empty micro-batches with the boundaries cuts, as a device slice.
func microBatchTable(s *Stream, cuts []int) []microBatch {
	var list []microBatch
	for m, end := range cuts[1:] {
		if cuts[m] < end {
			depth, additions := split.TreeSumStackStep(cuts, m)
			list = append(list, microBatch{int32(cuts[m]), int32(end), int32(depth), int32(additions)})
		}
	}
	return table(s, list)
}
