package kernels

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// separateGroups computes each group as a convolution of its own, between windows of the channels
// of x and of y, with its own rows of the weights. It serves the groups that package interleaved does not:
// wide ones, and those that take Winograd's algorithm or integers.
type separateGroups struct {
	s      tensor.Conv // the shape of one group
	count  int
	choose func(s tensor.Conv) algorithm
	groups []algorithm // only the first, until all is called
	call   groupCall
}

// A groupCall is the arguments of a call for all groups, and what computes one group.
type groupCall struct {
	compute  func(g *separateGroups, p *threads.Pool, group int)
	runs     split.Partition // divides the groups among tasks
	n        int
	x, y, gx tensor.Maps // y is gy in Backward
	e        tensor.Epilogue
	cuts     []int
	w, gb    []float32 // w is gw in Backward
	backward bool      // of Pack
}

// newGroups plans s, which has several groups. choose returns the algorithm for one group.
func newGroups(s tensor.Conv, choose func(s tensor.Conv) algorithm) algorithm {
	return &separateGroups{s: s.Group(), count: s.Groups, choose: choose, groups: []algorithm{choose(s.Group())}}
}

// all returns the algorithm of each group.
func (g *separateGroups) all() []algorithm {
	for len(g.groups) < g.count {
		g.groups = append(g.groups, g.choose(g.s))
	}
	return g.groups
}

func (g *separateGroups) Name() string { return g.groups[0].Name() }

func (g *separateGroups) Integers() (bool, bool, bool) { return g.groups[0].Integers() }

// run computes all groups. Threads take different groups if that keeps them busy, and else share each.
func (g *separateGroups) run(p *threads.Pool, call groupCall) {
	g.call = call
	n, threads := len(g.all()), p.Threads()
	if threads > 1 && n >= 4 && split.Balanced(n, threads) {
		g.call.runs = split.Partition{N: n, Parts: min(n, threads)}
		p.Run(g.call.runs.Parts, g)
	} else {
		for i := range n {
			call.compute(g, p, i)
		}
	}
	g.call = groupCall{}
}

// Do computes successive groups.
func (g *separateGroups) Do(th *threads.Thread, task int) {
	for i := g.call.runs.From(task); i < g.call.runs.From(task+1); i++ {
		g.call.compute(g, th.Alone(), i)
	}
}

func (g *separateGroups) Pack(p *threads.Pool, w []float32, backward bool) {
	g.run(p, groupCall{compute: (*separateGroups).pack, w: w, backward: backward})
}

func (g *separateGroups) pack(p *threads.Pool, i int) {
	g.groups[i].Pack(p, tensor.Plane(g.call.w, i, g.s.Weights()), g.call.backward)
}

func (g *separateGroups) Forward(p *threads.Pool, n int, x strips.Input, e tensor.Epilogue, y strips.Sink) {
	if n > 0 { // empty maps have no windows
		g.run(p, groupCall{compute: (*separateGroups).forward, n: n, x: x.Maps, y: y.Maps, e: e})
	}
}

func (g *separateGroups) forward(p *threads.Pool, i int) {
	c, e := &g.call, g.call.e
	if e.Bias != nil {
		e.Bias = e.Bias[i*g.s.O:]
	}
	if e.Shortcut.V != nil {
		e.Shortcut = e.Shortcut.Window(i * g.s.O)
	}
	g.groups[i].Forward(p, c.n, strips.Input{Maps: c.x.Window(i * g.s.C)}, e, strips.Sink{Maps: c.y.Window(i * g.s.O)})
}

func (g *separateGroups) Backward(p *threads.Pool, n int, x, gy strips.Input, cuts []int, gw, gb []float32, gx strips.Sink, add bool) {
	if n > 0 {
		g.run(p, groupCall{
			compute: (*separateGroups).backward, n: n, x: x.Maps, y: gy.Maps, gx: gx.Maps,
			e: tensor.Epilogue{Add: add}, cuts: cuts, w: gw, gb: gb,
		})
	}
}

func (g *separateGroups) backward(p *threads.Pool, i int) {
	c := g.call
	if c.w != nil {
		c.x, c.w = c.x.Window(i*g.s.C), tensor.Plane(c.w, i, g.s.Weights())
	}
	if c.gb != nil {
		c.gb = tensor.Plane(c.gb, i, g.s.O)
	}
	if c.gx.V != nil {
		c.gx = c.gx.Window(i * g.s.C)
	}
	gy := strips.Input{Maps: c.y.Window(i * g.s.O)}
	g.groups[i].Backward(p, c.n, strips.Input{Maps: c.x}, gy, c.cuts, c.w, c.gb, strips.Sink{Maps: c.gx}, c.e.Add)
}

func (*separateGroups) Strips() bool { return false }

// Fuses always asks for a shortcut too, because without strips no sink can add it.
func (g *separateGroups) Fuses(e tensor.Epilogue) bool {
	e.Shortcut.V = []float32{}
	return g.groups[0].Fuses(e)
}

func (g *separateGroups) Compact() {
	for _, a := range g.all() {
		a.Compact()
	}
}

func (g *separateGroups) Share(from any) {
	for i, a := range g.all() {
		a.Share(from.(*separateGroups).all()[i])
	}
}

func (g *separateGroups) Multiplications() (int, int, int) {
	forward, data, weights := g.groups[0].Multiplications()
	return g.count * forward, g.count * data, g.count * weights
}

func (g *separateGroups) Bytes(cuts []int) int { return g.count * g.groups[0].Bytes(cuts) }
