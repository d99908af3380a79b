package kernels

import (
	"math"
	"unsafe"
)

// A tile is the argument of a GEMM micro-kernel. For each row r and column j of a block of
// rows × 16 to 64 columns, the micro-kernel computes
//
//	sum     = Σ A[r][k] · B[k][j], one FMA chain from +0 over the segments and k in each
//	C[r][j] = max(low, init[r][j] + sum)      (only sum if init is nil)
//
// where max(low, v) is low if low > v, else v. The columns of B, C and init are
// contiguous. k of B is bStep bytes after k−1. A has one of these forms:
//
//   - Rows: row r begins aRow bytes after row r−1, and the k of a row are contiguous.
//   - Long rows: the same, but the micro-kernel prefetches each row's next piece, not fetch.
//   - Halves: rows without the last 8 columns, as for 24 outputs. Wide tiles lack this form.
//   - Columns: the rows of one k are contiguous, and k is aStep bytes after k−1.
//   - Channels: each column has its own A[r][k][j]. The columns are contiguous, r has steps of
//     aRow and k of aStep.
//
// In the forms of rows, halves and channels, shortcut[r][j] is added before the maximum, and a result
// above high becomes high.
//
// After each segment of k products, A's pointer, which is then behind the last k, advances by
// aSeg bytes, and B's by bSeg. Steps are in bytes. Only the micro-kernel's own loads may form
// pointers outside of a slice.
//
// While below is not 0, the micro-kernel counts it down, moves a, c, init and shortcut on by its
// rows, and computes that tile too. This saves calls, which are costly beside short sums.
//
// internal/gen depends on the layout of this struct.
type tile struct {
	a       unsafe.Pointer
	aRow    uintptr // from one row of A to the next
	aStep   uintptr // from one k of A to the next
	aSeg    uintptr
	b       unsafe.Pointer
	bStep   uintptr
	bSeg    uintptr
	c       unsafe.Pointer
	cRow    uintptr
	init    unsafe.Pointer // nil for none; may be c, to add to it, or the bias, with an initRow of 0
	initRow uintptr
	k       uintptr // products of a segment, at least 1
	segs    uintptr // at least 1
	low     float32 // 0 for ReLU, noLow for none
	high    float32 // 6 for ReLU6, 0 for none; only with a low

	shortcut    unsafe.Pointer // nil for none
	shortcutRow uintptr
	below       uintptr
	//lint:ignore U1000 Only the assembly uses it.
	cEnd  uintptr // where the micro-kernel stops prefetching C
	fetch [2]prefetch
}

// noLow is a low that changes nothing.
var noLow = float32(math.Inf(-1))

// A micro is a micro-kernel for one number of rows and of columns.
type micro func(t *tile)

// element returns the address of the i-th float32 after p plus some bytes.
func element(p unsafe.Pointer, bytes uintptr, i int) *float32 {
	return (*float32)(unsafe.Add(p, int(bytes)+4*i))
}

// micros are the micro-kernels of a form, by columns/16 and rows.
type micros [5][maxRows + 1]micro

// genericTile is the micro-kernel of every form and size. A[r][k][j] has the given steps.
func genericTile(t *tile, rows, cols int, aRow, aStep, aColumn uintptr) {
	for t.compute(rows, cols, aRow, aStep, aColumn); t.below > 0; t.below-- {
		t.down(rows)
		t.compute(rows, cols, aRow, aStep, aColumn)
	}
}

// down moves on to the tile some rows below.
func (t *tile) down(rows int) {
	down := func(p *unsafe.Pointer, row uintptr) {
		if *p != nil {
			*p = unsafe.Add(*p, rows*int(row))
		}
	}
	down(&t.a, t.aRow)
	down(&t.c, t.cRow)
	down(&t.init, t.initRow)
	down(&t.shortcut, t.shortcutRow)
}

func (t *tile) compute(rows, cols int, aRow, aStep, aColumn uintptr) {
	for r := range rows {
		for j := range cols {
			var sum float32
			a, b := uintptr(r)*aRow+uintptr(j)*aColumn, uintptr(0)
			for range t.segs {
				for range t.k {
					sum = fma(*element(t.a, a, 0), *element(t.b, b, j), sum)
					a += aStep
					b += t.bStep
				}
				a += t.aSeg
				b += t.bSeg
			}
			t.finish(r, j, sum)
		}
	}
}

// finish writes the result for row r and column j to C.
func (t *tile) finish(r, j int, sum float32) {
	if t.init != nil {
		sum = *element(t.init, uintptr(r)*t.initRow, j) + sum
	}
	if t.shortcut != nil {
		sum += *element(t.shortcut, uintptr(r)*t.shortcutRow, j)
	}
	if t.low > sum {
		sum = t.low
	}
	if t.high != 0 && t.high < sum {
		sum = t.high
	}
	*element(t.c, uintptr(r)*t.cRow, j) = sum
}

// run computes at most n tiles with f, one below the other, and returns how many. It stops where a
// prefetch must be renewed, and does that. ahead may be nil.
func (t *tile) run(with *isa, f micro, n int, ahead *fetchQueue) int {
	n = t.untilRenewal(n, int(t.segs)*with.rounds(int(t.k)), ahead)
	t.below = uintptr(n - 1)
	f(t)
	ahead.renew(t)
	return n
}

// untilRenewal returns after how many of n tiles, each with the given number of prefetch
// iterations, a prefetch must be renewed.
func (t *tile) untilRenewal(n, rounds int, ahead *fetchQueue) int {
	for i := range t.fetch {
		if p := &t.fetch[i]; p.at < p.end && (p.strips > 0 || ahead != nil && ahead.then[i].end != 0) {
			n = min(n, int((p.end-p.at-1)/(p.step*uintptr(rounds)))+1)
		}
	}
	return n
}
