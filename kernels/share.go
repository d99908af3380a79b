package kernels

import "fmt"

// Compact prepares c for calls of Forward with few examples and weights that do not change. It may
// then keep smaller weights, or ones that suit inputs with many zeros. The results do not change.
// Call it before Pack.
func (c *Convolution) Compact() {
	for _, a := range c.parts() {
		switch a := a.(type) {
		case *winograd:
			a.forth.makeCompact()
		case *direct:
			a.forth.planSparse()
		}
	}
}

// Share takes the place of Pack for Forward: c reads the packed weights of another plan of the same
// convolution. Both may then compute at the same time, but neither may be packed again.
func (c *Convolution) Share(from *Convolution) {
	if c.s != from.s {
		panic(fmt.Sprintf("kernels: Convolution.Share: %+v cannot use the weights of %+v", c.s, from.s))
	}
	packed := from.parts()
	for i, a := range c.parts() {
		switch a := a.(type) {
		case *winograd:
			a.forth.share(&packed[i].(*winograd).forth)
		case *direct:
			a.forth.share(&packed[i].(*direct).forth)
		case *depthwise:
			a.forth = packed[i].(*depthwise).forth
		}
	}
}

// parts returns the algorithm of each group.
func (c *Convolution) parts() []algorithm {
	if g, ok := c.algorithm.(*grouped); ok {
		return g.all()
	}
	return []algorithm{c.algorithm}
}

// fixedWeights is how many weights Fix packs at most. A copy of more would cost too much memory.
const fixedWeights = 4 << 20

// Fix prepares l for calls of Forward with few examples and weights that do not change. Pack then
// packs even weights that exceed the cache, so that the kernel vectorises over outputs: a single
// example cannot fill a vector. The results do not change. Call it before Pack or Share.
func (l *FullyConnected) Fix() {
	if l.s.O >= 16 && l.s.Weights() <= fixedWeights {
		l.small = newLinearCorrelation(l.s)
	}
}

// Share is to a FullyConnected what Convolution.Share is to a Convolution.
func (l *FullyConnected) Share(from *FullyConnected) {
	if l.s != from.s {
		panic(fmt.Sprintf("kernels: FullyConnected.Share: %+v cannot use the weights of %+v", l.s, from.s))
	}
	if l.small != nil {
		l.small.share(from.small)
	}
}

func (c *correlation) share(from *correlation) {
	c.isa, c.sparse, c.pieces, c.panels = from.isa, from.sparse, from.pieces, from.panels
}

func (q *winogradPass) share(from *winogradPass) {
	q.isa, q.compact, q.blockTiles, q.u = from.isa, from.compact, from.blockTiles, from.u
}
