package nn

import "convoy/kernels"

// skipStochasticDepth leaves out the stochastic depth at the end of a residual's main branch where it drops
// nothing, if the operator before it can compute the sum instead.
var skipStochasticDepth = graphRewrite{
	name: "skip-depth", modes: forTrainingAndInference,
	description: "stochastic depth is left out; in training only for evaluations",
	apply: func(s rewriteSite) {
		res, ok := s.nodeAt(0).op.(*residualOp)
		if !ok || res.epilogueBeforeAdd() == nil {
			return
		}
		switch _, drops := res.mainBranch.lastOp().(*structuredDropoutOp); {
		case drops && s.mode == forInference:
			res.fuseAddIntoPreviousOp(s)
		case drops:
			s.fuseNodes(1, stochasticDepthResidualOp{res})
		}
	},
}

// stochasticDepthResidualOp does what fuseAddIntoPreviousOp does, but only for the length of an evaluation's forward pass.
type stochasticDepthResidualOp struct{ *residualOp }

func (s stochasticDepthResidualOp) forward(r *runContext, x, y kernels.Maps) {
	if !r.training {
		links, sum, e := s.mainBranch.nodes, s.addEpilogue, s.epilogueBeforeAdd()
		defer func(own epilogue) { s.mainBranch.nodes, s.addEpilogue, *e = links, sum, own }(*e)
		s.mainBranch.nodes, s.addEpilogue, *e = links[:len(links)-1], e, *sum
	}
	s.residualOp.forward(r, x, y)
}
