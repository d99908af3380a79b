package nn

// uncutTaps is the largest kernel whose sums the kernels do not cut. A convolution adds each part of a cut sum
// to gx by itself, which rounds differently.
const uncutTaps = 256

// filterWindow removes the copy in front of a dense block's layer that begins with a depthwise
// convolution, as GhostNet's do.
var filterWindow = rewrite{
	name: "dense-window", when: forBoth,
	about: "a depthwise convolution reads the channels of a dense block without a copy",
	apply: func(s site) {
		d, ok := s.link(0).op.(*dense)
		if !ok {
			return
		}
		for _, c := range d.chains {
			if copies := c.links[0].layer == nil && freeEpilogue(c.links[0].op) != nil; copies && takesWindow(c.links[1].op) {
				c.links = c.links[1:]
				s.chain, s.i = c, 0
				s.mark(1)
			}
		}
	},
}

// takesWindow reports whether an operator is a convolution that may have windows as x and gx.
func takesWindow(op operator) bool {
	c, ok := op.(*conv)
	if f, folded := op.(*foldedConv); folded {
		c, ok = f.conv, true
	}
	return ok && c.plan.Algorithm() == "depthwise" && c.s.StrideH == 1 && c.s.KH*c.s.KW <= uncutTaps
}

// joinDense saves the copies of a dense block's input and of its gradient. It leaves out the network's
// own chain, where cuts and inference take the maps between any two links.
var joinDense = rewrite{
	name: "dense-input", when: forBoth,
	about: "the layer before an inner dense block writes into the block's output",
	apply: func(s site) {
		before, d, ok := pair[operator, *dense](s)
		if !ok || s.depth == 0 || !before.traits().windows {
			return
		}
		s.links[s.i].joins = true
		s.mark(2)
		from, supplies := before.(supplier)
		if !supplies || s.i < s.firstTrained() || len(d.chains) == 0 {
			return
		}
		if c, ok := d.chains[0].links[0].op.(*conv); ok { // it adds the last term to the gradient
			c.upstream = upstream{from, s.links[s.i]}
		}
	},
}
