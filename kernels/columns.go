package kernels

import "unsafe"

// columns is the argument of the inner loops of Channelwise and Normalisation. They walk
// rows of n values. Each column has its own coefficients and sums. internal/gen depends on
// the layout.
type columns struct {
	maps        [columnMaps]unsafe.Pointer
	skips       [columnMaps]uintptr // bytes from the end of a row to the next row
	ahead       [columnMaps]uintptr // bytes from a value to the one that is prefetched
	table, sums unsafe.Pointer
	plane       uintptr // bytes from one coefficient or sum of a column to the next
	rows, n     uintptr // n is a multiple of vectorGroup for generated loops
	slope       float32
}

// columnsAhead is how many values ahead of a loop its maps are fetched. The processor's own
// prefetcher stops at the end of each page.
const columnsAhead = 512

// set makes maps an operand, from a place on. Rows of a.n values are pitch floats apart.
func (a *columns) set(operand int, first unsafe.Pointer, pitch int) {
	n := int(a.n)
	a.maps[operand], a.skips[operand], a.ahead[operand] = first, uintptr(4*(pitch-n)), 4*columnsAhead
	if pitch > n { // not into the gaps between rows
		a.ahead[operand] = uintptr(4 * pitch * int(uint32(columnsAhead+n-1)/uint32(n)))
	}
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
type columnVectors struct {
	column [columnForms][fusedKinds]func(a *columns)
}

var genericColumnLoops = func() (v columnVectors) {
	for f := range columnForm(columnForms) {
		for kind := range FusedKind(fusedKinds) {
			v.column[f][kind] = func(a *columns) {
				for i := range a.rows {
					for j := range int(a.n) {
						a.compute(f, FusedActivation{kind, a.slope}, i, j)
					}
				}
			}
		}
	}
	return v
}()

// compute computes column j of row i.
func (a *columns) compute(f columnForm, c FusedActivation, i uintptr, j int) {
	value := func(m int) *float32 { return element(a.maps[m], i*(4*a.n+a.skips[m]), j) }
	coefficient := func(plane uintptr) float32 { return *element(a.table, plane*a.plane, j) }
	d := *value(columnX) - coefficient(planeMean)
	sum := func(v float32) {
		*element(a.sums, 0, j) += v
		products := element(a.sums, a.plane, j)
		*products = fma(v, d, *products)
	}
	u := fma(d, coefficient(planeScale), coefficient(planeShift))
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
		if sum(g); c.Kind != FusedIdentity {
			*value(columnG) = g
		}
	default:
		g := fma(*value(columnG), coefficient(planeScale), fma(d, coefficient(planeTilt), coefficient(planeLift)))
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
	for f.width()%vectorGroup != 0 || f.width() < 4*vectorGroup {
		f.pixels++
	}
	f.plane = f.width() + vectorGroup
	f.piece = f.pixels * min(max(4*taskFloats/f.width(), piece/4), piece)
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
	activation FusedActivation
	maps       [columnMaps]Maps
	table      []float32
}

// sums reports whether the pass has sums.
func (p *columnPass) sums() bool {
	return p.form == formMoments || p.form == formSlope || p.form == formSlopeOfSum
}

// run computes pixels [low, high), and overwrites sums, which has two planes or is nil.
func (p *columnPass) run(a *columns, low, high int, sums []float32) {
	clear(sums)
	p.add(a, low, high, sums)
}

// add is run, but continues the sums. low is the first pixel of a row.
func (p *columnPass) add(a *columns, low, high int, sums []float32) {
	dense := true
	for _, m := range p.maps {
		dense = dense && (m.V == nil || m.Pitch == p.c)
	}
	n := high - low
	if dense {
		rest := n % p.pixels
		p.rows(a, low, n/p.pixels, 0, p.width(), sums)
		p.rows(a, high-rest, 1, 0, rest*p.c, sums)
	} else {
		for i := range p.pixels {
			p.rows(a, low+i, (n-i+p.pixels-1)/p.pixels, i*p.c, p.c, sums)
		}
	}
	*a = columns{}
}

// rows computes n columns, from column first on, of some rows. They begin at a pixel.
func (p *columnPass) rows(a *columns, pixel, rows, first, n int, sums []float32) {
	part := func(with *isa, from, n int) {
		if rows*n == 0 {
			return
		}
		*a = columns{table: unsafe.Pointer(&p.table[first+from]), plane: uintptr(4 * p.plane), rows: uintptr(rows), n: uintptr(n), slope: p.activation.Slope}
		if sums != nil {
			a.sums = unsafe.Pointer(&sums[first+from])
		}
		for i, m := range p.maps {
			if m.V != nil {
				a.set(i, m.at(pixel, from), p.pixels*m.Pitch)
			}
		}
		with.column[p.form][p.activation.Kind](a)
	}
	whole := n &^ (vectorGroup - 1)
	part(active, 0, whole)
	part(generic, whole, n-whole)
}

// check panics unless all operands have room for the pixels.
func (p *columnPass) check(op string, pixels int) {
	for i, name := range [...]string{"x", "z", "gy", "the result"} {
		if m := p.maps[i]; m.V != nil || i == columnX {
			m.check(op, name, pixels, p.c)
		}
	}
}

// moments is the pass that sums x.
func (f folding) moments(x Maps) columnPass {
	return columnPass{folding: f, form: formMoments, maps: [columnMaps]Maps{x}}
}

// forward is the pass that computes y. z may be empty.
func (f folding) forward(c FusedActivation, x, z, y Maps) columnPass {
	return columnPass{folding: f, form: formValue.or(z.V != nil), activation: c, maps: [columnMaps]Maps{x, z, {}, y}}
}

// backward is the pass that multiplies gy by the activation's derivative, and the one that computes gx.
func (f folding) backward(c FusedActivation, x, z, gy, gx Maps, add bool) (slope, input columnPass) {
	return columnPass{folding: f, form: formSlope.or(z.V != nil), activation: c, maps: [columnMaps]Maps{x, z, gy}},
		columnPass{folding: f, form: formInput.or(add), maps: [columnMaps]Maps{x, {}, gy, gx}}
}
