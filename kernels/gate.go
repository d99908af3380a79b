package kernels

// A Gate is the plan of a product of maps with a factor for each example n and channel c:
//
//	y = activation(x·factors[n][c] + z)
//
// It serves squeeze-and-excitation and stochastic depth. The length of an argument [N][C] gives the
// number of examples. All maps may be windows. It serves one caller at a time.
//
// A sum over the pixels of an example is cut into pieces that follow from its geometry. Within a
// piece, each of the pixels that lie side by side in a row of vectors has its own chain. These
// chains are added in order, and then the pieces.
type Gate struct {
	folding
	area    int       // pixels of an example
	partial []float32 // [N][pieces][C], if an example has several pieces

	// Of the call.
	pool           *Pool
	pass           columnPass
	factors, lifts []float32
	sums           []float32 // [N][pieces][C], or nil
	totals         []float32 // [N][C]
}

// NewGate returns the plan for examples with c channels and some pixels.
func NewGate(c, pixels int) *Gate { return &Gate{folding: newFolding(c), area: pixels} }

// Bytes returns how many bytes of memory the plan holds for the sums of n examples.
func (g *Gate) Bytes(n int) int {
	if g.pieces(g.area) == 1 {
		return 0
	}
	return 4 * n * g.pieces(g.area) * g.c
}

// Means computes means[n][c] = Σ x / pixels.
func (g *Gate) Means(p *Pool, x Maps, means []float32) {
	g.pass, g.totals = g.moments(x), means
	g.run(p, "Gate.Means", len(means))
	Divide(means, means, float32(g.area))
}

// Forward computes y. z is empty if there is no sum. y may be x.
func (g *Gate) Forward(p *Pool, factors []float32, a FusedActivation, x, z, y Maps) {
	g.pass, g.factors = g.forward(a, x, z, y), factors
	g.run(p, "Gate.Forward", len(factors))
}

// BackwardFactors replaces gy by the gradient of z. Unless gfactors is nil, it then computes
// gfactors[n][c] = Σ gy·x.
func (g *Gate) BackwardFactors(p *Pool, factors []float32, a FusedActivation, x, z, gy Maps, gfactors []float32) {
	if gfactors != nil {
		length("Gate.BackwardFactors", "gfactors", len(gfactors), len(factors))
	}
	g.pass, _ = g.backward(a, x, z, gy, Maps{}, false)
	g.factors, g.totals = factors, gfactors
	g.run(p, "Gate.BackwardFactors", len(factors))
}

// BackwardData computes gx = FMA(gy, factors[n][c], lifts[n][c]) from the gradient of z. With add it
// adds that to gx. lifts is nil for zeros. gx may be gy.
func (g *Gate) BackwardData(p *Pool, factors, lifts []float32, gy, gx Maps, add bool) {
	if lifts != nil {
		length("Gate.BackwardData", "lifts", len(lifts), len(factors))
	}
	_, g.pass = g.backward(FusedActivation{}, gy, Maps{}, gy, gx, add) // the tilt is 0, so gy can stand for x
	g.factors, g.lifts = factors, lifts
	g.run(p, "Gate.BackwardData", len(factors))
}

// run runs the pass. values is N·C.
func (g *Gate) run(p *Pool, op string, values int) {
	defer func() { *g = Gate{folding: g.folding, area: g.area, partial: g.partial} }()
	n, pieces := values/g.c, g.pieces(g.area)
	length(op, "a vector", values, n*g.c)
	g.pass.check(op, n*g.area)
	g.pool, g.sums = p, g.totals
	cut := g.totals != nil && pieces > 1
	if cut {
		g.partial = grow(g.partial, values*pieces)
		g.sums = g.partial
	}
	p.reserve((columnPlanes + 2) * g.plane)
	p.run(n*pieces, (*gateJob)(g))
	if cut {
		for i := range n {
			addRows(g.totals[i*g.c:][:g.c], g.partial[i*pieces*g.c:][:pieces*g.c])
		}
	}
}

// addRows sets sum to the first row of its length, and adds the others in order.
func addRows(sum, rows []float32) {
	for rows = rows[copy(sum, rows):]; len(rows) > 0; rows = rows[len(sum):] {
		for c, v := range rows[:len(sum)] {
			sum[c] += v
		}
	}
}

// A gateJob computes one piece of one example per task.
type gateJob Gate

func (j *gateJob) do(thread, task int) {
	pieces := j.pieces(j.area)
	example, low := task/pieces, task%pieces*j.piece
	space := j.pool.space(thread, (columnPlanes+2)*j.plane)
	pass, sums := j.pass, space[columnPlanes*j.plane:]
	pass.table = space[:columnPlanes*j.plane]
	clear(pass.table)
	for plane, v := range [...][]float32{planeScale: j.factors, planeLift: j.lifts} {
		if v != nil {
			copy(j.of(pass.table, plane), v[example*j.c:])
			j.repeat(pass.table, plane, plane)
		}
	}
	first := example * j.area
	pass.run(&j.pool.locals[thread].columns, first+low, first+min(low+j.piece, j.area), sums)
	if j.sums == nil {
		return
	}
	if pass.form != formMoments {
		sums = sums[j.plane:] // of the products
	}
	addRows(j.sums[task*j.c:][:j.c], sums[:j.width()])
}
