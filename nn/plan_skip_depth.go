package nn

import "convoy/kernels"

// skipDepth leaves out the stochastic depth at the end of a residual's main branch where it drops
// nothing, if the operator before it can compute the sum instead.
var skipDepth = rewrite{
	name: "skip-depth", when: forBoth,
	about: "stochastic depth is left out; in training only for evaluations",
	apply: func(s site) {
		res, ok := s.link(0).op.(*residual)
		if !ok || res.beforeSum() == nil {
			return
		}
		switch _, drops := res.main.last().(*randomFactors); {
		case drops && s.purpose == forInference:
			res.passSum(s)
		case drops:
			s.fuse(1, skippingResidual{res})
		}
	},
}

// skippingResidual does what passSum does, but only for the length of an evaluation's forward pass.
type skippingResidual struct{ *residual }

func (s skippingResidual) forward(r *run, x, y kernels.Maps) {
	if !r.training {
		links, sum, e := s.main.links, s.sum, s.beforeSum()
		defer func(own epilogue) { s.main.links, s.sum, *e = links, sum, own }(*e)
		s.main.links, s.sum, *e = links[:len(links)-1], e, *sum
	}
	s.residual.forward(r, x, y)
}
