package kernels

import "unsafe"

// Toom and Cook's algorithm multiplies polynomials through their values at points. Here one
// polynomial is a row of a kernel, with pointTaps taps, and the other is pointOutputs pixels
// of a row of the convolution's output. Nine products replace the 25 of the definition.
// Winograd calls this F(5,5). F(2×2,5×5) saves as many products, but has to turn five times as
// many values into pixels.
const (
	pointTaps    = 5
	pointOutputs = 5
	points       = pointTaps + pointOutputs - 1
	pointPairs   = 4 // of points, without 0
)

// pointPlaces are the positive points. The others are 0 and their negatives. Among the
// multiples of 1/8 up to 9/4 these have about the least rounding error, some five times that
// of the definition's sums. All their powers here are exact.
var pointPlaces = [pointPairs]float64{0.375, 0.875, 1.5, 2.25}

// A pointTable has the factors that turn coefficients into values at the points, or values
// into coefficients. It has a row for each pair of points; row 0 is for point 0. pointHas
// tells which factors are used: the others are always 0.
type pointTable [pointPairs + 1][points]float32

// inputPoints is for input pixels, which turn into values by the transposed interpolation.
// outputPoints is for outputs and their gradients, whose values are those of polynomials.
// kernelPoints is for kernels, likewise, divided by the interpolation's denominators.
// kernelScales are the reciprocals of these denominators.
var inputPoints, outputPoints, kernelPoints, kernelScales = newPointTables()

func newPointTables() (inputs, outputs, kernels pointTable, scales [pointPairs + 1]float64) {
	for pair := range pointPairs + 1 {
		p, denominator := 0.0, 1.0
		factors := []float64{1} // Π (x² − q²) over the other pairs, by powers of x²
		if pair > 0 {
			p = pointPlaces[pair-1]
			denominator = float64(2 * p * p)
		}
		for i, q := range pointPlaces {
			if i == pair-1 {
				continue
			}
			denominator *= float64(p*p) - float64(q*q)
			factors = append(factors, 0)
			for k := len(factors) - 1; k >= 0; k-- {
				factors[k] = -float64(factors[k] * float64(q*q))
				if k > 0 {
					factors[k] += factors[k-1]
				}
			}
		}
		for k, f := range factors {
			if pair == 0 {
				inputs[pair][2*k] = float32(f)
				continue
			}
			inputs[pair][2*k+1], inputs[pair][2*k+2] = float32(f*p), float32(f)
		}
		scales[pair] = 1 / denominator
		power := 1.0
		for i := range pointTaps {
			outputs[pair][i], kernels[pair][i] = float32(power), float32(power/denominator)
			power *= p
		}
	}
	return inputs, outputs, kernels, scales
}

// There are transforms of 5 coefficients (taps or outputs) and of 9 (input pixels).
const (
	lanePoints5 = iota
	lanePoints9
	lanePointForms
)

// A lanePoints is n transforms between coefficients and their values at points, for all lanes.
// For each pair of points, e sums the even powers and o the odd ones. With t[q] as the table's
// row for pair q, laneEvaluate computes
//
//	e[q] = Σ t[q][i]·x[i] over even i, o[q] = Σ t[q][i]·x[i] over odd i
//	y[0] = e[0], y[2q−1] = e[q] + o[q], y[2q] = e[q] − o[q]
//
// and laneInterpolate computes the transposed,
//
//	e[0] = x[0], e[q] = x[2q−1] + x[2q], o[q] = x[2q−1] − x[2q]
//	v[i] = Σ t[q][i]·(e[q] for even i, o[q] for odd i)
//
// followed by y[i] = max(low, v[i] + bias) for 5 coefficients and y[i] = v[i] + y[i] for 9.
// The first product of a sum is rounded, the others are an FMA chain. Strides are in bytes.
// internal/gen depends on the layout.
type lanePoints struct {
	x            unsafe.Pointer
	xStep, xNext uintptr // from one number to the next, from one transform to the next
	y            unsafe.Pointer
	yStep, yNext uintptr
	n            uintptr // at least 1
	table        *pointTable
	bias, low    float32
}

func (p *lanePoints) each(f func(p *lanePoints)) {
	f(p)
	for done := active.laneWidth; done < lane; done += active.laneWidth {
		p.x, p.y = moved(p.x, 4*active.laneWidth), moved(p.y, 4*active.laneWidth)
		f(p)
	}
}

// pointHas reports whether coefficient i of n has a factor other than 0 at a pair of points.
func pointHas(n, pair, i int) bool {
	if pair == 0 {
		return i == 0 || n == points && i%2 == 0
	}
	return i > 0 || n < points
}

// A pointSum is a sum whose first product is rounded.
type pointSum struct {
	sum float32
	any bool
}

func (s *pointSum) add(x, y float32) {
	if !s.any {
		s.sum, s.any = float32(x*y), true
		return
	}
	s.sum = fma(x, y, s.sum)
}

func (t *pointTable) evaluate(x []float32) (y [points]float32) {
	for pair, row := range t {
		var sums [2]pointSum
		for i, v := range x {
			if pointHas(len(x), pair, i) {
				sums[i%2].add(row[i], v)
			}
		}
		if pair == 0 {
			y[0] = sums[0].sum
			continue
		}
		y[2*pair-1], y[2*pair] = sums[0].sum+sums[1].sum, sums[0].sum-sums[1].sum
	}
	return y
}

func (t *pointTable) interpolate(x *[points]float32, y []float32) {
	for i := range y {
		var s pointSum
		for pair, row := range t {
			if !pointHas(len(y), pair, i) {
				continue
			}
			v := x[0]
			if pair > 0 {
				v = x[2*pair]
				if i%2 == 1 {
					v = -v
				}
				v = x[2*pair-1] + v
			}
			s.add(row[i], v)
		}
		y[i] = s.sum
	}
}

func (p *lanePoints) genericEvaluate(n int) {
	x := make([]float32, n)
	for i := range p.n {
		for l := range lane {
			for k := range x {
				x[k] = *element(p.x, i*p.xNext+uintptr(k)*p.xStep, l)
			}
			for k, v := range p.table.evaluate(x) {
				*element(p.y, i*p.yNext+uintptr(k)*p.yStep, l) = v
			}
		}
	}
}

func (p *lanePoints) genericInterpolate(n int) {
	var x [points]float32
	y := make([]float32, n)
	for i := range p.n {
		for l := range lane {
			for k := range x {
				x[k] = *element(p.x, i*p.xNext+uintptr(k)*p.xStep, l)
			}
			p.table.interpolate(&x, y)
			for k, v := range y {
				to := element(p.y, i*p.yNext+uintptr(k)*p.yStep, l)
				if n == points {
					*to = v + *to
					continue
				}
				if v += p.bias; p.low > v {
					v = p.low
				}
				*to = v
			}
		}
	}
}
