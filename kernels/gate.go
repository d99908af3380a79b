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
	spans   []*span   // one for each example, with its factors
	partial []float32 // [N][pieces][C]
	pass    stripPass // of the call, or of the sink
	listens bool      // a sink has begun the next BackwardFactors
	output  stripPass

	// The state of the current call.
	pool *Pool
	to   Sink // has the pass's y
}

// NewGate returns the plan for examples with c channels and some pixels.
func NewGate(c, pixels int) *Gate { return &Gate{folding: newFolding(c), area: pixels} }

// Bytes returns how many bytes of memory the plan holds for n examples.
func (g *Gate) Bytes(n int) int { return 4 * n * g.plane * (columnPlanes + 3*g.pieces(g.area)) }

// Means computes means[n][c] = Σ x / pixels.
func (g *Gate) Means(p *Pool, x Maps, means []float32) {
	g.begin("Gate.Means", g.moments(x), means)
	g.sum(p, means)
	Divide(means, means, float32(g.area))
}

// Forward computes y. z is empty if there is no sum. y may be x.
func (g *Gate) Forward(p *Pool, factors []float32, a FusedActivation, x, z, y Maps) {
	g.begin("Gate.Forward", g.forward(a, x, z, y), factors)
	g.set(planeScale, factors)
	g.run(p)
}

// Output is Forward without a sum, but it does not store y. The source is valid while x is, until a
// call with other factors.
func (g *Gate) Output(factors []float32, a FusedActivation, x Maps) Source {
	g.begin("Gate.Output", g.forward(a, x, Maps{}, Maps{}), factors)
	g.set(planeScale, factors)
	g.output = g.pass
	return g.output.source()
}

// OutputGradient returns gy as the sink of the operation after the gate. The next call must be a
// BackwardFactors with the same arguments and without a sum. That call does only the work that
// the sink has not done.
func (g *Gate) OutputGradient(factors []float32, a FusedActivation, x, gy Maps) Sink {
	g.beginFactors("Gate.OutputGradient", factors, a, x, Maps{}, gy)
	g.listens = true
	return Sink{Maps: gy, read: x, listener: &g.pass}
}

func (g *Gate) beginFactors(op string, factors []float32, a FusedActivation, x, z, gy Maps) {
	slope, _ := g.backward(a, x, z, gy, Maps{}, false)
	g.begin(op, slope, factors)
	g.set(planeScale, factors)
}

// BackwardFactors replaces gy by the gradient of z. Unless gfactors is nil, it then computes
// gfactors[n][c] = Σ gy·x.
func (g *Gate) BackwardFactors(p *Pool, factors []float32, a FusedActivation, x, z, gy Maps, gfactors []float32) {
	const op = "Gate.BackwardFactors"
	if !g.listens {
		g.beginFactors(op, factors, a, x, z, gy)
	}
	if g.listens = false; gfactors == nil {
		g.run(p)
		return
	}
	length(op, "gfactors", len(gfactors), len(factors))
	g.sum(p, gfactors)
}

// BackwardData computes gx = FMA(gy, factors[n][c], lifts[n][c]) from the gradient of z. With add it
// adds that to gx. lifts is nil for zeros. gx may be gy.
func (g *Gate) BackwardData(p *Pool, factors, lifts []float32, gy Maps, gx Sink, add bool) {
	if lifts != nil {
		length("Gate.BackwardData", "lifts", len(lifts), len(factors))
	}
	_, input := g.backward(FusedActivation{}, gy, Maps{}, gy, gx.Maps, add) // the tilt is 0, so gy can stand for x
	g.begin("Gate.BackwardData", input, factors)
	g.set(planeScale, factors)
	g.set(planeLift, lifts)
	g.to = gx
	g.run(p)
}

// begin sets the pass, for the examples of a vector [N][C].
func (g *Gate) begin(op string, pass columnPass, vector []float32) {
	n := examples(op, "a vector", len(vector), g.c)
	pass.check(op, n*g.area)
	for i := len(g.spans); i < n; i++ {
		g.spans = append(g.spans, &span{table: Floats(columnPlanes * g.plane)})
		g.spans[i].place(g.folding, i*g.area, (i+1)*g.area)
	}
	g.pass, g.listens = stripPass{pass, g.spans[:n]}, false
	g.pass.restart()
}

// set copies v, which is [N][C] or nil for zeros, to a plane of the examples' tables.
func (g *Gate) set(to int, v []float32) {
	for i, u := range g.pass.spans {
		if v == nil {
			clear(g.of(u.table, to))
		} else {
			copy(g.of(u.table, to), v[i*g.c:])
		}
		g.repeat(u.table, to, to)
	}
}

func (g *Gate) run(p *Pool) {
	tasks := len(g.pass.spans) * g.pieces(g.area)
	if g.pool = p; g.pass.sums() {
		g.partial = grow(g.partial, tasks*g.c)
	}
	p.run(tasks, (*gateJob)(g))
	g.pool, g.pass, g.to = nil, stripPass{}, Sink{}
}

// sum runs a pass that sums, and adds the pieces of each example.
func (g *Gate) sum(p *Pool, totals []float32) {
	g.run(p)
	for i := range len(totals) / g.c {
		addRows(plane(totals, i, g.c), plane(g.partial, i, g.pieces(g.area)*g.c))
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
	l, pieces := &j.pool.locals[thread], j.pieces(j.area)
	u, i := j.pass.spans[task/pieces], task%pieces
	if !j.pass.sums() {
		pass, low := j.pass.columnPass, u.low+i*j.piece
		high := min(low+j.piece, u.high)
		pass.table = u.table
		pass.run(&l.columns, low, high, nil)
		j.to.finished(l, strip{low, high - low, 0, j.c})
		return
	}
	j.pass.advance(l, u, i, j.piece)
	sums := plane(u.pieces, i, 2*j.plane)
	if j.pass.form != formMoments {
		sums = sums[j.plane:] // of the products
	}
	addRows(plane(j.partial, task, j.c), sums[:j.width()])
}
