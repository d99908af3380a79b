package norm

import (
	"math"
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// columns is the argument of the inner loops of Channelwise and Normalisation. They walk
// rows of n values. Each column has its own coefficients and sums. internal/gen depends on
// the layout.
type columns struct {
	maps        [columnMaps]unsafe.Pointer
	skips       [columnMaps]uintptr // bytes from the end of a row to the next row
	table, sums unsafe.Pointer
	plane       uintptr // bytes from one coefficient or sum of a column to the next
	rows, n     uintptr
	slope       float32
	fetch       unsafe.Pointer // the thread's strips.LineFetch
}

// set makes maps an operand, from a place on. Rows of a.n values are pitch floats apart.
func (a *columns) set(operand int, first unsafe.Pointer, pitch int) {
	a.maps[operand], a.skips[operand] = first, 4*(uintptr(pitch)-a.n)
}

// The operands of a loop. Only y is written, or g by the forms of slopes.
const (
	columnX = iota
	columnZ
	columnG
	columnY
	columnMaps
)

// The coefficients of a column, in the order of their planes.
const (
	planeMean = iota
	planeScale
	planeShift
	planeTilt
	planeLift
	columnPlanes
)

// columnForm says what a loop computes. With d = x − mean and u = FMA(d, scale, shift):
type columnForm int

const (
	formMoments    columnForm = iota // sums d and d·d
	formValue                        // y = activation(u)
	formValueOfSum                   // y = activation(u + z)
	formSlope                        // g = g·activation'(u), and sums g and g·d; the identity writes nothing
	formSlopeOfSum                   // the same with u + z
	formInput                        // y = FMA(g, scale, FMA(d, tilt, lift))
	formInputAdded                   // adds that to y
	columnForms    = iota
)

// or returns the variant that follows f if variant is set.
func (f columnForm) or(variant bool) columnForm {
	if variant {
		return f + 1
	}
	return f
}

// columnVectors are the loops by form and activation. Some forms have only the identity.
type columnVectors [columnForms][Kinds]struct {
	whole  func(a *columns) // for an n that is a multiple of tensor.VectorGroup
	ragged func(a *columns) // for any n
}

var (
	columnLoops = isa.Table[columnVectors]{isa.Generic: genericColumns()}
	columnArgs  = threads.NewLocal[columns]()
)

// columnsOf returns the argument for a thread's loops.
func columnsOf(th *threads.Thread) *columns {
	a := columnArgs.Of(th)
	a.fetch = unsafe.Pointer(strips.LineFetchOf(th))
	return a
}

func genericColumns() (v columnVectors) {
	for f := range columnForm(columnForms) {
		for kind := range Kind(Kinds) {
			v[f][kind].whole = func(a *columns) {
				for i := range a.rows {
					for j := range int(a.n) {
						a.compute(f, Activation{kind, a.slope}, i, j)
					}
				}
			}
			v[f][kind].ragged = v[f][kind].whole
		}
	}
	return v
}

// run calls the active loops. It may change a.
func (a *columns) run(f columnForm, kind Kind) {
	loops, rest := &columnLoops.Active()[f][kind], a.n%tensor.VectorGroup
	switch {
	case rest == 0:
		loops.whole(a)
	case isa.Active == isa.AVX2 && kind >= SiLU && a.n > rest: // only its whole loops interleave long formulas
		whole := a.n - rest
		a.narrow(0, whole)
		loops.whole(a)
		a.narrow(whole, rest)
		loops.ragged(a)
	default:
		loops.ragged(a)
	}
}

// narrow makes the rows n columns long, from the present column first on.
func (a *columns) narrow(first, n uintptr) {
	for _, p := range [...]*unsafe.Pointer{&a.maps[columnX], &a.maps[columnZ], &a.maps[columnG], &a.maps[columnY], &a.table, &a.sums} {
		if *p != nil {
			*p = unsafe.Add(*p, 4*first)
		}
	}
	for i := range a.skips {
		a.skips[i] += 4 * (a.n - n)
	}
	a.n = n
}

// compute computes column j of row i.
func (a *columns) compute(f columnForm, c Activation, i uintptr, j int) {
	value := func(m int) *float32 { return isa.At(a.maps[m], i*(4*a.n+a.skips[m]), j) }
	coefficient := func(plane uintptr) float32 { return *isa.At(a.table, plane*a.plane, j) }
	d := *value(columnX) - coefficient(planeMean)
	sum := func(v float32) {
		*isa.At(a.sums, 0, j) += v
		products := isa.At(a.sums, a.plane, j)
		*products = isa.FMA(v, d, *products)
	}
	u := isa.FMA(d, coefficient(planeScale), coefficient(planeShift))
	if f == formValueOfSum || f == formSlopeOfSum {
		u += *value(columnZ)
	}
	switch f {
	case formMoments:
		sum(d)
	case formValue, formValueOfSum:
		*value(columnY) = c.at(u)
	case formSlope, formSlopeOfSum:
		g := c.backward(u, *value(columnG))
		sum(g)
		if c.Kind != Identity {
			*value(columnG) = g
		}
	default:
		g := isa.FMA(*value(columnG), coefficient(planeScale), isa.FMA(d, coefficient(planeTilt), coefficient(planeLift)))
		if f == formInputAdded {
			g += *value(columnY)
		}
		*value(columnY) = g
	}
}

// A folding lays several pixels of c channels side by side in a row, so that rows consist of
// whole vectors, and of enough of them to hide the latency of the sums.
type folding struct {
	c, pixels int // channels per pixel, and pixels per row
	plane     int // floats of a plane: a row and a gap, so that planes share no set of a cache
	piece     int // pixels of a task; sums are cut there
}

func newFolding(c int) folding {
	f := folding{c: c, pixels: 1}
	for f.width()%tensor.VectorGroup != 0 || f.width() < 4*tensor.VectorGroup {
		f.pixels++
	}
	f.plane = f.width() + tensor.VectorGroup
	f.piece = f.pixels * min(max(4*threads.TaskFloats/f.width(), split.Piece/4), split.Piece)
	return f
}

func (f folding) width() int { return f.c * f.pixels }

// pieces returns the number of tasks for some pixels.
func (f folding) pieces(pixels int) int { return (pixels + f.piece - 1) / f.piece }

// of returns the channels' coefficients in a plane of a table.
func (f folding) of(table []float32, plane int) []float32 { return table[plane*f.plane:][:f.c] }

// repeat copies the coefficients of planes first to last to the other pixels of a row.
func (f folding) repeat(table []float32, first, last int) {
	for plane := first; plane <= last; plane++ {
		for pixel := 1; pixel < f.pixels; pixel++ {
			copy(table[plane*f.plane+pixel*f.c:], f.of(table, plane))
		}
	}
}

// A columnPass is one loop over maps. Operands that its form does not use may be empty.
type columnPass struct {
	folding
	form       columnForm
	activation Activation
	maps       [columnMaps]tensor.Maps
	table      []float32
}

// sums reports whether the pass has sums.
func (p *columnPass) sums() bool {
	return p.form == formMoments || p.form == formSlope || p.form == formSlopeOfSum
}

// run computes pixels [low, high), and overwrites sums, which has two planes or is nil.
func (p *columnPass) run(th *threads.Thread, low, high int, sums []float32) {
	clear(sums)
	p.add(th, low, high, sums)
}

// add is run, but continues the sums. low is the first pixel of a row.
func (p *columnPass) add(th *threads.Thread, low, high int, sums []float32) {
	a, dense := columnsOf(th), true
	for _, m := range p.maps {
		dense = dense && (m.V == nil || m.Pitch == p.c)
	}
	n := high - low
	switch {
	case dense:
		rest := n % p.pixels
		p.rows(a, strips.Strip{Pixel: low, Pixels: n / p.pixels, Channels: p.width()}, p.pixels, sums)
		p.rows(a, strips.Strip{Pixel: high - rest, Pixels: 1, Channels: rest * p.c}, 0, sums)
	case p.sums():
		for i := range p.pixels {
			p.rows(a, strips.Strip{Pixel: low + i, Pixels: (n - i + p.pixels - 1) / p.pixels, Channel: i * p.c, Channels: p.c}, p.pixels, sums)
		}
	default:
		p.rows(a, strips.Strip{Pixel: low, Pixels: n, Channels: p.c}, 1, nil)
	}
	*a = columns{}
}

// rows computes the rows of s, which are step pixels apart. Each begins with the first channel of
// a pixel, and has the sums from column s.Channel on.
func (p *columnPass) rows(a *columns, s strips.Strip, step int, sums []float32) {
	if s.Pixels*s.Channels == 0 {
		return
	}
	*a = columns{table: unsafe.Pointer(&p.table[0]), plane: uintptr(4 * p.plane), rows: uintptr(s.Pixels), n: uintptr(s.Channels), slope: p.activation.Slope, fetch: a.fetch}
	if sums != nil {
		a.sums = unsafe.Pointer(&sums[s.Channel])
	}
	for i := range p.maps {
		if m := &p.maps[i]; m.V != nil {
			a.set(i, m.At(s.Pixel, 0), step*m.Pitch)
		}
	}
	a.run(p.form, p.activation.Kind)
}

// check panics unless all operands have room for the pixels.
func (p *columnPass) check(op string, pixels int) {
	for i, name := range [...]string{"x", "z", "gy", "the result"} {
		if m := p.maps[i]; m.V != nil || i == columnX {
			m.Check(op, name, pixels, p.c)
		}
	}
}

// moments is the pass that sums x.
func (f folding) moments(x tensor.Maps) columnPass {
	return columnPass{folding: f, form: formMoments, maps: [columnMaps]tensor.Maps{x}}
}

// forward is the pass that computes y. z may be empty.
func (f folding) forward(c Activation, x, z, y tensor.Maps) columnPass {
	return columnPass{folding: f, form: formValue.or(z.V != nil), activation: c, maps: [columnMaps]tensor.Maps{x, z, {}, y}}
}

// backward is the pass that multiplies gy by the activation's derivative, and the one that computes gx.
func (f folding) backward(c Activation, x, z, gy, gx tensor.Maps, add bool) (slope, input columnPass) {
	return columnPass{folding: f, form: formSlope.or(z.V != nil), activation: c, maps: [columnMaps]tensor.Maps{x, z, gy}},
		columnPass{folding: f, form: formInput.or(add), maps: [columnMaps]tensor.Maps{x, {}, gy, gx}}
}

// An Activation is the activation of a last pass. Its derivative is computed from its argument u.
type Activation struct {
	Kind  Kind
	Slope float32 // the negative slope, for FusedLeaky
}

// Kind names the function of an Activation. internal/gen depends on the order.
type Kind uint8

// The kinds, in the order of kernels.FusedKind, which has their formulas.
const (
	Identity Kind = iota
	ReLU
	ReLU6
	Leaky
	SiLU
	GELU
	GELUTanh
	HardSigmoid
	HardSwish
	Kinds = iota
)

// Clamp returns the low and high of a tile that computes the activation, if a tile can.
// Otherwise they are those of the identity.
func (c Activation) Clamp() (low, high float32, ok bool) {
	switch c.Kind {
	case ReLU:
		return 0, 0, true
	case ReLU6:
		return 0, 6, true
	}
	return tensor.NoLow, 0, c.Kind == Identity
}

// at returns the activation's value.
func (c Activation) at(u float32) float32 {
	switch c.Kind {
	case Identity:
		return u
	case ReLU:
		return elementwise.ReLUOf(u, 0)
	case ReLU6:
		if 6 < u {
			return 6
		}
		return elementwise.ReLUOf(u, 0)
	case Leaky:
		return c.backward(u, u)
	}
	gate, _ := c.gate(u)
	if c.Kind == HardSigmoid {
		return gate
	}
	return u * gate
}

// backward returns g times the activation's derivative.
func (c Activation) backward(u, g float32) float32 {
	switch c.Kind {
	case Identity:
		return g
	case ReLU:
		return elementwise.ReLUBackward(u, g)
	case ReLU6:
		return elementwise.ReLUBackward(6-u, elementwise.ReLUBackward(u, g))
	case Leaky:
		if u > 0 {
			return g
		}
		return float32(c.Slope * g)
	}
	gate, slope := c.gate(u)
	if c.Kind == HardSigmoid {
		return float32(g * slope)
	}
	return float32(g * isa.FMA(u, slope, gate))
}

// gate returns the factor of u in an activation u·gate(u), and that factor's derivative.
func (c Activation) gate(u float32) (gate, slope float32) {
	switch c.Kind {
	case SiLU:
		gate = elementwise.SigmoidOf(u, 0)
		return gate, gate * (1 - gate)
	case HardSigmoid, HardSwish:
		if u > -3 && u < 3 {
			slope = 1.0 / 6
		}
		return float32(Activation{Kind: ReLU6}.at(u+3) * (1.0 / 6)), slope
	case GELUTanh:
		square := float32(u * u)
		gate = elementwise.SigmoidOf(float32(u*isa.FMA(geluCubic, square, geluLinear)), 0)
		return gate, float32(gate*(1-gate)) * isa.FMA(3*geluCubic, square, geluLinear)
	}
	return Gaussian(u)
}

// The gate of FusedGELUTanh is sigmoid(geluLinear·u + geluCubic·u³).
const (
	geluLinear = 2 * math.Sqrt2 / math.SqrtPi
	geluCubic  = 0.044715 * geluLinear
)

// Gaussian returns the normal distribution at u and its density, by formula 26.2.17 of
// Abramowitz and Stegun, "Handbook of Mathematical Functions", 1964, whose error is below
// 7.5e-8. Beyond ±8.9 the density is 0, so that no subnormal numbers slow down later layers.
func Gaussian(u float32) (distribution, density float32) {
	if exponent := float32(float32(u*u) * -0.5); exponent > -40 {
		scale, p := elementwise.ExpParts(exponent)
		density = isa.FMA(p, scale, scale) * (1 / (math.Sqrt2 * math.SqrtPi))
	}
	t := 1 / isa.FMA(elementwise.Magnitude(u), 0.2316419, 1)
	p := float32(1.330274429)
	for _, b := range [...]float32{-1.821255978, 1.781477937, -0.356563782, 0.319381530} {
		p = isa.FMA(p, t, b)
	}
	tail := float32(float32(p*t) * density)
	if u > 0 {
		return 1 - tail, density
	}
	return tail, density
}
