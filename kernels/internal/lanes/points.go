package lanes

import (
	"unsafe"

	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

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
	for done := loops.Active().laneWidth; done < lane; done += loops.Active().laneWidth {
		p.x, p.y = moved(p.x, 4*loops.Active().laneWidth), moved(p.y, 4*loops.Active().laneWidth)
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
	s.sum = isa.FMA(x, y, s.sum)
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
				x[k] = *isa.At(p.x, i*p.xNext+uintptr(k)*p.xStep, l)
			}
			for k, v := range p.table.evaluate(x) {
				*isa.At(p.y, i*p.yNext+uintptr(k)*p.yStep, l) = v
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
				x[k] = *isa.At(p.x, i*p.xNext+uintptr(k)*p.xStep, l)
			}
			p.table.interpolate(&x, y)
			for k, v := range y {
				to := isa.At(p.y, i*p.yNext+uintptr(k)*p.yStep, l)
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

// lanePointTiles is how many tiles of a row one call of a micro-kernel computes.
const lanePointTiles = 2

// lanePointProducts is how many products a sum needs at least for points to be worth their
// transforms.
const lanePointProducts = 16

// atPoints reports whether a stage after the first computes its sums of products at points.
// Its kernels must be 5 wide, and its output must consist of whole blocks of 2 rows and 10
// columns, as that of LeNet's second convolution does.
func (s Stage) atPoints() bool {
	c := s.Conv
	h, w := c.OutH(), c.OutW()
	return c.KW == pointTaps && c.StrideH == 1 && c.StrideW == 1 && c.PadH == 0 && c.PadW == 0 &&
		h%2 == 0 && c.H%2 == 0 && w%(lanePointTiles*pointOutputs) == 0 &&
		c.C*c.KH >= lanePointProducts && max(c.C, c.O)*c.KH <= split.Piece && h*w/pointOutputs <= split.Piece
}

// lanePointMaps returns maps for a group's values at the points. Their planes are the points,
// because the sums of one point are computed after those of another. Their rows are the tiles
// of each channel, and their columns are the rows of the maps.
func lanePointMaps(channels, tiles, rows int) laneMaps {
	m := laneMaps{c: points, h: channels * tiles, w: rows}
	if m.planeBytes()%sameSets == 0 {
		m.padH = 1
	}
	return m
}

// sameSets must not divide the bytes between a number's values at two adjacent points.
// Otherwise all nine would share a few sets of a first-level cache and evict one another.
const sameSets = 1 << 10

// take sets the memory of m to the beginning of space and returns the rest.
func (m *laneMaps) take(space []float32) (rest []float32) {
	n := m.floats() * lane
	m.v = space[:n]
	return space[n:]
}

// forwardPoints has the forward pass's values at the points: of the input and of a panel of
// outputs.
type forwardPoints struct{ in, out laneMaps }

func (s *stage) forwardPoints() forwardPoints {
	return forwardPoints{
		in:  lanePointMaps(s.Conv.C, s.across, s.Conv.H),
		out: lanePointMaps(min(s.Conv.O, loops.Active().laneMost), s.across, s.h),
	}
}

func (m *forwardPoints) floats() int { return m.in.floats() + m.out.floats() }

// backwardPoints has the backward pass's values at the points.
type backwardPoints struct {
	in   laneMaps
	g    laneMaps // of the convolution's gradient, with one more row above and below
	gx   laneMaps // of a panel of channels
	sums laneMaps // of the weights of a panel of outputs: [output and channel][point][row of the kernel]
}

func (s *stage) backwardPoints() backwardPoints {
	c := s.Conv
	return backwardPoints{
		in:   lanePointMaps(c.C, s.across, c.H),
		g:    lanePointMaps(c.O, s.across, s.h+2),
		gx:   lanePointMaps(min(c.C, loops.Active().laneMost), s.across, c.H),
		sums: laneMaps{c: min(c.O, laneOutputs) * c.C, h: points, w: c.KH},
	}
}

func (m *backwardPoints) floats() int {
	return m.in.floats() + m.g.floats() + m.gx.floats() + m.sums.floats()
}

func (m *backwardPoints) take(space []float32) {
	m.sums.take(m.gx.take(m.g.take(m.in.take(space))))
}

// evaluateInputs computes a group's inputs at the points.
func (s *stage) evaluateInputs(t *local, group int, values *laneMaps) {
	p := &t.points
	*p = lanePoints{
		xStep: laneBytes, xNext: uintptr(s.in.rowBytes()), yStep: uintptr(values.planeBytes()), yNext: laneBytes,
		n: uintptr(s.in.h), table: &inputPoints,
	}
	for i := range values.h {
		p.x, p.y = s.in.at(group, i/s.across, 0, i%s.across*pointOutputs), values.at(0, 0, i, 0)
		p.each(loops.Active().laneEvaluate[lanePoints9])
	}
}

// convolvePoints computes all rows of one group's sums into y. Unless raw, it includes bias
// and ReLU.
func (s *stage) convolvePoints(thread *local, group int, y *laneMaps, to int, space []float32, raw bool) {
	c, m, t, p := s.Conv, s.forwardPoints(), &thread.tile, &thread.points
	m.out.take(m.in.take(space))
	s.evaluateInputs(thread, group, &m.in)
	*t = laneTile{
		xCol: laneBytes, xRow: uintptr(m.in.rowBytes()), xNext: 2 * laneBytes,
		xPlaneSkip: uintptr(s.across*m.in.rowBytes() - c.KH*laneBytes),
		taps:       uintptr(c.KH), rows: 1, planes: uintptr(c.C), tiles: uintptr(s.h / 2),
		yCol: laneBytes, yRow: uintptr(m.out.rowBytes()), yNext: 2 * laneBytes, yO: uintptr(s.across * m.out.rowBytes()),
		bias: unsafe.Pointer(&noBias), low: tensor.NoLow,
	}
	for _, panel := range s.panels {
		for i := range points {
			for tile := 0; tile < s.across; tile += lanePointTiles {
				t.w = unsafe.Pointer(&s.weights[panel.at+i*c.C*c.KH*panel.outputs])
				t.x, t.y = m.in.at(0, i, tile, 0), m.out.at(0, i, tile, 0)
				t.each(loops.Active().laneTile[panel.outputs])
			}
		}
		*p = lanePoints{
			xStep: uintptr(m.out.planeBytes()), xNext: laneBytes, yStep: laneBytes, yNext: uintptr(y.rowBytes()),
			n: uintptr(s.h), table: &outputPoints, bias: noBias[0], low: tensor.NoLow,
		}
		for i := range panel.outputs * s.across {
			o := panel.first + i/s.across
			if !raw {
				p.bias, p.low = s.bias[o], s.low()
			}
			p.x, p.y = m.out.at(0, 0, i, 0), y.at(to, o, 0, i%s.across*pointOutputs)
			p.each(loops.Active().laneInterpolate[lanePoints5])
		}
	}
}

// sumPoints sums the products of g with the group's inputs at the points.
func (b *lanePass) sumPoints() {
	m, p := &b.values, &b.points
	b.evaluateInputs(b.local, b.group, &m.in)
	*p = lanePoints{
		xStep: laneBytes, xNext: uintptr(b.g.rowBytes()), yStep: uintptr(m.g.planeBytes()), yNext: laneBytes,
		n: uintptr(b.h + 2), table: &outputPoints,
	}
	for i := range m.g.h { // the border of g is zero, and so are its values
		p.x, p.y = b.g.at(0, i/b.across, -1, i%b.across*pointOutputs), m.g.at(0, 0, i, 0)
		p.each(loops.Active().laneEvaluate[lanePoints5])
	}
	taps := split.Even(b.Conv.KH, laneTaps)
	panels := split.Even(b.Conv.O, loops.Active().laneSumMost[taps.Longest()])
	for i := range panels.Parts {
		o, outputs := panels.Part(i)
		for j := range points {
			for k := range taps.Parts {
				kh, n := taps.Part(k)
				b.sumPoint(j, o, outputs, kh, n)
			}
		}
		b.interpolateWeights(o, outputs)
	}
}

// sumPoint sums the products at a point, for some outputs and rows of their
// kernels.
func (b *lanePass) sumPoint(point, o, outputs, kh, taps int) {
	c, m, s, f := b.Conv, &b.values, &b.sum, loops.Active().laneSum[taps][outputs]
	*s = laneSum{
		xStep: laneBytes, xRowSkip: uintptr(m.in.rowBytes() - b.h*laneBytes),
		gO: uintptr(b.across * m.g.rowBytes()), gRowSkip: uintptr(m.g.rowBytes() - b.h*laneBytes),
		rows: uintptr(b.across), cols: uintptr(b.h), outO: uintptr(c.C * m.sums.planeBytes()),
	}
	for ch := range c.C {
		s.x, s.g = m.in.at(0, point, ch*b.across, kh), m.g.at(0, point, o*b.across, 1)
		s.out = m.sums.at(0, ch, point, kh)
		s.each(f)
	}
}

// interpolateWeights turns the sums of some outputs into the group's gradients.
func (b *lanePass) interpolateWeights(o, outputs int) {
	c, m, p := b.Conv, &b.values, &b.points
	*p = lanePoints{
		xStep: uintptr(m.sums.rowBytes()), xNext: laneBytes, yStep: laneBytes, yNext: pointTaps * laneBytes,
		n: uintptr(c.KH), table: &kernelPoints, bias: noBias[0], low: tensor.NoLow,
	}
	for i := range outputs * c.C {
		p.x, p.y = m.sums.at(0, i, 0, 0), b.gradients((o*c.C+i)*c.KH*pointTaps)
		p.each(loops.Active().laneInterpolate[lanePoints5])
	}
}

// dataPoints computes the gradient of the stage's input from that of its output
// at the points.
func (b *lanePass) dataPoints() {
	c, m, t, p, gx := b.Conv, &b.values, &b.tile, &b.points, &b.gx
	clear(gx.v[:gx.floats()*lane])
	*t = laneTile{
		xCol: laneBytes, xRow: uintptr(m.g.rowBytes()), xNext: 2 * laneBytes, rows: 1, planes: uintptr(c.O),
		yCol: laneBytes, yRow: uintptr(m.gx.rowBytes()), yNext: 2 * laneBytes, yO: uintptr(b.across * m.gx.rowBytes()),
		bias: unsafe.Pointer(&noBias), low: tensor.NoLow,
	}
	for _, panel := range b.dataPanels {
		for i := range points {
			b.dataPoint(i, panel)
		}
		*p = lanePoints{
			xStep: uintptr(m.gx.planeBytes()), xNext: laneBytes, yStep: laneBytes, yNext: uintptr(gx.rowBytes()),
			n: uintptr(c.H), table: &inputPoints,
		}
		for i := range panel.outputs * b.across {
			p.x, p.y = m.gx.at(0, 0, i, 0), gx.at(0, panel.first+i/b.across, 0, i%b.across*pointOutputs)
			p.each(loops.Active().laneInterpolate[lanePoints9])
		}
	}
}

// dataPoint computes all rows of a panel of channels at a point. Successive pairs of rows that
// the same taps reach go in one call.
func (b *lanePass) dataPoint(point int, panel lanePanel) {
	c, t, m, rows := b.Conv, &b.tile, &b.values, b.phases[0][0]
	for row := 0; row < c.H; {
		first := row
		top, bottom := rows.pair(row)
		t.tiles = 0
		for low, high := top, bottom; row < c.H && low == top && high == bottom; low, high = rows.pair(row) {
			t.tiles, row = t.tiles+1, row+2
		}
		t.taps = uintptr(bottom - top)
		t.xPlaneSkip = uintptr(b.across*m.g.rowBytes() - (bottom-top)*laneBytes)
		t.wPlaneSkip = uintptr(4 * (c.KH - bottom + top) * panel.outputs)
		for tile := 0; tile < b.across; tile += lanePointTiles {
			t.w = unsafe.Pointer(&b.dataWeights[panel.at+(point*c.O*c.KH+top)*panel.outputs])
			t.x, t.y = m.g.at(0, point, tile, 1+rows.First+first+top), m.gx.at(0, point, tile, first)
			t.each(loops.Active().laneTile[panel.outputs])
		}
	}
}
