package nn

import (
	"slices"

	"convoy/kernels"
)

// A fusableActivation is an activation layer that the preceding operator can
// apply in its epilogue.
type fusableActivation interface {
	fusedActivation() kernels.FusedActivation
}

// fuseActivation is the graph rewrite that moves an activation into the
// epilogue of the preceding operator. An activation after a residual block
// first moves to the end of the block's main branch, where it is fused with the
// residual addition.
var fuseActivation = graphRewrite{
	name: "activation", modes: forTrainingAndInference,
	description: "a normalisation, scaling or sum computes the activation behind it",
	apply: func(s rewriteSite) {
		next, ok := s.nodeAt(1).firstSourceLayer.(fusableActivation)
		if !ok {
			return
		}
		op := s.nodeAt(0).op
		if res, ok := op.(*residualOp); ok {
			res.mainBranch.nodes = append(res.mainBranch.nodes, s.nodes[s.nodeIndex+1])
			s.nodes = slices.Delete(s.nodes, s.nodeIndex+1, s.nodeIndex+2)
		} else if e := epilogueIfNoActivationYet(op); e != nil {
			e.activation = next.fusedActivation()
			s.fuseNodes(2, op)
		}
	},
}
