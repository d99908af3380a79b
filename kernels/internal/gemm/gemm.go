// Package gemm has the micro-kernels of matrix multiplication (GEMM), on which packages direct,
// winograd, linear and matrix are built. One operand is packed into panels, and a micro-kernel
// keeps a tile of sums in registers, as in Goto and van de Geijn, "Anatomy of high-performance matrix
// multiplication", 2008. Tile says what it computes.
package gemm

import (
	"unsafe"

	"github.com/klauspost/cpuid/v2"
	"golang.org/x/sys/cpu"

	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// Kernels has the GEMM micro-kernels of one instruction set, with a size of tiles that suits it.
type Kernels struct {
	*tileVectors
	*matrixVectors
	*SparseVectors
	// Rows and Cols are the size of the largest tile. cols, a multiple of 16, is also
	// the width of a panel of weights.
	Rows, Cols int
	// SparsePercent is the highest percentage of non-zero inputs at which zeros are skipped, or 0 if
	// they never are. A sparse product loads each value of B that it uses, so it takes longer than a
	// dense one.
	SparsePercent int
	// Wider are the same micro-kernels with tiles of more columns and fewer rows.
	Wider    []*Kernels
	unrolled int // the k of a prefetch iteration
	// Integer says that the micro-kernels are those of Integers.
	Integer bool
}

// Sets has the micro-kernels of each instruction set.
var Sets = isa.Table[Kernels]{
	isa.Generic: newKernels(isa.Generic, 6, 32, 0),
	isa.NEON:    newKernels(isa.NEON, 6, 16, 0),
	isa.AVX2:    newKernels(isa.AVX2, 6, 16, sparseWith(32<<10, 62)),
	isa.AVX512:  newKernels(isa.AVX512, 14, 32, sparseWith(48<<10, 68), [2]int{9, 48}, [2]int{6, 64}),
}

// Active returns the micro-kernels of the instruction set in use.
func Active() *Kernels { return Sets.Active() }

func newKernels(set isa.Set, rows, cols, sparsePercent int, wider ...[2]int) Kernels {
	i := Kernels{&tileLoops[set], &matrixLoops[set], &sparseLoops[set], rows, cols, sparsePercent, nil, 4, false}
	if set == isa.AVX2 || set == isa.NEON {
		i.unrolled = 8
	}
	for _, size := range wider {
		i.Wider = append(i.Wider, new(newKernels(set, size[0], size[1], sparsePercent)))
	}
	return i
}

// sparseWith returns percent if a core runs one hardware thread and has at least cache bytes of L1
// data cache, and else 0: skipping zeros can then take twice as long as the dense GEMM.
func sparseWith(cache, percent int) int {
	if cpu.X86.HasBMI1 && cpuid.CPU.Cache.L1D >= cache && cpuid.CPU.ThreadsPerCore == 1 {
		return percent
	}
	return 0
}

// Shaped returns the variant of i whose tiles compute rows × columns sums fastest.
func (i *Kernels) Shaped(rows, columns int) *Kernels {
	best := i
	for _, v := range i.Wider {
		if v.Cost(rows, columns) < best.Cost(rows, columns) {
			best = v
		}
	}
	return best
}

// Cost estimates a product of rows × columns sums, in quarters of a cycle. A core multiplies two
// vectors in a cycle, but may load only one of 512 bits, and an FMA has a latency of four cycles.
func (i *Kernels) Cost(rows, columns int) (quarters int) {
	tiles := split.Even(rows, i.Rows).Parts
	for c := 0; c < columns; c += i.Cols {
		n := PanelWidth(columns-c, i.Cols) / 16
		loads := rows + n*tiles
		quarters += max(2*rows*n, 4*loads, 16*tiles) + loads
	}
	return quarters
}

// ManyRows is a number of rows that fills tiles of every shape.
const ManyRows = 126

// MaxRows is the number of rows of the largest tile of any instruction set.
const MaxRows = 14

// PanelWidth returns the width of the next panel if left outputs remain.
func PanelWidth(left, cols int) int { return min(tensor.Round16(left), cols) }

// Padded returns the number of outputs, including those that fill the last
// panel.
func Padded(outputs, cols int) int {
	last := (outputs - 1) / cols * cols
	return last + PanelWidth(outputs-last, cols)
}

// CacheFloats is a third of an L2 cache. Up to this many weights stay cached from block to
// block. With more weights, a block takes up to this many inputs, because every block reads
// all weights again.
const CacheFloats = 96 << 10

// One is a factor that turns sums of products into plain sums.
var One = [16]float32{1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1}

// A Tile is the argument of a GEMM micro-kernel. For each row r and column j of a block of
// rows × 16 to 64 columns, the micro-kernel computes
//
//	sum     = Σ A[r][k] · B[k][j], one FMA chain from +0 over the segments and k in each
//	C[r][j] = max(low, init[r][j] + sum)      (only sum if init is nil)
//
// where max(low, v) is low if low > v, else v. The columns of B, C and init are
// contiguous. k of B is BStep bytes after k−1. A has one of these forms:
//
//   - Rows: row r begins ARow bytes after row r−1, and the k of a row are contiguous.
//   - Long rows: the same, but the micro-kernel prefetches each row's next piece, not fetch.
//   - Halves: rows without the last 8 columns, as for 24 outputs. Wide tiles lack this form.
//   - Columns: the rows of one k are contiguous, and k is AStep bytes after k−1.
//   - Channels: each column has its own A[r][k][j]. The columns are contiguous, r has steps of
//     ARow and k of AStep.
//
// In the forms of rows, halves and channels, shortcut[r][j] is added before the maximum, and a result
// above high becomes high. Rows and halves touch only the columns of C, init and the shortcut that are
// present.
//
// After each segment of k products, A's pointer, which is then behind the last k, advances by
// ASeg bytes, and B's by BSeg. Steps are in bytes. Only the micro-kernel's own loads may form
// pointers outside of a slice.
//
// While below is not 0, the micro-kernel counts it down, moves a, c, init and shortcut on by its
// rows, and computes that tile too. This saves calls, which are costly beside short sums.
//
// internal/gen depends on the layout of this struct.
type Tile struct {
	A       unsafe.Pointer
	ARow    uintptr // from one row of A to the next
	AStep   uintptr // from one k of A to the next
	ASeg    uintptr
	B       unsafe.Pointer
	BStep   uintptr
	BSeg    uintptr
	C       unsafe.Pointer
	CRow    uintptr
	Init    unsafe.Pointer // nil for none; may be c, to add to it, or the bias, with an InitRow of 0
	InitRow uintptr
	K       uintptr // products of a segment, at least 1
	Segs    uintptr // at least 1
	Low     float32 // 0 for ReLU, tensor.NoLow for none
	High    float32 // 6 for ReLU6, 0 for none; only with a low

	Shortcut    unsafe.Pointer // nil for none
	ShortcutRow uintptr
	Present     uintptr // how many of the last 16 columns exist, or 0 for all
	below       uintptr
	//lint:ignore U1000 Only the assembly uses it.
	cEnd  uintptr // where the micro-kernel stops prefetching C
	Fetch [2]Prefetch
}

// A Micro is a micro-kernel for one number of rows and of columns.
type Micro func(t *Tile)

// micros are the micro-kernels of a form, by columns/16 and rows.
type micros [5][MaxRows + 1]Micro

// tileVectors are the micro-kernels of each form of a tile.
type tileVectors struct {
	TileRows, TileLongRows, TileColumns, TileChannels, TileHalves micros
}

var tileLoops = isa.Table[tileVectors]{isa.Generic: genericTiles()}

func genericTiles() (g tileVectors) {
	for nv := 1; nv < len(g.TileRows); nv++ {
		for rows := 1; rows <= MaxRows; rows++ {
			g.TileRows[nv][rows] = func(t *Tile) { genericTile(t, rows, 16*nv, t.ARow, 4, 0) }
			g.TileHalves[nv][rows] = func(t *Tile) { genericTile(t, rows, 16*nv-8, t.ARow, 4, 0) }
			g.TileColumns[nv][rows] = func(t *Tile) { genericTile(t, rows, 16*nv, 4, t.AStep, 0) }
			g.TileChannels[nv][rows] = func(t *Tile) { genericTile(t, rows, 16*nv, t.ARow, t.AStep, 4) }
		}
	}
	g.TileLongRows = g.TileRows
	return g
}

// genericTile is the micro-kernel of every form and size. A[r][k][j] has the given steps.
func genericTile(t *Tile, rows, cols int, aRow, aStep, aColumn uintptr) {
	if t.Present != 0 {
		cols = tensor.Round16(cols) - 16 + int(t.Present)
	}
	t.each(rows, func() { t.compute(rows, cols, aRow, aStep, aColumn) })
}

// each calls compute for t, and for the tiles below it.
func (t *Tile) each(rows int, compute func()) {
	for compute(); t.below > 0; t.below-- {
		t.down(rows)
		compute()
	}
}

// down moves on to the tile some rows below.
func (t *Tile) down(rows int) {
	down := func(p *unsafe.Pointer, row uintptr) {
		if *p != nil {
			*p = unsafe.Add(*p, rows*int(row))
		}
	}
	down(&t.A, t.ARow)
	down(&t.C, t.CRow)
	down(&t.Init, t.InitRow)
	down(&t.Shortcut, t.ShortcutRow)
}

func (t *Tile) compute(rows, cols int, aRow, aStep, aColumn uintptr) {
	for r := range rows {
		for j := range cols {
			var sum float32
			a, b := uintptr(r)*aRow+uintptr(j)*aColumn, uintptr(0)
			for range t.Segs {
				for range t.K {
					sum = isa.FMA(*isa.At(t.A, a, 0), *isa.At(t.B, b, j), sum)
					a += aStep
					b += t.BStep
				}
				a += t.ASeg
				b += t.BSeg
			}
			t.Finish(r, j, sum)
		}
	}
}

// Finish writes the result for row r and column j to C.
func (t *Tile) Finish(r, j int, sum float32) {
	if t.Init != nil {
		sum = *isa.At(t.Init, uintptr(r)*t.InitRow, j) + sum
	}
	t.store(r, j, sum)
}

// store is Finish after init.
func (t *Tile) store(r, j int, sum float32) {
	if t.Shortcut != nil {
		sum += *isa.At(t.Shortcut, uintptr(r)*t.ShortcutRow, j)
	}
	if t.Low > sum {
		sum = t.Low
	}
	if t.High != 0 && t.High < sum {
		sum = t.High
	}
	*isa.At(t.C, uintptr(r)*t.CRow, j) = sum
}

// Run computes at most n tiles with f, one below the other, and returns how many. It stops where a
// prefetch must be renewed, and does that. ahead may be nil.
func (t *Tile) Run(with *Kernels, f Micro, n int, ahead *FetchQueue) int {
	n = t.untilRenewal(n, int(t.Segs)*with.Iterations(int(t.K)), ahead)
	t.below = uintptr(n - 1)
	f(t)
	ahead.Renew(t)
	return n
}

// untilRenewal returns after how many of n tiles, each with the given number of prefetch
// iterations, a prefetch must be renewed.
func (t *Tile) untilRenewal(n, iterations int, ahead *FetchQueue) int {
	for i := range t.Fetch {
		if p := &t.Fetch[i]; p.at < p.end && (p.strips > 0 || ahead != nil && ahead.then[i].end != 0) {
			n = min(n, int((p.end-p.at-1)/(p.step*uintptr(iterations)))+1)
		}
	}
	return n
}
