package kernels

// A grouped is a convolution in groups. Each group is a convolution of its own
// between windows of the channels of x and of y, with its own rows of the
// weights. The algorithm follows from a group's geometry. The groups run one
// after the other, and all threads share the work of each.
type grouped struct {
	s      Conv // the shape of one group
	count  int
	choose func(s Conv) algorithm
	groups []algorithm // only the first, until all is called
}

// newGroups plans s. choose returns the algorithm for one group.
func newGroups(s Conv, choose func(s Conv) algorithm) algorithm {
	if s.groups() == 1 {
		return choose(s.group())
	}
	return &grouped{s: s.group(), count: s.Groups, choose: choose, groups: []algorithm{choose(s.group())}}
}

// all returns the algorithm of each group.
func (g *grouped) all() []algorithm {
	for len(g.groups) < g.count {
		g.groups = append(g.groups, g.choose(g.s))
	}
	return g.groups
}

// input and output return a group's window of maps of all channels.
func (g *grouped) input(m Maps, i int) Maps { return m.Window(i * g.s.C) }

func (g *grouped) output(m Maps, i int) Maps { return m.Window(i * g.s.O) }

// bias returns a group's part of a vector of all outputs, or nil if b is nil.
func (g *grouped) bias(b []float32, i int) []float32 {
	if b == nil {
		return nil
	}
	return plane(b, i, g.s.O)
}

func (g *grouped) name() string { return g.groups[0].name() }

func (g *grouped) pack(p *Pool, w []float32, backward bool) {
	for i, a := range g.all() {
		a.pack(p, plane(w, i, g.s.Weights()), backward)
	}
}

func (g *grouped) forward(p *Pool, n int, x Maps, b []float32, relu bool, y Maps) {
	if n == 0 {
		return // empty maps have no windows
	}
	for i, a := range g.all() {
		a.forward(p, n, g.input(x, i), g.bias(b, i), relu, g.output(y, i))
	}
}

func (g *grouped) backwardData(p *Pool, n int, gy, gx Maps, add bool) {
	if n == 0 {
		return
	}
	for i, a := range g.all() {
		a.backwardData(p, n, g.output(gy, i), g.input(gx, i), add)
	}
}

func (g *grouped) backwardWeights(p *Pool, x, gy Maps, cuts []int, gw, gb []float32) {
	for i, a := range g.all() {
		a.backwardWeights(p, g.input(x, i), g.output(gy, i), cuts, plane(gw, i, g.s.Weights()), g.bias(gb, i))
	}
}

func (g *grouped) bytes(cuts []int) int { return g.count * g.groups[0].bytes(cuts) }
