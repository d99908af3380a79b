package winograd

import (
	"cmp"
	"unsafe"

	"convoy/kernels/internal/isa"
)

// A transform is the argument of a Winograd transform. For each of groups·16
// channels, it transforms a square of values in two passes, first each column,
// then each row, by one of the sequences below:
//
//	v[i][j]   = src at i·srcRow + j·srcColumn
//	column j: w[·][j] = sequence(v[·][j])
//	row i:    u[i][·] = sequence(w[i][·])
//	dst at i·dstRow + j·dstColumn = max(low, init at i·initRow + j·initColumn + u[i][j])
//
// Only Outputs2 and Outputs4 use init and low, and init may be nil for none. Before the maximum
// they also add shortcut at i·shortcutRow + j·shortcutColumn, unless that is nil.
// Strides are in bytes, channels are contiguous.
//
// Bit i of outside says that row i is outside of the image, and bit 8+j that column j is.
// There, Outputs2 and Outputs4 touch no dst, init or shortcut, and Inputs6, Kernel2 and Kernel4
// take zeros for src. Other forms have nothing outside.
//
// internal/gen depends on the layout of this struct.
type transform struct {
	src                         unsafe.Pointer
	srcRow, srcColumn           uintptr
	dst                         unsafe.Pointer
	dstRow, dstColumn           uintptr
	init                        unsafe.Pointer
	initRow, initColumn         uintptr
	shortcut                    unsafe.Pointer
	shortcutRow, shortcutColumn uintptr
	temp                        unsafe.Pointer // transformTemp floats
	constants                   *winogradConstants
	groups                      uintptr // at least 1
	rest                        uintptr // for Outputs2 and Outputs4: 0, or fewer than 16 channels that replace the groups
	outside                     uintptr
	origin                      uintptr // added to src, which stays a valid pointer; 0 if nothing is outside
	low                         float32
	_                           float32
}

func (t *transform) inside(i, j int) bool { return t.outside&(1<<i|1<<(8+j)) == 0 }

// outside returns a bit for each of size rows or columns from first on that is not one of an
// image's n.
func outside(size, first, n int) uintptr {
	if first >= 0 && first+size <= n {
		return 0
	}
	before, end := min(max(-first, 0), size)&7, min(max(n-first, 0), size)&7
	return (1<<before - 1) | (1<<(size&7) - 1<<end)
}

// transformTemp is how many floats a transform needs for the results of its
// first pass, if they do not stay in registers.
const transformTemp = 36 * 16

// The sequences. Each turns inputs or taps into values at six points, or these
// values into outputs. The points are 0, a, −a, b, −b and ∞.
const (
	Inputs6  = iota // B: six inputs to six points
	Outputs2        // A: six points to 2 … 5 outputs
	Outputs3
	Outputs4
	Outputs5
	Kernel2 // G: 2 … 5 taps to six points
	Kernel3
	Kernel4
	Kernel5
	transformForms
)

// winogradConstants are the factors of the sequences, for a = 5/8 and b = 3/2.
// All but the inverses are exact. Lavin and Gray's points 0, ±1, ±2 ("Fast
// Algorithms for Convolutional Neural Networks", 2016) have twice the rounding
// error. Barabasz et al. look for better points ("Error Analysis and Improving
// the Accuracy of Winograd Convolution", 2020).
type winogradConstants struct {
	// Entries of the input transform B.
	ab2, sum, minusA2, minusB2 float32 // a²b², −(a²+b²), −a², −b²
	// Entries of the output transform A.
	a, b, a2, b2, a3, b3, a4, b4 float32
	// Entries of the filter transform G.
	g0     float32    // 1 / a²b²
	ga, gb [5]float32 // aⁱ / 2a²(a²−b²), bⁱ / 2b²(b²−a²)
}

const pointA, pointB = 0.625, 1.5

var factors = winogradConstants{
	ab2: pointA * pointA * pointB * pointB, sum: -(pointA*pointA + pointB*pointB),
	minusA2: -pointA * pointA, minusB2: -pointB * pointB,
	a: pointA, a2: pointA * pointA, a3: pointA * pointA * pointA, a4: pointA * pointA * pointA * pointA,
	b: pointB, b2: pointB * pointB, b3: pointB * pointB * pointB, b4: pointB * pointB * pointB * pointB,
	g0: 1 / (pointA * pointA * pointB * pointB),
	ga: [5]float32{scaleA, scaleA * pointA, scaleA * pointA * pointA, scaleA * pointA * pointA * pointA, scaleA * pointA * pointA * pointA * pointA},
	gb: [5]float32{scaleB, scaleB * pointB, scaleB * pointB * pointB, scaleB * pointB * pointB * pointB, scaleB * pointB * pointB * pointB * pointB},
}

const (
	scaleA = 1 / (2 * pointA * pointA * (pointA*pointA - pointB*pointB))
	scaleB = 1 / (2 * pointB * pointB * (pointB*pointB - pointA*pointA))
)

// A sequence is a one-dimensional transform from in to out values. The two
// arguments of apply must differ.
type sequence struct{ In, Out int }

var Sequences = [transformForms]sequence{
	Inputs6:  {6, 6},
	Outputs2: {6, 2},
	Outputs3: {6, 3},
	Outputs4: {6, 4},
	Outputs5: {6, 5},
	Kernel2:  {2, 6},
	Kernel3:  {3, 6},
	Kernel4:  {4, 6},
	Kernel5:  {5, 6},
}

func (s *sequence) Apply(in, out *[6]float32) {
	switch {
	case s.In == s.Out:
		inputSequence(in, out)
	case s.In > s.Out:
		outputSequence(in, out, s.Out)
	default:
		kernelSequence(in, out, s.In)
	}
}

// inputSequence is B. The values at a point and at its negative share two
// terms: e has the even powers, o the odd ones.
func inputSequence(d, out *[6]float32) {
	c := &factors
	out[0] = isa.FMA(d[0], c.ab2, isa.FMA(d[2], c.sum, d[4]))
	out[5] = isa.FMA(d[1], c.ab2, isa.FMA(d[3], c.sum, d[5]))
	e, o := isa.FMA(d[2], c.minusB2, d[4]), float32(isa.FMA(d[1], c.minusB2, d[3])*c.a)
	out[1], out[2] = e+o, e-o
	e, o = isa.FMA(d[2], c.minusA2, d[4]), float32(isa.FMA(d[1], c.minusA2, d[3])*c.b)
	out[3], out[4] = e+o, e-o
}

// outputSequence is A for n outputs, 2 to 5.
func outputSequence(d, out *[6]float32, n int) {
	c := &factors
	ea, oa, eb, ob := d[1]+d[2], d[1]-d[2], d[3]+d[4], d[3]-d[4]
	out[0] = (d[0] + ea) + eb
	out[1] = isa.FMA(ob, c.b, float32(oa*c.a))
	out[2] = isa.FMA(eb, c.b2, float32(ea*c.a2))
	out[3] = isa.FMA(ob, c.b3, float32(oa*c.a3))
	out[4] = isa.FMA(eb, c.b4, float32(ea*c.a4))
	out[n-1] += d[5]
}

// kernelSequence is G for n taps, 2 to 5.
func kernelSequence(d, out *[6]float32, n int) {
	out[0] = d[0] * factors.g0
	for p, g := range [2]*[5]float32{&factors.ga, &factors.gb} {
		e, o := float32(d[0]*g[0]), float32(d[1]*g[1])
		for i := 2; i < n; i++ {
			if i%2 == 0 {
				e = isa.FMA(d[i], g[i], e)
			} else {
				o = isa.FMA(d[i], g[i], o)
			}
		}
		out[2*p+1], out[2*p+2] = e+o, e-o
	}
	out[5] = d[n-1]
}

var loops = isa.Table[winogradVectors]{isa.Generic: {transforms: genericTransforms()}}

func genericTransforms() (f [transformForms]func(t *transform)) {
	for form := range f {
		f[form] = func(t *transform) {
			for lane := range int(cmp.Or(t.rest, 16*t.groups)) {
				genericTransform(t, form, lane)
			}
		}
	}
	return f
}

func genericTransform(t *transform, form, lane int) {
	s, output := &Sequences[form], form == Outputs2 || form == Outputs4
	var v, w [6][6]float32 // w by columns
	var out [6]float32
	for j := range s.In {
		for i := range s.In {
			if output || t.inside(i, j) {
				v[j][i] = *isa.At(t.src, t.origin+uintptr(i)*t.srcRow+uintptr(j)*t.srcColumn, lane)
			}
		}
		s.Apply(&v[j], &w[j])
	}
	for i := range s.Out {
		var row [6]float32
		for j := range s.In {
			row[j] = w[j][i]
		}
		s.Apply(&row, &out)
		for j, u := range out[:s.Out] {
			if output {
				if !t.inside(i, j) {
					continue
				}
				if t.init != nil {
					u = *isa.At(t.init, uintptr(i)*t.initRow+uintptr(j)*t.initColumn, lane) + u
				}
				if t.shortcut != nil {
					u += *isa.At(t.shortcut, uintptr(i)*t.shortcutRow+uintptr(j)*t.shortcutColumn, lane)
				}
				if t.low > u {
					u = t.low
				}
			}
			*isa.At(t.dst, uintptr(i)*t.dstRow+uintptr(j)*t.dstColumn, lane) = u
		}
	}
}
