package gemm

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// After a ReLU, half of the inputs or more are zeros. The loops of this file leave their products
// out, one row at a time, and add the others in the order of the dense micro-kernels. If w is
// finite, adding 0·w changes a sum only if that is −0, which takes an underflow. Such a row is
// computed again with all products. So the results are bit-identical to the dense ones.
// Each machine can therefore decide for itself whether to skip zeros. A direct convolution skips
// them if a sample of its input has enough, and only on amd64 cores that run one thread: the
// operands must stay in the L1 cache.

const (
	// SparseDepth is how many products a row takes at a time, one for each bit of its non-zero mask.
	// That many rows of B stay in the L1 cache.
	SparseDepth = 64
	// maxSparsePanels is how many panels a row has at most.
	maxSparsePanels = 6
	// SparseAhead is how many rows ahead the loops prefetch.
	SparseAhead = 3
)

// SparseRows is the argument of a loop over tiles of one row and several panels. It differs from a
// micro-kernel in these ways:
//
//   - The products are those whose k is a bit of all. A[r][k] is zero unless bit k of the row's
//     non-zero mask is set, and B is finite.
//   - If continues is 1, the chains go on from carry, [rows][columns]. If c is nil, they are stored there.
//   - In the form of rows, B is panels of [k][columns of a panel], and a row's mask is 8 bytes.
//   - In the form of columns, A is [k][16] and B is [k][columns]. C and init are panels. A row's mask
//     is two words, 64 bytes apart.
//
// internal/gen depends on the layout of this struct.
type SparseRows struct {
	Tile          Tile    // comes first: the loops address its fields as in a tile
	Rows          uintptr // at least 1
	Panel         uintptr // the stride between panels, in bytes
	All           uint64
	Mask, Carry   unsafe.Pointer
	MaskRow       uintptr
	Continues     uintptr
	AAhead        uintptr // bytes from a row of A to those that it prefetches
	BAhead, BRows uintptr // in the form of rows: the first BRows rows each prefetch one k of the next B, at BAhead
}

// MaskScan is the argument of the loops that scan rows of 16·groups values of x, for
// their non-zero mask or for infinities.
//
//   - MaskRows sets bit j of row r of Mask unless x[r][j] is zero. Rows are XRow and MaskStep bytes apart.
//   - MaskColumns takes at most 32 rows, which begin offsets[r] bytes after x. It sets bit r of a word for
//     each column j unless x[r][j] is zero, and copies each group to [r][16]. Groups are MaskStep bytes
//     apart in Mask and in Copy.
//   - FindInfinite takes one row, and sets infinite to other than 0 if a value is not finite.
//
// internal/gen depends on the layout of this struct.
type MaskScan struct {
	X            unsafe.Pointer
	XRow         uintptr
	Offsets      *uintptr
	Mask, Copy   unsafe.Pointer
	MaskStep     uintptr
	Rows, Groups uintptr // at least 1 each
	Infinite     uint32
}

// SparseVectors are the loops for sparse rows. Only amd64 has them.
type SparseVectors struct {
	SparsePanel                         int // the columns of a panel
	MaskRows, MaskColumns, FindInfinite func(m *MaskScan)
	SparseRows, SparseColumns           SparseForm
}

var (
	sparseLoops isa.Table[SparseVectors]
	scanArgs    = threads.NewLocal[MaskScan]()
	zeroSamples = threads.NewLocal[[16]float32]()
)

// SparseForm are the loops of a form, by the number of panels. There is no loop for few panels,
// because the latency of the FMA would limit it.
type SparseForm [maxSparsePanels + 1]func(s *SparseRows)

// Spans divides the panels of some outputs among the loops for sparse rows. It has no parts if there
// are no loops for them.
func (i *Kernels) Spans(outputs int) split.Partition {
	if i.SparsePercent == 0 || i.SparsePanel != i.Cols || outputs%i.Cols != 0 {
		return split.Partition{}
	}
	widest := maxSparsePanels
	for i.SparseRows[widest] == nil {
		widest--
	}
	spans := split.Even(outputs/i.Cols, widest)
	if i.SparseRows[spans.N/spans.Parts] == nil {
		return split.Partition{}
	}
	return spans
}

// Finite reports whether n floats, a multiple of 16, have no infinity and no NaN.
func (i *Kernels) Finite(th *threads.Thread, v unsafe.Pointer, n int) bool {
	m := scanArgs.Of(th)
	*m = MaskScan{X: v, Groups: uintptr(n / 16)}
	i.FindInfinite(m)
	m.X = nil
	return m.Infinite == 0
}

// SkipsZeros samples x and reports whether it is sparse enough for skipping zeros
// to pay. channels must be a multiple of 16.
func (i *Kernels) SkipsZeros(th *threads.Thread, x *strips.Input, pixels, channels int) bool {
	const samples = 16
	sample, others := zeroSamples.Of(th), 0
	for n := range uint32(samples) {
		group := int(uint64(n*0x9e3779b9) * uint64(channels/16) >> 32) // steps of the golden ratio
		pixel := int(uint64((n+1)*0x6a09e667) * uint64(pixels) >> 32)  // and of √2
		x.Load(th, tensor.Maps{V: sample[:], Pitch: 16}, strips.Strip{Pixel: pixel, Pixels: 1, Channel: 16 * group, Channels: 16})
		for _, v := range sample {
			others += int(isa.Flag(v != 0))
		}
	}
	return 100*others <= i.SparsePercent*16*samples
}

// Chunk sets s to the products [first, end), whose chains begin or go on, and are stored in carry.
func (s *SparseRows) Chunk(first, end int, begins bool, carry *float32) {
	t := &s.Tile
	s.All, s.Continues, s.Carry = (1<<end-1)&^(1<<first-1), isa.Flag(!begins), unsafe.Pointer(carry)
	t.C, t.Init, t.InitRow, t.Shortcut, t.ShortcutRow, t.Low, t.High = nil, nil, 0, nil, 0, tensor.NoLow, 0
}

// Run computes n rows with f. Each row is one prefetch iteration, and run renews the prefetches
// between calls of f. ahead may be nil.
func (s *SparseRows) Run(f func(*SparseRows), n, columns int, ahead *FetchQueue) {
	for t := &s.Tile; ; {
		rows := t.untilRenewal(n, 1, ahead)
		s.Rows = uintptr(rows)
		f(s)
		ahead.Renew(t)
		if n -= rows; n == 0 {
			return
		}
		t.down(rows)
		s.Mask, s.Carry = unsafe.Add(s.Mask, rows*int(s.MaskRow)), unsafe.Add(s.Carry, 4*rows*columns)
	}
}
