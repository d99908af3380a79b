package nn

import "convoy/kernels"

// computeStrips lets convolutions run the passes of their neighbours. It takes only pairs that the
// backward pass reaches, so no Cut parts one.
var computeStrips = rewrite{
	name: "strips", when: forTraining,
	about: "a convolution runs the passes of the normalisations and gates around it while the maps are in the cache",
	apply: func(s site) {
		if s.i < s.firstTrained() {
			return
		}
		before := s.links[s.i]
		if from, c, ok := pair[supplier, *conv](s); ok && c.plan.Strips() {
			c.upstream, c.supplied, before.over = upstream{from, before}, from.supply(), true
			s.mark(2)
		}
		if from, gate, ok := pair[supplier, *squeezeExcite](s); ok { // it reads its input too often to compute it each time
			gate.upstream = upstream{from, before}
			s.mark(2)
		}
		if c, to, ok := pair[*conv, receiver](s); ok {
			c.receiver = to
			if !c.relu { // whose derivative needs a stored gradient
				c.received = to.receive()
			}
			s.mark(2)
		}
	},
}

// A supplier is an operator whose output the convolution behind it can compute strip by strip,
// while it loads its input. The convolution also begins the supplier's backward pass.
type supplier interface {
	// supply stops the operator from storing its output, and returns where forward leaves it instead.
	supply() *kernels.Source
	outputGradient(r *run, x, gy kernels.Maps) kernels.Sink
}

// A receiver is an operator whose forward pass the convolution before it can begin, and whose
// backward pass that convolution can finish.
type receiver interface {
	// receive stops the operator from storing gx, and returns where backward leaves it instead.
	receive() *kernels.Source
	input(r *run, x kernels.Maps) kernels.Sink
}

// An upstream is the supplier before an operator, if there is one.
type upstream struct {
	supplier supplier
	link     *link
}

// neighbours are the operators whose passes a convolution runs. Each may be nil.
type neighbours struct {
	upstream
	supplied *kernels.Source
	receiver receiver
	received *kernels.Source
}

// source returns what a neighbour left in place of m, if there is a neighbour.
func source(left *kernels.Source, m kernels.Maps) kernels.Source {
	if left != nil {
		return *left
	}
	return kernels.Source{Maps: m}
}

func (n *neighbours) output(r *run, y kernels.Maps) kernels.Sink {
	if n.receiver != nil {
		return n.receiver.input(r, y)
	}
	return kernels.Sink{Maps: y}
}

func (u *upstream) inputGradient(r *run, gx kernels.Maps) kernels.Sink {
	if u.supplier != nil {
		return u.supplier.outputGradient(r, u.link.x, gx)
	}
	return kernels.Sink{Maps: gx}
}

// unstored has the results that an operator leaves to the convolutions around it.
type unstored struct {
	supplies, receives bool
	y, gx              kernels.Source // of this pass
}

func (u *unstored) supply() *kernels.Source {
	u.supplies = true
	return &u.y
}

func (u *unstored) receive() *kernels.Source {
	u.receives = true
	return &u.gx
}
