// Package gemm has the micro-kernels of matrix multiplication (GEMM), on which packages direct, winograd,
// linear and matrix are built. One operand is packed into panels, and a micro-kernel keeps a tile of
// accumulators in registers, as in Goto and van de Geijn, "Anatomy of high-performance matrix
// multiplication", 2008.
//
// Start with Tile, which defines what a micro-kernel computes, and Kernels, which holds the
// micro-kernels of one instruction set. The other files add variants and helpers:
//
//	pack.go      packing of panels, and transposition
//	prefetch.go  software prefetching from within the micro-kernels
//	indirect.go  micro-kernels that address A through tables of offsets
//	integer.go   micro-kernels for 16-bit integers
//	sparse.go    micro-kernels that skip the zeros of A
//	tree.go      micro-kernels that add micro-batches in the fixed summation tree
//
// The tests of package kernels cover this package further. To run all: go test ./kernels/...
package gemm

import (
	"unsafe"

	"github.com/klauspost/cpuid/v2"
	"golang.org/x/sys/cpu"

	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// Kernels holds the GEMM micro-kernels of one instruction set, and the tile size that suits its
// registers. The values are built at start-up and then only read.
type Kernels struct {
	*microKernelsByLayoutOfA
	*packAndTreeSumKernels
	*SparseKernels
	// TileHeight and TileWidth are the height and width of the largest GEMM tile: MR
	// and NR in BLIS. The width is a multiple of 16, and is also the width of a
	// packed panel of weights.
	TileHeight, TileWidth int
	// SparseMaxNonZeroPercent is the highest percentage of non-zero inputs at which the sparse micro-kernels
	// are used, or 0 if they never are. A sparse multiply-add must load its own value of B, so it takes
	// longer than a dense one.
	SparseMaxNonZeroPercent int
	// WiderTileVariants lists alternative tile shapes for the same micro-kernels, with more columns and fewer rows.
	WiderTileVariants []*Kernels
	kUnrollFactor     int // steps of k in one iteration of the unrolled loop, which prefetches once
	// IsInt16 is true if the GEMM micro-kernels multiply 16-bit integers
	// instead of float32.
	IsInt16 bool
}

// Float32KernelsByISA holds the float32 GEMM micro-kernels of each instruction set.
var Float32KernelsByISA = isa.Table[Kernels]{
	isa.Generic: newKernels(isa.Generic, 6, 32, 0),
	isa.NEON:    newKernels(isa.NEON, 6, 16, 0),
	isa.AVX2:    newKernels(isa.AVX2, 6, 16, maxNonZeroPercentIfSupported(32<<10, 62)),
	isa.AVX512:  newKernels(isa.AVX512, 14, 32, maxNonZeroPercentIfSupported(48<<10, 68), [2]int{9, 48}, [2]int{6, 64}),
}

// Active returns the float32 GEMM micro-kernels of the instruction set in use.
func Active() *Kernels { return Float32KernelsByISA.Active() }

func newKernels(set isa.Set, rows, cols, sparseMaxNonZeroPercent int, widerTileShapes ...[2]int) Kernels {
	ks := Kernels{&tileLoops[set], &matrixLoops[set], &sparseLoops[set], rows, cols, sparseMaxNonZeroPercent, nil, 4, false}
	if set == isa.AVX2 || set == isa.NEON {
		ks.kUnrollFactor = 8
	}
	for _, size := range widerTileShapes {
		ks.WiderTileVariants = append(ks.WiderTileVariants, new(newKernels(set, size[0], size[1], sparseMaxNonZeroPercent)))
	}
	return ks
}

// maxNonZeroPercentIfSupported returns percent if each core runs one hardware
// thread and has at least minL1Bytes of L1 data cache. Otherwise it returns 0,
// which disables the sparse micro-kernels: on such a CPU they can take twice as
// long as the dense GEMM.
func maxNonZeroPercentIfSupported(minL1Bytes, percent int) int {
	if cpu.X86.HasBMI1 && cpuid.CPU.Cache.L1D >= minL1Bytes && cpuid.CPU.ThreadsPerCore == 1 {
		return percent
	}
	return 0
}

// WithBestTileShape returns ks or one of its wider variants, whichever tile shape has the lowest estimated cost for
// an output matrix of rows × columns.
func (ks *Kernels) WithBestTileShape(rows, columns int) *Kernels {
	best := ks
	for _, v := range ks.WiderTileVariants {
		if v.QuarterCyclesPerKStep(rows, columns) < best.QuarterCyclesPerKStep(rows, columns) {
			best = v
		}
	}
	return best
}

// QuarterCyclesPerKStep estimates the time for one step of k on an output matrix of rows × columns, in quarters of a
// cycle. The model assumes that a core multiplies two vectors in a cycle, but loads only one vector of
// 512 bits, and that an FMA has a latency of four cycles.
func (ks *Kernels) QuarterCyclesPerKStep(rows, columns int) (quarterCycles int) {
	tiles := split.EvenPartition(rows, ks.TileHeight).NumParts
	for c := 0; c < columns; c += ks.TileWidth {
		n := PanelWidth(columns-c, ks.TileWidth) / 16
		loads := rows + n*tiles
		quarterCycles += max(2*rows*n, 4*loads, 16*tiles) + loads
	}
	return quarterCycles
}

// TileHeightCommonMultiple is a common multiple of the heights of all float32 tiles. Callers use it to choose the tile
// shape for a tall matrix, so that no shape is penalised for a partial tile.
const TileHeightCommonMultiple = 126

// MaxTileHeight is the number of rows of the largest tile of any instruction set.
const MaxTileHeight = 14

// PanelWidth returns the width of the next packed GEMM panel, given how many
// columns remain to be packed. The last panel may be narrower than
// fullPanelWidth, but is still a multiple of 16.
func PanelWidth(remainingColumns, fullPanelWidth int) int {
	return min(tensor.RoundUp16(remainingColumns), fullPanelWidth)
}

// PaddedColumns returns the number of output columns after packing into GEMM panels of
// fullPanelWidth columns. It includes the zero columns that pad the last panel
// to a multiple of 16.
func PaddedColumns(outputs, fullPanelWidth int) int {
	last := (outputs - 1) / fullPanelWidth * fullPanelWidth
	return last + PanelWidth(outputs-last, fullPanelWidth)
}

// L2OperandBudgetFloats is the cache budget of a GEMM operand: a third of an L2 cache. Up to this many weights stay
// cached from one block of inputs to the next. If there are more weights, every block reads all weights
// again, so a block of inputs may instead have up to this many floats.
const L2OperandBudgetFloats = 96 << 10

// OnesVector is a vector of ones. As a GEMM operand, it turns a sum of products into a plain sum, such as the
// gradient of a bias.
var OnesVector = [16]float32{1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1}

// A Tile is the argument of a GEMM micro-kernel. For each row r and column j of a tile with 16 to 64
// columns, the micro-kernel computes
//
//	sum     = Σ A[r][k] · B[k][j], one FMA chain from +0 over NumKSegments segments of KPerSegment products each
//	C[r][j] = max(ClampMin, Addend[r][j] + sum)      (without Addend[r][j] if Addend is nil)
//
// where max(ClampMin, v) is ClampMin if ClampMin > v, else v. The columns of B, C and Addend are
// contiguous, and the rows of B are BKStride bytes apart. There is a micro-kernel for each of these
// layouts of A:
//
//   - Rows: A is row-major, and its rows are ARowStride bytes apart.
//   - Long rows: the same, but the micro-kernel prefetches the next K block of each row, and ignores
//     PrefetchStreams.
//   - Halves: like rows, but without the last 8 columns, as for 24 outputs. Wide tiles lack this layout.
//   - Columns: A is column-major, and successive k are AKStride bytes apart.
//   - Channels: each column j has its own A[r][k][j]. j is contiguous, r has the stride ARowStride, and
//     k has the stride AKStride.
//
// The layouts rows, halves and channels add Residual[r][j] before the maximum, and clamp the result to
// ClampMax. Rows and halves access only those columns of C, Addend and Residual that ValidTailColumns
// includes.
//
// At the end of a segment, the pointers into A and B lie after the segment's last k. They then advance
// by ASegmentSkipBytes and BSegmentSkipBytes. All strides are in bytes. Only the micro-kernel's own
// loads may form pointers outside of a slice.
//
// While numTilesBelow is not 0, the micro-kernel decrements it, advances A, C, Addend and Residual by
// the tile's rows, and computes that tile too. This saves calls, whose overhead matters if the sums are
// short.
//
// internal/gen depends on the layout of this struct.
type Tile struct {
	A                 unsafe.Pointer
	ARowStride        uintptr // stride between the rows of A, in bytes
	AKStride          uintptr // stride between successive k in A, in bytes
	ASegmentSkipBytes uintptr // bytes that A skips between two segments of the sum
	B                 unsafe.Pointer
	BKStride          uintptr // stride between successive k in B, in bytes
	BSegmentSkipBytes uintptr // bytes that B skips between two segments of the sum
	C                 unsafe.Pointer
	CRowStride        uintptr        // stride between the rows of C, in bytes
	Addend            unsafe.Pointer // added to the sums: C itself to accumulate, the bias with an AddendRowStride of 0, or nil
	AddendRowStride   uintptr
	KPerSegment       uintptr // number of products in each segment of the sum, at least 1
	NumKSegments      uintptr // number of segments of the sum, at least 1
	ClampMin          float32 // lower clamp of the result: 0 for ReLU, tensor.NoClampMin for none
	ClampMax          float32 // upper clamp of the result: 6 for ReLU6, 0 for none; requires a lower clamp

	Residual          unsafe.Pointer // the residual input that is added to the result, or nil
	ResidualRowStride uintptr
	ValidTailColumns  uintptr // how many of the tile's last 16 columns exist in C, or 0 for all
	numTilesBelow     uintptr // number of further tiles below this one that the same call computes
	//lint:ignore U1000 Only the assembly uses it.
	cPrefetchEnd    uintptr // address at which the micro-kernel stops prefetching C
	PrefetchStreams [2]Prefetch
}

// A MicroKernel is a GEMM micro-kernel for one tile size.
type MicroKernel func(t *Tile)

// A microKernelsByTileSize holds the GEMM micro-kernels for one layout of A. Its indices are the tile's
// number of columns divided by 16, and its number of rows.
type microKernelsByTileSize [5][MaxTileHeight + 1]MicroKernel

// microKernelsByLayoutOfA holds one instruction set's GEMM micro-kernels for each layout of A that
// Tile describes.
type microKernelsByLayoutOfA struct {
	TileRowMajorA, TileRowMajorPrefetchingA, TileColumnMajorA, TileSeparateAPerColumn, TileOmitLast8Columns microKernelsByTileSize
}

var tileLoops = isa.Table[microKernelsByLayoutOfA]{isa.Generic: genericMicroKernels()}

func genericMicroKernels() (g microKernelsByLayoutOfA) {
	for nv := 1; nv < len(g.TileRowMajorA); nv++ {
		for rows := 1; rows <= MaxTileHeight; rows++ {
			g.TileRowMajorA[nv][rows] = func(t *Tile) { genericMicroKernel(t, rows, 16*nv, t.ARowStride, 4, 0) }
			g.TileOmitLast8Columns[nv][rows] = func(t *Tile) { genericMicroKernel(t, rows, 16*nv-8, t.ARowStride, 4, 0) }
			g.TileColumnMajorA[nv][rows] = func(t *Tile) { genericMicroKernel(t, rows, 16*nv, 4, t.AKStride, 0) }
			g.TileSeparateAPerColumn[nv][rows] = func(t *Tile) { genericMicroKernel(t, rows, 16*nv, t.ARowStride, t.AKStride, 4) }
		}
	}
	g.TileRowMajorPrefetchingA = g.TileRowMajorA
	return g
}

// genericMicroKernel is the pure Go GEMM micro-kernel for every layout and tile size. aRow, aStep and aColumn
// are the byte strides of A[r][k][j] along r, k and j.
func genericMicroKernel(t *Tile, rows, cols int, aRow, aStep, aColumn uintptr) {
	if t.ValidTailColumns != 0 {
		cols = tensor.RoundUp16(cols) - 16 + int(t.ValidTailColumns)
	}
	t.forEachTile(rows, func() { t.computeGeneric(rows, cols, aRow, aStep, aColumn) })
}

// forEachTile calls compute for the current tile, and again for each of the t.numTilesBelow tiles under it.
func (t *Tile) forEachTile(rows int, compute func()) {
	for compute(); t.numTilesBelow > 0; t.numTilesBelow-- {
		t.advanceRows(rows)
		compute()
	}
}

// advanceRows moves the tile's pointers A, C, Addend and Residual down by the given number of rows.
func (t *Tile) advanceRows(rows int) {
	down := func(p *unsafe.Pointer, row uintptr) {
		if *p != nil {
			*p = unsafe.Add(*p, rows*int(row))
		}
	}
	down(&t.A, t.ARowStride)
	down(&t.C, t.CRowStride)
	down(&t.Addend, t.AddendRowStride)
	down(&t.Residual, t.ResidualRowStride)
}

func (t *Tile) computeGeneric(rows, cols int, aRow, aStep, aColumn uintptr) {
	for r := range rows {
		for j := range cols {
			var sum float32
			a, b := uintptr(r)*aRow+uintptr(j)*aColumn, uintptr(0)
			for range t.NumKSegments {
				for range t.KPerSegment {
					sum = isa.FMA(*isa.Float32At(t.A, a, 0), *isa.Float32At(t.B, b, j), sum)
					a += aStep
					b += t.BKStride
				}
				a += t.ASegmentSkipBytes
				b += t.BSegmentSkipBytes
			}
			t.ApplyEpilogue(r, j, sum)
		}
	}
}

// ApplyEpilogue adds Addend and the residual input to the sum of row r and column j, clamps the result,
// and stores it in C.
func (t *Tile) ApplyEpilogue(r, j int, sum float32) {
	if t.Addend != nil {
		sum = *isa.Float32At(t.Addend, uintptr(r)*t.AddendRowStride, j) + sum
	}
	t.clampAndStore(r, j, sum)
}

// clampAndStore adds the residual input to the sum of row r and column j, clamps the result to ClampMin
// and ClampMax, and stores it in C.
func (t *Tile) clampAndStore(r, j int, sum float32) {
	if t.Residual != nil {
		sum += *isa.Float32At(t.Residual, uintptr(r)*t.ResidualRowStride, j)
	}
	if t.ClampMin > sum {
		sum = t.ClampMin
	}
	if t.ClampMax != 0 && t.ClampMax < sum {
		sum = t.ClampMax
	}
	*isa.Float32At(t.C, uintptr(r)*t.CRowStride, j) = sum
}

// RunTiles computes up to maxTiles vertically adjacent GEMM tiles with the
// micro-kernel, and returns how many it computed. It stops early when a
// prefetch stream reaches the end of its range, and starts the stream's next
// range. queue may be nil.
func (t *Tile) RunTiles(ks *Kernels, kernel MicroKernel, maxTiles int, queue *PrefetchQueue) int {
	maxTiles = t.tilesUntilPrefetchRenewal(maxTiles, int(t.NumKSegments)*ks.NumUnrolledIterations(int(t.KPerSegment)), queue)
	t.numTilesBelow = uintptr(maxTiles - 1)
	kernel(t)
	queue.AdvanceFinishedStreams(t)
	return maxTiles
}

// tilesUntilPrefetchRenewal returns how many of n tiles can run before a prefetch stream finishes its
// range and needs the next one. Each tile makes the given number of prefetch iterations.
func (t *Tile) tilesUntilPrefetchRenewal(n, iterations int, queue *PrefetchQueue) int {
	for i := range t.PrefetchStreams {
		if p := &t.PrefetchStreams[i]; p.nextAddress < p.endAddress && (p.remainingStrips > 0 || queue != nil && queue.nextRangeByStream[i].endAddress != 0) {
			n = min(n, int((p.endAddress-p.nextAddress-1)/(p.bytesPerIteration*uintptr(iterations)))+1)
		}
	}
	return n
}
