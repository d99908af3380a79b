package norm

import (
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A Gate is the plan of a product of maps with a factor for each example and channel.
type Gate struct {
	folding
	area    int       // pixels of an example
	spans   []*span   // one for each example, with its factors
	partial []float32 // [N][pieces][C]
	pass    stripPass // of the call, or of the sink
	listens bool      // a sink has begun the next BackwardFactors
	output  stripPass

	// The state of the current call.
	to strips.Sink // has the pass's y
}

func NewGate(c, pixels int) *Gate { return &Gate{folding: newFolding(c), area: pixels} }

func (g *Gate) Bytes(n int) int { return 4 * n * g.plane * (columnPlanes + 3*g.pieces(g.area)) }

func (g *Gate) Means(p *threads.Pool, x tensor.Maps, means []float32) {
	g.begin("Gate.Means", g.moments(x), means)
	g.sum(p, means)
	elementwise.WithScalar("Divide", elementwise.OpDivide, means, means, float32(g.area))
}

func (g *Gate) Forward(p *threads.Pool, factors []float32, a Activation, x, z, y tensor.Maps) {
	g.begin("Gate.Forward", g.forward(a, x, z, y), factors)
	g.set(planeScale, factors)
	g.run(p)
}

func (g *Gate) Output(factors []float32, a Activation, x tensor.Maps) strips.Input {
	g.begin("Gate.Output", g.forward(a, x, tensor.Maps{}, tensor.Maps{}), factors)
	g.set(planeScale, factors)
	g.output = g.pass
	return g.output.input()
}

func (g *Gate) OutputGradient(factors []float32, a Activation, x, gy tensor.Maps) strips.Sink {
	g.beginFactors("Gate.OutputGradient", factors, a, x, tensor.Maps{}, gy)
	g.listens = true
	return strips.Sink{Maps: gy, Read: x, Listener: &g.pass}
}

func (g *Gate) beginFactors(op string, factors []float32, a Activation, x, z, gy tensor.Maps) {
	slope, _ := g.backward(a, x, z, gy, tensor.Maps{}, false)
	g.begin(op, slope, factors)
	g.set(planeScale, factors)
}

func (g *Gate) BackwardFactors(p *threads.Pool, factors []float32, a Activation, x, z, gy tensor.Maps, gfactors []float32) {
	const op = "Gate.BackwardFactors"
	if !g.listens {
		g.beginFactors(op, factors, a, x, z, gy)
	}
	g.listens = false
	if gfactors == nil {
		g.run(p)
		return
	}
	tensor.Length(op, "gfactors", len(gfactors), len(factors))
	g.sum(p, gfactors)
}

func (g *Gate) BackwardData(p *threads.Pool, factors, lifts []float32, gy tensor.Maps, gx strips.Sink, add bool) {
	if lifts != nil {
		tensor.Length("Gate.BackwardData", "lifts", len(lifts), len(factors))
	}
	_, input := g.backward(Activation{}, gy, tensor.Maps{}, gy, gx.Maps, add) // the tilt is 0, so gy can stand for x
	g.begin("Gate.BackwardData", input, factors)
	g.set(planeScale, factors)
	g.set(planeLift, lifts)
	g.to = gx
	g.run(p)
}

// begin sets the pass, for the examples of a vector [N][C].
func (g *Gate) begin(op string, pass columnPass, vector []float32) {
	n := tensor.Examples(op, "a vector", len(vector), g.c)
	pass.check(op, n*g.area)
	for i := len(g.spans); i < n; i++ {
		g.spans = append(g.spans, &span{table: floats.Aligned(columnPlanes * g.plane)})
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

func (g *Gate) run(p *threads.Pool) {
	tasks := len(g.pass.spans) * g.pieces(g.area)
	if g.pass.sums() {
		g.partial = floats.GrownAligned(g.partial, tasks*g.c)
	}
	p.Run(tasks, (*gateJob)(g))
	g.pass, g.to = stripPass{}, strips.Sink{}
}

// sum runs a pass that sums, and adds the pieces of each example.
func (g *Gate) sum(p *threads.Pool, totals []float32) {
	g.run(p)
	for i := range len(totals) / g.c {
		addRows(p.Caller(), tensor.Plane(totals, i, g.c), tensor.Plane(g.partial, i, g.pieces(g.area)*g.c))
	}
}

// addRows sets sum to the first row of its length, and adds the others in order.
func addRows(th *threads.Thread, sum, rows []float32) {
	for rows = rows[copy(sum, rows):]; len(rows) > 0; rows = rows[len(sum):] {
		elementwise.AddTo(th, sum, rows[:len(sum)])
	}
}

// A gateJob computes one piece of one example per task.
type gateJob Gate

func (j *gateJob) Do(th *threads.Thread, task int) {
	pieces := j.pieces(j.area)
	u, i := j.pass.spans[task/pieces], task%pieces
	if !j.pass.sums() {
		pass, low := j.pass.columnPass, u.low+i*j.piece
		high := min(low+j.piece, u.high)
		pass.table = u.table
		pass.run(th, low, high, nil)
		j.to.Finished(th, strips.Strip{Pixel: low, Pixels: high - low, Channel: 0, Channels: j.c})
		return
	}
	j.pass.advance(th, u, i, j.piece)
	sums := tensor.Plane(u.pieces, i, 2*j.plane)
	if j.pass.form != formMoments {
		sums = sums[j.plane:] // of the products
	}
	addRows(th, tensor.Plane(j.partial, task, j.c), sums[:j.width()])
}
