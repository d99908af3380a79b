package kernels

import "unsafe"

// The size of the weights that the loops for sparse rows take at a time. They fill two thirds of
// a first-level cache.
const (
	sparseDepth   = 64              // inputs: the bits of a mask
	sparsePanel   = 64              // outputs of a panel
	sparseOutputs = 2 * sparsePanel // enough sums to hide the latency of a product
)

// sparseRows is the argument of two loops over rows of inputs. Row r begins offsets[r] bytes after
// a, or is all zeros if that is negative. Behind the last row, sparseAhead more offsets must be
// readable.
//
// mark reads k·sparseDepth inputs of each row. It sets bit i of masks[j·rows+r] unless input
// j·sparseDepth+i of row r is zero.
//
// multiply computes a tile of rows × sparseOutputs over sparseDepth inputs, and leaves out those
// whose bit in masks[r] is not set. The sums go on from carry, [rows][sparseOutputs], unless that is
// nil. b and second are two panels [sparseDepth][sparsePanel]. It finishes as the form of rows
// does, and leaves c, init and shortcut at their last rows.
//
// internal/gen depends on the layout of this struct.
type sparseRows struct {
	tile    tile // comes first: the loops address its fields as in a tile
	second  unsafe.Pointer
	carry   unsafe.Pointer
	offsets *int
	masks   *uint64
	rows    uintptr // at least 1
}

// sparseAhead is how many rows ahead the loops prefetch.
const sparseAhead = 3

// sparseVectors are the loops for sparse rows. They pay only where a core can load as many vectors
// as it multiplies from a large first-level cache, so most implementations have none.
type sparseVectors struct{ mark, multiply func(s *sparseRows) }
