package gemm

import (
	"math/bits"
	"unsafe"

	"convoy/kernels/internal/isa"
)

// An IndirectTile is the argument of a micro-kernel that finds the elements of A in two tables of
// offsets. An element has q floats, a power of two up to a vector, which repeat along the columns.
// So the tile computes q interleaved products of matrices. For each row r and column j,
//
//	sum             = Σ A[rows[r].A + products[k]][j mod q] · B[k][j], one FMA chain
//	C[rows[r].C][j] = min(high, max(low, init + sum))
//
// The chain starts at +0, or with Resume at the contents of C. init is the contents of C with Add,
// or else Init[j] unless that is nil. Of the Tile it uses A, B, BStep, C, Init, Low, High and Fetch.
//
// internal/gen depends on the layout.
type IndirectTile struct {
	Tile
	Resume, Add uintptr // 1 or 0

	rows     unsafe.Pointer // IndirectRow
	products unsafe.Pointer // byte offsets
	// The addresses behind the products of whole prefetch iterations, and behind all products.
	wholeEnd, end uintptr
}

// An IndirectRow has the byte offsets of a row in A and in C. internal/gen depends on the layout.
type IndirectRow struct{ A, C uintptr }

// IndirectKernels are the micro-kernels for IndirectTiles of one instruction set.
type IndirectKernels struct {
	Lanes         int // floats of a vector
	Rows, Vectors int // of the largest tile
	// tiles are indexed by log₂ q, the vectors of a row, and whether a tile has only half of the rows.
	tiles [5][4][2]func(t *IndirectTile)
}

// indirectUnrolled is the products of a prefetch iteration.
const indirectUnrolled = 4

var indirectLoops = isa.Table[IndirectKernels]{isa.Generic: genericIndirect()}

// Indirect returns the micro-kernels of the instruction set in use.
func Indirect() *IndirectKernels { return indirectLoops.Active() }

// Pad repeats the last row until the rows fill whole tiles.
func (i *IndirectKernels) Pad(rows []IndirectRow) []IndirectRow {
	for len(rows)%(i.Rows/2) != 0 {
		rows = append(rows, rows[len(rows)-1])
	}
	return rows
}

// Iterations returns about how many prefetch iterations Run takes.
func (i *IndirectKernels) Iterations(rows, products int) int {
	return (rows + i.Rows - 1) / i.Rows * ((products + indirectUnrolled - 1) / indirectUnrolled)
}

// Run computes some vectors of columns for all rows, which come from Pad. An element of A has q floats.
func (i *IndirectKernels) Run(t *IndirectTile, q, vectors int, rows []IndirectRow, products []uintptr, ahead *FetchQueue) {
	const size = unsafe.Sizeof(products[0])
	t.products = unsafe.Pointer(&products[0])
	t.wholeEnd = uintptr(t.products) + size*uintptr(len(products)&^(indirectUnrolled-1))
	t.end = uintptr(t.products) + size*uintptr(len(products))
	f, iterations := &i.tiles[bits.TrailingZeros(uint(q))][vectors], (len(products)+indirectUnrolled-1)/indirectUnrolled
	for tiles := int(uint32(len(rows)) / uint32(i.Rows)); tiles > 0; {
		n := t.untilRenewal(tiles, iterations, ahead)
		t.rows, t.below = unsafe.Pointer(&rows[0]), uintptr(n-1)
		f[0](t)
		ahead.Renew(&t.Tile)
		rows, tiles = rows[n*i.Rows:], tiles-n
	}
	if len(rows) > 0 {
		t.rows = unsafe.Pointer(&rows[0])
		f[1](t)
		ahead.Renew(&t.Tile)
	}
}

func genericIndirect() IndirectKernels {
	const lanes, rows = 4, 2 // so that no row is repeated
	g := IndirectKernels{Lanes: lanes, Rows: rows, Vectors: 3}
	for log := range g.tiles {
		for vectors := range g.tiles[log] {
			for half := range 2 {
				g.tiles[log][vectors][half] = func(t *IndirectTile) { t.compute(1<<log, rows>>half, lanes*vectors) }
			}
		}
	}
	return g
}

func (t *IndirectTile) compute(q, rows, columns int) {
	products := unsafe.Slice((*uintptr)(t.products), (t.end-uintptr(t.products))/unsafe.Sizeof(t.end))
	for _, row := range unsafe.Slice((*IndirectRow)(t.rows), rows*int(t.below+1)) {
		to := Tile{C: unsafe.Add(t.C, row.C), Init: t.Init, Low: t.Low, High: t.High}
		if t.Add != 0 {
			to.Init = to.C
		}
		for j := range columns {
			var sum float32
			if t.Resume != 0 {
				sum = *isa.At(to.C, 0, j)
			}
			for k, offset := range products {
				sum = isa.FMA(*isa.At(t.A, row.A+offset, j&(q-1)), *isa.At(t.B, uintptr(k)*t.BStep, j), sum)
			}
			to.Finish(0, j, sum)
		}
	}
	t.below = 0
}
