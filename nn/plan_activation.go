package nn

import (
	"slices"

	"convoy/kernels"
)

// A fusableActivation layer is an activation that an epilogue can compute.
type fusableActivation interface {
	fusedActivation() kernels.FusedActivation
}

// fuseActivation moves an activation into the epilogue before it. One that follows a residual moves
// to the end of its main branch, where it finds the epilogue of the sum.
var fuseActivation = graphRewrite{
	name: "activation", modes: forTrainingAndInference,
	description: "a normalisation, scaling or sum computes the activation behind it",
	apply: func(s rewriteSite) {
		next, ok := s.nodeAt(1).firstLayer.(fusableActivation)
		if !ok {
			return
		}
		op := s.nodeAt(0).op
		if res, ok := op.(*residualOp); ok {
			res.mainBranch.nodes = append(res.mainBranch.nodes, s.nodes[s.nodeIndex+1])
			s.nodes = slices.Delete(s.nodes, s.nodeIndex+1, s.nodeIndex+2)
		} else if e := epilogueWithoutActivation(op); e != nil {
			e.activation = next.fusedActivation()
			s.fuseNodes(2, op)
		}
	},
}
