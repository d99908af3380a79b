package lanes

import (
	"math/bits"
	"unsafe"

	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/isa"
)

// lane is how many examples are computed side by side, one in each lane.
const lane = 16

// laneBytes is the size of one value of all lanes.
const laneBytes = 4 * lane

// laneOutputs and laneTaps are how many outputs, and how many taps of a gradient, one call of
// a micro-kernel computes at most, over all instruction sets.
const (
	laneOutputs = 6
	laneTaps    = 5
)

// lanesVectors are the inner loops on examples in the lanes. One call computes
// laneWidth of the 16 lanes.
type lanesVectors struct {
	laneWidth                     int
	laneMost                      int               // outputs of the largest laneTile
	laneSumMost                   [laneTaps + 1]int // outputs of the largest laneSum, by taps
	laneTile                      [laneOutputs + 1]func(t *laneTile)
	laneTileMax                   [laneOutputs + 1]func(t *laneTile)
	laneSum                       [laneTaps + 1][laneOutputs + 1]func(s *laneSum)
	lanePool                      func(w *laneWindows) // max pooling, with arg
	laneRoute                     func(w *laneWindows)
	laneAverage                   [elementwise.Activations]func(w *laneWindows) // not used for ReLU, which convolutions include
	laneScatter                   [elementwise.Activations]func(w *laneWindows)
	laneEvaluate, laneInterpolate [lanePointForms]func(p *lanePoints)
	laneLoad                      func(b *laneBlocks)
	laneSave                      func(b *laneBlocks)
	laneFold                      [5]func(f *laneFold) // by log₂ of the number of lanes: 4, 8, 16
}

// A laneTile is the argument of a micro-kernel of correlation. For each of its tiles, the
// micro-kernel sums some outputs o at the four pixels q of a square of 2×2,
//
//	sum[o][q] = Σ x[plane][row][tap, from pixel q on] · w[plane][row][tap][o]
//
// in one FMA chain from +0 over (plane, row, tap). laneTile then computes
//
//	y[o][q] = max(low, ((y[o][q] if add) + sum[o][q]) + bias[o])
//
// and laneTileMax computes, from the first maximum m of the four and its place q,
//
//	y[o] = max(low, m + bias[o]), arg[o] = q
//
// Strides are in bytes. x and w advance by one tap, and by their skips after a row's last tap
// and a plane's last row. internal/gen depends on the layout.
type laneTile struct {
	x                     unsafe.Pointer
	xCol, xRow            uintptr // from a pixel of the tile to the one right of it, below it
	xNext                 uintptr // from one tile to the next
	xRowSkip, xPlaneSkip  uintptr
	w                     unsafe.Pointer
	wRowSkip, wPlaneSkip  uintptr
	taps, rows, planes    uintptr // at least 1 each
	tiles                 uintptr // at least 1
	y                     unsafe.Pointer
	yCol, yRow, yNext, yO uintptr
	arg                   unsafe.Pointer // floats, one after another from tile to tile
	argO                  uintptr
	bias                  unsafe.Pointer // noBias for none
	add                   uintptr
	low                   float32
	one, two, three       float32
}

// A laneSum is the argument of a micro-kernel of gradients. For some outputs o and adjacent
// taps k, the micro-kernel computes
//
//	out[o][k] = (out[o][k] if add) + Σ g[o][row][col] · x[row][col, from tap k on]
//
// in one FMA chain from +0 over (row, col). Strides are in bytes. x advances by xStep and g by
// one pixel, and both by their skips after a row. internal/gen depends on the layout.
type laneSum struct {
	x               unsafe.Pointer
	xStep, xRowSkip uintptr
	g               unsafe.Pointer
	gO, gRowSkip    uintptr
	rows, cols      uintptr // at least 1 each
	out             unsafe.Pointer
	outO            uintptr
	add             uintptr
}

// laneWindows is a plane of windows of 2×2 pixels. Window (row, col) is the value of small at
// (row, col) and the pixels a, b, c and d of big at rows 2·row and 2·row+1 and columns 2·col
// and 2·col+1.
//
// lanePool computes small = max(low, m + bias), where m is the first maximum, and arg, its
// place. laneRoute writes small to the place that arg gives, and +0 to the others. laneAverage
// activates the pixels and computes small = ((a+b)+(c+d))/4. laneScatter writes small/4 · act′
// to each pixel, whose activated value is at the same place in y.
//
// Strides are in bytes. internal/gen depends on the layout.
type laneWindows struct {
	small           unsafe.Pointer
	smallRow        uintptr
	arg             unsafe.Pointer // dense
	big             unsafe.Pointer
	bigRow          uintptr
	rows, cols      uintptr // at least 1 each
	y               unsafe.Pointer
	yRow            uintptr
	quarter         float32
	bias, low       float32
	one, two, three float32
}

// laneBlocks are rows of blocks of 4 pixels of 4 examples. In lanes the values are pixel by
// pixel, in examples they are example by example. laneLoad copies the examples to the lanes,
// laneSave the lanes to the examples. Strides are in bytes. internal/gen depends on the
// layout.
type laneBlocks struct {
	examples    [4]unsafe.Pointer
	exampleSkip uintptr // after a row
	lanes       unsafe.Pointer
	lanesSkip   uintptr
	rows, cols  uintptr // cols: blocks of a row; at least 1 each
}

// A laneFold sums some adjacent lanes as a binary tree, for n vectors of 16 lanes. n is a
// multiple of 4. internal/gen depends on the layout.
type laneFold struct {
	x, y unsafe.Pointer
	n    uintptr
}

// moved returns p advanced by some bytes, or nil for nil.
func moved(p unsafe.Pointer, bytes int) unsafe.Pointer {
	if p == nil {
		return nil
	}
	return unsafe.Add(p, bytes)
}

// each calls f for the lanes, laneWidth at a time.
func (t *laneTile) each(f func(t *laneTile)) {
	f(t)
	for done := loops.Active().laneWidth; done < lane; done += loops.Active().laneWidth {
		by := 4 * loops.Active().laneWidth
		t.x, t.y, t.arg = moved(t.x, by), moved(t.y, by), moved(t.arg, by)
		f(t)
	}
}

func (s *laneSum) each(f func(s *laneSum)) {
	f(s)
	for done := loops.Active().laneWidth; done < lane; done += loops.Active().laneWidth {
		by := 4 * loops.Active().laneWidth
		s.x, s.g, s.out = moved(s.x, by), moved(s.g, by), moved(s.out, by)
		f(s)
	}
}

// laneValues are the values of one element in all lanes.
type laneValues = [lane]float32

func lanesAt(p unsafe.Pointer, bytes uintptr) *laneValues {
	return (*laneValues)(unsafe.Add(p, int(bytes)))
}

var loops = isa.Table[lanesVectors]{isa.Generic: newGenericLanes()}

func newGenericLanes() lanesVectors {
	v := lanesVectors{
		laneWidth: lane, laneMost: laneOutputs,
		lanePool: genericLanePool, laneRoute: genericLaneRoute,
		laneLoad: func(b *laneBlocks) { b.each(func(lanes, example *float32) { *lanes = *example }) },
		laneSave: func(b *laneBlocks) { b.each(func(lanes, example *float32) { *example = *lanes }) },
	}
	for i, f := range elementwise.GenericActivations {
		v.laneAverage[i] = func(w *laneWindows) { w.average(f.Forward) }
		v.laneScatter[i] = func(w *laneWindows) { w.scatter(f.Backward) }
	}
	for o := 1; o <= laneOutputs; o++ {
		v.laneTile[o] = func(t *laneTile) { t.generic(o, false) }
		v.laneTileMax[o] = func(t *laneTile) { t.generic(o, true) }
		for k := 1; k <= laneTaps; k++ {
			v.laneSumMost[k] = laneOutputs
			v.laneSum[k][o] = func(s *laneSum) { s.generic(o, k) }
		}
	}
	for form, n := range [lanePointForms]int{pointTaps, points} {
		v.laneEvaluate[form] = func(p *lanePoints) { p.genericEvaluate(n) }
		v.laneInterpolate[form] = func(p *lanePoints) { p.genericInterpolate(n) }
	}
	for n := 4; n <= lane; n *= 2 {
		v.laneFold[bits.Len(uint(n))-1] = func(f *laneFold) { f.generic(n) }
	}
	return v
}

func (t *laneTile) generic(outputs int, pooled bool) {
	for i := range t.tiles {
		for o := range outputs {
			bias := *isa.At(t.bias, 0, o)
			var sums [4]laneValues
			var y [4]*laneValues
			for q := range sums {
				right, down := uintptr(q&1), uintptr(q>>1)
				t.sum(&sums[q], i*t.xNext+right*t.xCol+down*t.xRow, outputs, o)
				y[q] = lanesAt(t.y, i*t.yNext+uintptr(o)*t.yO+right*t.yCol+down*t.yRow)
				if t.add != 0 {
					sums[q] = plusLanes(y[q], &sums[q])
				}
			}
			if pooled {
				largest(&sums, y[0], lanesAt(t.arg, i*laneBytes+uintptr(o)*t.argO))
				finishLanes(y[0], y[0], bias, t.low)
				continue
			}
			for q := range sums {
				finishLanes(&sums[q], y[q], bias, t.low)
			}
		}
	}
}

func plusLanes(a, b *laneValues) (sum laneValues) {
	for l := range sum {
		sum[l] = a[l] + b[l]
	}
	return sum
}

// finishLanes computes y = max(low, v + bias).
func finishLanes(v, y *laneValues, bias, low float32) {
	for l, f := range v {
		f += bias
		if low > f {
			f = low
		}
		y[l] = f
	}
}

// sum adds to s the products of one output and one pixel, which is x bytes after t.x.
func (t *laneTile) sum(s *laneValues, x uintptr, outputs, o int) {
	var w uintptr
	for range t.planes {
		for range t.rows {
			for range t.taps {
				f := *isa.At(t.w, w, o)
				for l, v := range lanesAt(t.x, x) {
					s[l] = isa.FMA(v, f, s[l])
				}
				x += laneBytes
				w += uintptr(4 * outputs)
			}
			x += t.xRowSkip
			w += t.wRowSkip
		}
		x += t.xPlaneSkip
		w += t.wPlaneSkip
	}
}

// largest computes the first maximum of four, lane by lane, and its place. A NaN counts as
// greater than anything.
func largest(v *[4]laneValues, m, arg *laneValues) {
	for l := range m {
		best := 0
		for q := 1; q < 4; q++ {
			if b := v[best][l]; !(b >= v[q][l]) && b == b {
				best = q
			}
		}
		m[l], arg[l] = v[best][l], float32(best)
	}
}

func (s *laneSum) generic(outputs, taps int) {
	for o := range outputs {
		for k := range taps {
			var sum laneValues
			x, g := uintptr(k*laneBytes), uintptr(o)*s.gO
			for range s.rows {
				for range s.cols {
					v := lanesAt(s.x, x)
					for l, f := range lanesAt(s.g, g) {
						sum[l] = isa.FMA(f, v[l], sum[l])
					}
					x += s.xStep
					g += laneBytes
				}
				x += s.xRowSkip
				g += s.gRowSkip
			}
			out := lanesAt(s.out, uintptr(o)*s.outO+uintptr(k*laneBytes))
			if s.add != 0 {
				sum = plusLanes(out, &sum)
			}
			*out = sum
		}
	}
}

// each calls f with each window: its value, its place in arg if there is one, and
// its four pixels.
func (w *laneWindows) each(f func(small, arg *laneValues, q [4]*laneValues)) {
	for row := range w.rows {
		for col := range w.cols {
			var arg *laneValues
			if w.arg != nil {
				arg = lanesAt(w.arg, (row*w.cols+col)*laneBytes)
			}
			up, left := 2*row*w.bigRow, 2*col*laneBytes
			down, right := up+w.bigRow, left+laneBytes
			f(lanesAt(w.small, row*w.smallRow+col*laneBytes), arg, [4]*laneValues{
				lanesAt(w.big, up+left), lanesAt(w.big, up+right),
				lanesAt(w.big, down+left), lanesAt(w.big, down+right),
			})
		}
	}
}

func genericLanePool(w *laneWindows) {
	w.each(func(small, arg *laneValues, q [4]*laneValues) {
		largest(&[4]laneValues{*q[0], *q[1], *q[2], *q[3]}, small, arg)
		finishLanes(small, small, w.bias, w.low)
	})
}

func genericLaneRoute(w *laneWindows) {
	w.each(func(small, arg *laneValues, q [4]*laneValues) {
		for i, p := range q {
			for l, v := range small {
				p[l] = 0
				if arg[l] == float32(i) {
					p[l] = v
				}
			}
		}
	})
}

func (w *laneWindows) average(activate func(x, _ float32) float32) {
	w.each(func(small, _ *laneValues, q [4]*laneValues) {
		for l := range small {
			for _, p := range q {
				p[l] = activate(p[l], 0)
			}
			small[l] = float32((q[0][l]+q[1][l])+(q[2][l]+q[3][l])) * 0.25
		}
	})
}

func (w *laneWindows) scatter(derive func(y, g float32) float32) {
	y := *w
	y.big, y.bigRow = w.y, w.yRow
	var activated [][4]*laneValues
	y.each(func(_, _ *laneValues, q [4]*laneValues) { activated = append(activated, q) })
	w.each(func(small, _ *laneValues, q [4]*laneValues) {
		for i, p := range q {
			for l, v := range small {
				p[l] = derive(activated[0][i][l], float32(v*0.25))
			}
		}
		activated = activated[1:]
	})
}

// each calls f with each element in the lanes and at its example.
func (b *laneBlocks) each(f func(lanes, example *float32)) {
	var at, lanes uintptr
	for range b.rows {
		for range 4 * b.cols {
			for e, p := range b.examples {
				f(isa.At(b.lanes, lanes, e), isa.At(p, at, 0))
			}
			at += 4
			lanes += laneBytes
		}
		at += b.exampleSkip
		lanes += b.lanesSkip
	}
}

func (f *laneFold) generic(lanes int) {
	for i := range f.n {
		v := *lanesAt(f.x, i*laneBytes)
		*isa.At(f.y, 4*i, 0) = sumLanes(&v, 0, lanes)
	}
}
