package pooling

import (
	"encoding/binary"
	"unsafe"

	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
)

// windows is the argument of a pooling inner loop. The loop computes n channels of each of
// some pixels of y, from a window of rows × cols pixels of x for each. Steps are in bytes. Col
// is from one column to the next. Seg is added after the last column to reach the next row.
// Step is from one pixel's window to the next. internal/gen depends on the layout.
type windows struct {
	x                       unsafe.Pointer
	xCol, xSeg, xStep       uintptr
	below                   uintptr // from a window to the one below it
	y                       unsafe.Pointer
	yStep                   uintptr
	arg                     unsafe.Pointer // a position for each float of the pooling's output
	argCol, argSeg, argStep uintptr
	rows, cols              int
	pixels, n               int
	k, kCol, kSeg           int32   // the window's first position, and how it changes
	none                    int32   // forward: or-ed to arg unless y > 0
	add                     uintptr // backward: 1 to add to the result, 0 to overwrite it
	count                   float32
}

// Op names a pooling inner loop.
type Op int

// The loops that spread are the backward pass of windows that do not overlap. They read y, and write the
// windows in x. The other backward loops take the outputs that cover a pixel as its window.
const (
	Max Op = iota
	MaxArg
	MaxBackward
	MaxSpread
	Avg
	AvgBackward // only sums: x is already divided by the counts
	AvgSpread
	poolingOps = iota
)

// A variant is a version of a loop.
type variant int

const (
	plain    variant = iota
	streamed         // non-temporal stores: the result is whole aligned vectors, and nothing is added
	wide             // a position has wideArg bytes instead of one
	square           // whole windows of 2×2, to which nothing is added
	variants = iota
)

// poolingVectors are the inner loops of pooling.
type poolingVectors [poolingOps][variants]func(w *windows)

var loops = isa.Table[poolingVectors]{isa.Generic: genericLoops()}

func genericLoops() (all poolingVectors) {
	for v := range variant(variants) {
		all[Max][v] = func(w *windows) { w.maxima(v) }
		all[MaxArg][v] = all[Max][v]
		all[MaxBackward][v] = func(w *windows) { w.sums((*windows).chosen) }
		all[MaxSpread][v] = func(w *windows) { w.spread(v) }
		all[Avg][v] = func(w *windows) { w.sums((*windows).mean) }
		all[AvgBackward][v] = func(w *windows) { w.sums((*windows).total) }
		all[AvgSpread][v] = all[MaxSpread][v]
	}
	return all
}

// variant returns square in place of v, if a loop that visits whole windows can take it.
func (w *windows) variant(op Op, v variant) variant {
	if v == plain && op != Avg && w.rows == 2 && w.cols == 2 && w.kSeg == 0 && w.add == 0 {
		return square
	}
	return v
}

// apply computes w with the active loop.
func (w *windows) apply(op Op, v variant) { loops.Active()[op][v](w) }

func (w *windows) maxima(of variant) {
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
				w.setPosition(of, i, c, where)
			}
			*isa.At(w.y, uintptr(i)*w.yStep, c) = best
		}
	}
}

func (w *windows) argOf(offset int) *uint8 { return (*uint8)(unsafe.Add(w.arg, offset)) }

// position returns the arg of channel c of pixel i of y.
func (w *windows) position(of variant, i, c int) int32 {
	if of == wide {
		return int32(binary.LittleEndian.Uint32(w.wideArgOf(i, c)))
	}
	return int32(*w.argOf(i*int(w.argStep) + c))
}

func (w *windows) setPosition(of variant, i, c int, k int32) {
	if of == wide {
		binary.LittleEndian.PutUint32(w.wideArgOf(i, c), uint32(k))
	} else {
		*w.argOf(i*int(w.argStep) + c) = uint8(k)
	}
}

func (w *windows) wideArgOf(i, c int) []uint8 {
	return unsafe.Slice(w.argOf(i*int(w.argStep)+wideArg*c), wideArg)
}

// spread gives each gradient to the position in arg, or without arg a share of it to all positions.
func (w *windows) spread(of variant) {
	for i := range w.pixels {
		at, k := uintptr(i)*w.xStep, w.k
		for range w.rows {
			for range w.cols {
				for c := range w.n {
					var sum float32
					if g := *isa.At(w.y, uintptr(i)*w.yStep, c); w.arg == nil {
						sum += g / w.count
					} else if w.position(of, i, c) == k {
						sum += g
					}
					w.write(isa.At(w.x, at, c), sum)
				}
				at, k = at+w.xCol, k+w.kCol
			}
			at, k = at+w.xSeg, k+w.kSeg
		}
	}
}

func (w *windows) write(result *float32, v float32) {
	if w.add != 0 {
		v += *result
	}
	*result = v
}

// sums computes each pixel and channel with f.
func (w *windows) sums(f func(w *windows, pixel, c int) float32) {
	for i := range w.pixels {
		for c := range w.n {
			w.write(isa.At(w.y, uintptr(i)*w.yStep, c), f(w, i, c))
		}
	}
}

func (w *windows) mean(i, c int) float32 { return w.total(i, c) / w.count }

func (w *windows) total(i, c int) float32 {
	var sum sum
	at := uintptr(i) * w.xStep
	for range w.rows {
		for range w.cols {
			sum.add(*isa.At(w.x, at, c))
			at += w.xCol
		}
		at += w.xSeg
	}
	return sum.total()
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
