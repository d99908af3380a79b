package gemm

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// After a ReLU, half of the inputs or more are zeros. The sparse micro-kernels of this file process one
// row at a time, skip the products of these zeros, and add the other products in the order of the dense
// micro-kernels. If w is finite, adding 0·w changes a sum only if the sum is −0, which requires an
// underflow. Such a row is computed again with all products. So the results are bit-identical to the
// dense ones, and each host can decide for itself whether to skip zeros.
//
// A direct convolution skips zeros if a sample of its input has enough of them. It does so only on amd64
// cores that run one hardware thread, because the operands must stay in the L1 cache.

const (
	// SparseKStepsPerCall is how many steps of k a sparse micro-kernel handles in one call: one for each bit of a
	// row's non-zero mask. That many rows of B stay in the L1 cache.
	SparseKStepsPerCall = 64
	// maxPanelsPerSparseTile is the most panels of columns that a sparse micro-kernel accumulates at a time. The
	// number of vector registers limits it.
	maxPanelsPerSparseTile = 6
	// SparsePrefetchDistanceRows is the prefetch distance of the sparse micro-kernels, in rows of A.
	SparsePrefetchDistanceRows = 3
)

// SparseRows is the argument of a sparse micro-kernel, which loops over tiles of one row and several
// panels. It differs from a dense micro-kernel (see Tile) in these ways:
//
//   - The sum includes the k whose bits are set in ValidKMask. A[r][k] must be zero unless bit k of the
//     row's non-zero mask is set, and B must be finite.
//   - If ResumesPartialSums is 1, the FMA chains continue from PartialSums, [rows][columns]. If Tile.C
//     is nil, the unfinished sums are stored in PartialSums.
//   - For row-major A, B consists of panels [k][columns of a panel], and a row's mask has 8 bytes.
//   - For column-major A, A is [k][16] and B is [k][columns]. C and Addend consist of panels. A row's
//     mask is two words that are 64 bytes apart.
//
// internal/gen depends on the layout of this struct.
type SparseRows struct {
	Tile                                 Tile           // must be the first field, so that the assembly can use the offsets of a Tile
	NumRows                              uintptr        // number of rows of A to process, at least 1
	PanelStride                          uintptr        // the stride between panels, in bytes
	ValidKMask                           uint64         // bit k is set for each step of k that belongs to the sum
	NonZeroMasks, PartialSums            unsafe.Pointer // the rows' non-zero masks; the unfinished sums between calls
	MaskRowStride                        uintptr        // stride between the rows' non-zero masks, in bytes
	ResumesPartialSums                   uintptr        // 1 to continue the sums from PartialSums, 0 to start them at +0
	APrefetchDistanceBytes               uintptr        // distance in bytes from the current row of A to the data to prefetch
	BPrefetchAddress, NumBRowsToPrefetch uintptr        // for row-major A: the first NumBRowsToPrefetch rows each prefetch one k of the next B, at BPrefetchAddress
}

// MaskScan is the argument of the loops that scan rows of 16·ColumnsDiv16 floats of X. The loops build
// the non-zero masks for the sparse micro-kernels, or look for infinities:
//
//   - BuildRowNonZeroMasks sets bit j of row r of NonZeroMasks unless X[r][j] is zero. The rows are
//     XRowStride bytes apart in X, and MaskStride bytes apart in NonZeroMasks.
//   - BuildColumnNonZeroMasks takes at most 32 rows, which begin RowOffsets[r] bytes after X. For each
//     column j, it sets bit r of a word unless X[r][j] is zero. It also copies each group of 16 columns
//     to PackedColumns, as [r][16]. The groups are MaskStride bytes apart in NonZeroMasks and in
//     PackedColumns.
//   - FindNonFinite takes one row, and sets FoundNonFinite to a non-zero value if an element is not
//     finite.
//
// internal/gen depends on the layout of this struct.
type MaskScan struct {
	X                           unsafe.Pointer
	XRowStride                  uintptr
	RowOffsets                  *uintptr
	NonZeroMasks, PackedColumns unsafe.Pointer
	MaskStride                  uintptr
	NumRows, ColumnsDiv16       uintptr // number of rows, and of 16-float groups in each row; both at least 1
	FoundNonFinite              uint32
}

// SparseKernels holds one instruction set's sparse micro-kernels and their scan loops. Only amd64 has
// them.
type SparseKernels struct {
	SparsePanelColumns                                           int // number of columns in a packed panel of B for the sparse micro-kernels
	BuildRowNonZeroMasks, BuildColumnNonZeroMasks, FindNonFinite func(m *MaskScan)
	SparseRowMajorA, SparseColumnMajorA                          SparseKernelTable
}

var (
	sparseLoops           isa.Table[SparseKernels]
	maskScanArgsByThread  = threads.NewLocal[MaskScan]()
	sparsitySampleBuffers = threads.NewLocal[[16]float32]()
)

// A SparseKernelTable holds the sparse micro-kernels for one layout of A, indexed by the tile's number of
// panels. The entries for few panels are nil, because the FMA latency would limit such a micro-kernel.
type SparseKernelTable [maxPanelsPerSparseTile + 1]func(s *SparseRows)

// GroupPanelsIntoSparseTiles divides the packed panels of the given number of output columns into ranges
// that each fit one sparse micro-kernel. The partition is empty if the sparse micro-kernels cannot handle
// these outputs.
func (ks *Kernels) GroupPanelsIntoSparseTiles(outputs int) split.Partition {
	if ks.SparseMaxNonZeroPercent == 0 || ks.SparsePanelColumns != ks.TileWidth || outputs%ks.TileWidth != 0 {
		return split.Partition{}
	}
	widest := maxPanelsPerSparseTile
	for ks.SparseRowMajorA[widest] == nil {
		widest--
	}
	spans := split.EvenPartition(outputs/ks.TileWidth, widest)
	if ks.SparseRowMajorA[spans.NumItems/spans.NumParts] == nil {
		return split.Partition{}
	}
	return spans
}

// AllFinite reports whether the n floats at v include no infinity and no NaN. n must be a multiple of 16.
func (ks *Kernels) AllFinite(th *threads.Thread, v unsafe.Pointer, n int) bool {
	m := maskScanArgsByThread.Of(th)
	*m = MaskScan{X: v, ColumnsDiv16: uintptr(n / 16)}
	ks.FindNonFinite(m)
	m.X = nil
	return m.FoundNonFinite == 0
}

// ShouldSkipZeros samples the input x, and reports whether x has enough zeros for the sparse micro-kernels to
// be faster than the dense ones. channels must be a multiple of 16.
func (ks *Kernels) ShouldSkipZeros(th *threads.Thread, x *strips.ConvInput, pixels, channels int) bool {
	const samples = 16
	sample, nonZeros := sparsitySampleBuffers.Of(th), 0
	for n := range uint32(samples) {
		// The multipliers come from the golden ratio and from √2. They spread
		// the sparsity samples evenly over the input's channels and pixels,
		// without a random generator.
		group := int(uint64(n*0x9e3779b9) * uint64(channels/16) >> 32)
		pixel := int(uint64((n+1)*0x6a09e667) * uint64(pixels) >> 32)
		x.LoadStrip(th, tensor.Maps{V: sample[:], Pitch: 16}, strips.Strip{FirstPixel: pixel, NumPixels: 1, FirstChannel: 16 * group, NumChannels: 16})
		for _, v := range sample {
			nonZeros += int(isa.BoolToUintptr(v != 0))
		}
	}
	return 100*nonZeros <= ks.SparseMaxNonZeroPercent*16*samples
}

// SetKRange prepares the sparse micro-kernel's argument s to add the products for k
// in [first, end). With startFromZero, the sums start at +0. Otherwise they
// continue from carry. The method clears the tile's output and epilogue, so
// that the unfinished sums are stored in carry.
func (s *SparseRows) SetKRange(first, end int, startFromZero bool, carry *float32) {
	t := &s.Tile
	s.ValidKMask, s.ResumesPartialSums, s.PartialSums = (1<<end-1)&^(1<<first-1), isa.BoolToUintptr(!startFromZero), unsafe.Pointer(carry)
	t.C, t.Addend, t.AddendRowStride, t.Residual, t.ResidualRowStride, t.ClampMin, t.ClampMax = nil, nil, 0, nil, 0, tensor.NoClampMin, 0
}

// Run computes numRows rows with a sparse micro-kernel. Each row counts as one
// prefetch iteration. Run advances finished prefetch streams between the calls
// of the micro-kernel. queue may be nil.
func (s *SparseRows) Run(kernel func(*SparseRows), numRows, columns int, queue *PrefetchQueue) {
	for t := &s.Tile; ; {
		rows := t.tilesUntilPrefetchRenewal(numRows, 1, queue)
		s.NumRows = uintptr(rows)
		kernel(s)
		queue.AdvanceFinishedStreams(t)
		if numRows -= rows; numRows == 0 {
			return
		}
		t.advanceRows(rows)
		s.NonZeroMasks, s.PartialSums = unsafe.Add(s.NonZeroMasks, rows*int(s.MaskRowStride)), unsafe.Add(s.PartialSums, 4*rows*columns)
	}
}
