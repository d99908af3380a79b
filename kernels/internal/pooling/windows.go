package pooling

import (
	"unsafe"

	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// windows is the argument of a pooling inner loop. The loop computes n channels of each of
// some pixels of y, from a window of rows × cols pixels of x for each. Steps are in bytes. Col
// is from one column to the next. Seg is added after the last column to reach the next row.
// Step is from one pixel's window to the next. internal/gen depends on the layout.
type windows struct {
	x                       unsafe.Pointer
	xCol, xSeg, xStep       uintptr
	y                       unsafe.Pointer
	yStep                   uintptr
	arg                     unsafe.Pointer // a byte for each float: of y forward, of x backward
	argCol, argSeg, argStep uintptr
	rows, cols              int
	pixels, n               int   // n is a multiple of tensor.VectorGroup for generated ones
	k, kCol, kSeg           int32 // the window's first position, and how it changes
	none                    int32 // forward: or-ed to arg unless y > 0
	add                     int   // backward: 1 to add to y, 0 to overwrite it
	count                   float32

	// If the windows around a pixel have different counts, s is not nil and (oh, ow) is the
	// first of them. Only the generic loop supports this.
	s      *Shape
	oh, ow int
}

// Op names a pooling inner loop.
type Op int

const (
	Max Op = iota
	MaxArg
	MaxBackward
	MaxBackwardStream // non-temporal stores: y is aligned, nothing is added
	Avg
	AvgBackward
	AvgBackwardStream
	poolingOps = iota
)

// poolingVectors are the inner loops of pooling.
type poolingVectors [poolingOps]func(w *windows)

var loops = isa.Table[poolingVectors]{isa.Generic: {
	Max:               genericMaxPool,
	MaxArg:            genericMaxPool,
	MaxBackward:       func(w *windows) { w.sums((*windows).chosen) },
	MaxBackwardStream: func(w *windows) { w.sums((*windows).chosen) },
	Avg:               func(w *windows) { w.sums((*windows).mean) },
	AvgBackward:       func(w *windows) { w.sums((*windows).shares) },
	AvgBackwardStream: func(w *windows) { w.sums((*windows).shares) },
}}

// apply computes w. The active loop computes whole vectors of channels. For the rest it
// computes a last vector that overlaps the one before, or the generic loop does the rest.
func (w *windows) apply(op Op) {
	n := w.n
	whole := n &^ (tensor.VectorGroup - 1)
	if w.s != nil || w.rows*w.cols > split.Piece {
		whole = 0
	}
	if whole > 0 {
		w.n = whole
		loops.Active()[op](w)
	}
	switch rest := n - whole; {
	case rest == 0:
	case whole > 0 && w.add == 0:
		w.n = tensor.VectorGroup
		w.skip(n - tensor.VectorGroup)
		loops.Active()[op](w)
	default:
		w.n = rest
		w.skip(whole)
		loops[isa.Generic][op](w)
	}
}

// skip advances w by some channels.
func (w *windows) skip(channels int) {
	w.y = unsafe.Add(w.y, 4*channels)
	if w.x != nil { // nil if there is no window
		w.x = unsafe.Add(w.x, 4*channels)
	}
	if w.arg != nil {
		w.arg = unsafe.Add(w.arg, channels)
	}
}

func genericMaxPool(w *windows) {
	for i := range w.pixels {
		for c := range w.n {
			at, k := uintptr(i)*w.xStep, w.k
			best, where := *isa.At(w.x, at, c), k
			for range w.rows {
				for range w.cols {
					if v := *isa.At(w.x, at, c); v > best || v != v {
						best, where = v, k
					}
					at, k = at+w.xCol, k+w.kCol
				}
				at, k = at+w.xSeg, k+w.kSeg
			}
			if w.arg != nil {
				if !(best > 0) {
					where |= w.none
				}
				*w.argOf(i*int(w.argStep) + c) = uint8(where)
			}
			*isa.At(w.y, uintptr(i)*w.yStep, c) = best
		}
	}
}

func (w *windows) argOf(offset int) *uint8 { return (*uint8)(unsafe.Add(w.arg, offset)) }

// sums computes each pixel and channel with f.
func (w *windows) sums(f func(w *windows, pixel, c int) float32) {
	for i := range w.pixels {
		for c := range w.n {
			y := isa.At(w.y, uintptr(i)*w.yStep, c)
			if v := f(w, i, c); w.add != 0 {
				*y += v
			} else {
				*y = v
			}
		}
	}
}

func (w *windows) mean(i, c int) float32 {
	var sum sum
	at := uintptr(i) * w.xStep
	for range w.rows {
		for range w.cols {
			sum.add(*isa.At(w.x, at, c))
			at += w.xCol
		}
		at += w.xSeg
	}
	return sum.total() / w.count
}

func (w *windows) chosen(i, c int) float32 {
	var sum sum
	at, arg, k := uintptr(i)*w.xStep, i*int(w.argStep)+c, w.k
	for range w.rows {
		for range w.cols {
			if int32(*w.argOf(arg)) == k {
				sum.add(*isa.At(w.x, at, c))
			}
			at, arg, k = at+w.xCol, arg+int(w.argCol), k+w.kCol
		}
		at, arg, k = at+w.xSeg, arg+int(w.argSeg), k+w.kSeg
	}
	return sum.total()
}

func (w *windows) shares(i, c int) float32 {
	var sum sum
	at, count := uintptr(i)*w.xStep, w.count
	for row := range w.rows {
		for col := range w.cols {
			if s := w.s; s != nil {
				h0, h1 := Window(w.oh+row, s.StrideH, s.PadH, s.KH, s.H)
				w0, w1 := Window(w.ow+i+col, s.StrideW, s.PadW, s.KW, s.W)
				count = s.count(h0, h1, w0, w1)
			}
			sum.add(*isa.At(w.x, at, c) / count)
			at += w.xCol
		}
		at += w.xSeg
	}
	return sum.total()
}

// A sum adds its terms in pieces of 256.
type sum struct {
	whole, part float32
	terms       int // terms in the current piece
	pieces      int // finished pieces
}

func (s *sum) add(v float32) {
	if s.terms == split.Piece {
		s.cut()
	}
	s.part += v
	s.terms++
}

func (s *sum) cut() {
	s.whole = s.total()
	s.part, s.terms = 0, 0
	s.pieces++
}

func (s *sum) total() float32 {
	if s.pieces == 0 {
		return s.part
	}
	return s.whole + s.part
}
