package kernels

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A separateGroups is a convolution in groups. Each group is a convolution of its own
// between windows of the channels of x and of y, with its own rows of the
// weights. The algorithm follows from a group's geometry. The groups run one
// after the other, and all threads share the work of each.
type separateGroups struct {
	s      tensor.Conv // the shape of one group
	count  int
	choose func(s tensor.Conv) algorithm
	groups []algorithm // only the first, until all is called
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

func (g *separateGroups) Pack(p *threads.Pool, w []float32, backward bool) {
	for i, a := range g.all() {
		a.Pack(p, tensor.Plane(w, i, g.s.Weights()), backward)
	}
}

func (g *separateGroups) Forward(p *threads.Pool, n int, x strips.Input, e tensor.Epilogue, y strips.Sink) {
	if n == 0 {
		return // empty maps have no windows
	}
	bias := e.Bias
	for i, a := range g.all() {
		if bias != nil {
			e.Bias = bias[i*g.s.O:]
		}
		a.Forward(p, n, strips.Input{Maps: x.Window(i * g.s.C)}, e, strips.Sink{Maps: y.Window(i * g.s.O)})
	}
}

func (g *separateGroups) Backward(p *threads.Pool, n int, x, gy strips.Input, cuts []int, gw, gb []float32, gx strips.Sink, add bool) {
	outputs := func(i int) strips.Input { return strips.Input{Maps: gy.Window(i * g.s.O)} }
	for i := 0; gw != nil && i < g.count; i++ {
		var bias []float32
		if gb != nil {
			bias = tensor.Plane(gb, i, g.s.O)
		}
		g.all()[i].Backward(p, n, strips.Input{Maps: x.Window(i * g.s.C)}, outputs(i), cuts, tensor.Plane(gw, i, g.s.Weights()), bias, strips.Sink{}, false)
	}
	for i := 0; gx.V != nil && n > 0 && i < g.count; i++ {
		g.all()[i].Backward(p, n, strips.Input{}, outputs(i), nil, nil, nil, strips.Sink{Maps: gx.Window(i * g.s.C)}, add)
	}
}

func (*separateGroups) Strips() bool               { return false }
func (*separateGroups) Fuses(tensor.Epilogue) bool { return false }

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
