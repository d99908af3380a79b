package nn

import "convoy/kernels"

// skipStochasticDepthInEval is the graph rewrite that bypasses the stochastic depth
// at the end of a residual block's main branch in evaluation and inference,
// where it drops nothing. The rewrite applies only if the preceding operator
// can take over the residual addition.
var skipStochasticDepthInEval = graphRewrite{
	name: "skip-depth", modes: forTrainingAndInference,
	description: "stochastic depth is left out; in training only for evaluations",
	apply: func(s rewriteSite) {
		res, ok := s.nodeAt(0).op.(*residualOp)
		if !ok || res.epilogueThatCanFuseAdd() == nil {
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

// stochasticDepthResidualOp is a residual block whose main branch ends in
// stochastic depth. During an evaluation's forward pass, it temporarily removes
// the stochastic depth and moves the residual addition into the preceding
// operator. Training runs the whole block.
type stochasticDepthResidualOp struct{ *residualOp }

func (s stochasticDepthResidualOp) forward(r *runContext, x, y kernels.Maps) {
	if !r.training {
		nodes, sum, e := s.mainBranch.nodes, s.shortcutAddEpilogue, s.epilogueThatCanFuseAdd()
		defer func(own epilogue) { s.mainBranch.nodes, s.shortcutAddEpilogue, *e = nodes, sum, own }(*e)
		s.mainBranch.nodes, s.shortcutAddEpilogue, *e = nodes[:len(nodes)-1], e, *sum
	}
	s.residualOp.forward(r, x, y)
}
