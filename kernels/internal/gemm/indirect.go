package gemm

import (
	"math/bits"
	"unsafe"

	"convoy/kernels/internal/isa"
)

// An IndirectTile is the argument of an indirect GEMM micro-kernel, which addresses A through two tables
// of offsets, like the indirect convolution of XNNPACK. An element of A has q floats, which repeat along
// the columns. q is a power of two, up to the length of a vector. So the tile computes q interleaved
// matrix products. For each row r and column j,
//
//	sum                             = Σ A[rowOffsets[r].AByteOffset + kOffsets[k]][j mod q] · B[k][j], one FMA chain
//	C[rowOffsets[r].CByteOffset][j] = min(ClampMax, max(ClampMin, init + sum))
//
// The chain starts at +0, or with ResumesFromC at the contents of C. With AddsToC, init is the contents
// of C. Otherwise init is Addend[j], unless Addend is nil. Of the embedded Tile, the micro-kernel uses
// A, B, BKStride, C, Addend, ClampMin, ClampMax and PrefetchStreams.
//
// internal/gen depends on the layout.
type IndirectTile struct {
	Tile
	ResumesFromC, AddsToC uintptr // flags (0 or 1): start the FMA chain from C; add the finished sum to C

	rowOffsets unsafe.Pointer // points to an IndirectRow for each row of the tiles
	kOffsets   unsafe.Pointer // points to the byte offset in A for each step of k
	// kOffsetsUnrolledEnd is the address in the table kOffsets after the last complete unrolled
	// iteration. kOffsetsEnd is the address after the table's last entry.
	kOffsetsUnrolledEnd, kOffsetsEnd uintptr
}

// An IndirectRow holds the byte offsets of one GEMM row in the input A and in the output C. internal/gen
// depends on the layout.
type IndirectRow struct{ AByteOffset, CByteOffset uintptr }

// IndirectKernels holds the indirect GEMM micro-kernels (see IndirectTile) of one instruction set.
type IndirectKernels struct {
	Lanes                       int // number of floats in a SIMD vector
	MaxTileRows, MaxTileVectors int // height of the largest tile, and its width in vectors
	// microKernels holds the micro-kernels. The indices are log₂ of the floats in an element of A, the
	// tile's width in vectors, and 1 for a tile of half the height or else 0.
	microKernels [5][4][2]func(t *IndirectTile)
}

// indirectUnrollFactor is the number of steps of k in one iteration of the indirect micro-kernels'
// unrolled loop. Each iteration prefetches once.
const indirectUnrollFactor = 4

var indirectLoops = isa.Table[IndirectKernels]{isa.Generic: genericIndirectKernels()}

// ActiveIndirectKernels returns the indirect GEMM micro-kernels of the instruction set in use.
func ActiveIndirectKernels() *IndirectKernels { return indirectLoops.Active() }

// PadRowsToTiles appends copies of the last row until the rows fill complete tiles of full or half height.
func (ks *IndirectKernels) PadRowsToTiles(rows []IndirectRow) []IndirectRow {
	for len(rows)%(ks.MaxTileRows/2) != 0 {
		rows = append(rows, rows[len(rows)-1])
	}
	return rows
}

// NumUnrolledIterations returns about how many loop iterations, each of which can prefetch,
// IndirectKernels.Run makes for the given numbers of rows and of products in each sum.
func (ks *IndirectKernels) NumUnrolledIterations(rows, products int) int {
	return (rows + ks.MaxTileRows - 1) / ks.MaxTileRows * ((products + indirectUnrollFactor - 1) / indirectUnrollFactor)
}

// Run computes an indirect GEMM for all rows, and for as many columns as the
// given number of vectors holds. rows must come from
// IndirectKernels.PadRowsToTiles. floatsPerElement is the size of an element of
// A, which IndirectTile calls q.
func (ks *IndirectKernels) Run(t *IndirectTile, floatsPerElement, vectors int, rows []IndirectRow, productOffsets []uintptr, queue *PrefetchQueue) {
	const size = unsafe.Sizeof(productOffsets[0])
	t.kOffsets = unsafe.Pointer(&productOffsets[0])
	t.kOffsetsUnrolledEnd = uintptr(t.kOffsets) + size*uintptr(len(productOffsets)&^(indirectUnrollFactor-1))
	t.kOffsetsEnd = uintptr(t.kOffsets) + size*uintptr(len(productOffsets))
	f, iterations := &ks.microKernels[bits.TrailingZeros(uint(floatsPerElement))][vectors], (len(productOffsets)+indirectUnrollFactor-1)/indirectUnrollFactor
	for tiles := int(uint32(len(rows)) / uint32(ks.MaxTileRows)); tiles > 0; {
		n := t.tilesUntilPrefetchRenewal(tiles, iterations, queue)
		t.rowOffsets, t.numTilesBelow = unsafe.Pointer(&rows[0]), uintptr(n-1)
		f[0](t)
		queue.AdvanceFinishedStreams(&t.Tile)
		rows, tiles = rows[n*ks.MaxTileRows:], tiles-n
	}
	if len(rows) > 0 {
		t.rowOffsets = unsafe.Pointer(&rows[0])
		f[1](t)
		queue.AdvanceFinishedStreams(&t.Tile)
	}
}

func genericIndirectKernels() IndirectKernels {
	const lanes, rows = 4, 2 // half-height tiles then have one row, so padding never repeats a row
	g := IndirectKernels{Lanes: lanes, MaxTileRows: rows, MaxTileVectors: 3}
	for log := range g.microKernels {
		for vectors := range g.microKernels[log] {
			for half := range 2 {
				g.microKernels[log][vectors][half] = func(t *IndirectTile) { t.computeIndirectGeneric(1<<log, rows>>half, lanes*vectors) }
			}
		}
	}
	return g
}

func (t *IndirectTile) computeIndirectGeneric(floatsPerElement, rows, columns int) {
	products := unsafe.Slice((*uintptr)(t.kOffsets), (t.kOffsetsEnd-uintptr(t.kOffsets))/unsafe.Sizeof(t.kOffsetsEnd))
	for _, row := range unsafe.Slice((*IndirectRow)(t.rowOffsets), rows*int(t.numTilesBelow+1)) {
		to := Tile{C: unsafe.Add(t.C, row.CByteOffset), Addend: t.Addend, ClampMin: t.ClampMin, ClampMax: t.ClampMax}
		if t.AddsToC != 0 {
			to.Addend = to.C
		}
		for j := range columns {
			var sum float32
			if t.ResumesFromC != 0 {
				sum = *isa.Float32At(to.C, 0, j)
			}
			for k, offset := range products {
				sum = isa.FMA(*isa.Float32At(t.A, row.AByteOffset+offset, j&(floatsPerElement-1)), *isa.Float32At(t.B, uintptr(k)*t.BKStride, j), sum)
			}
			to.ApplyEpilogue(0, j, sum)
		}
	}
	t.numTilesBelow = 0
}
