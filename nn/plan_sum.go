package nn

var fuseResidualAdd = graphRewrite{
	name: "sum", modes: forTrainingAndInference,
	description: "the normalisation or scaling at the end of a residual block adds the shortcut",
	apply: func(s rewriteSite) {
		if res, ok := s.nodeAt(0).op.(*residualOp); ok && res.epilogueBeforeAdd() != nil {
			res.fuseAddIntoPreviousOp(s)
		}
	},
}

// epilogueBeforeAdd returns the epilogue that could take over from the last operator of main, or nil.
func (s *residualOp) epilogueBeforeAdd() *epilogue {
	if n := len(s.mainBranch.nodes); n > 1 {
		return epilogueWithoutActivation(s.mainBranch.nodes[n-2].op)
	}
	return nil
}

// fuseAddIntoPreviousOp moves the sum to epilogueBeforeAdd, and removes the operator that had it.
func (s *residualOp) fuseAddIntoPreviousOp(at rewriteSite) {
	e := s.epilogueBeforeAdd()
	*e, s.addEpilogue = *s.addEpilogue, e
	at.opChain, at.nodeIndex = s.mainBranch, len(s.mainBranch.nodes)-2
	at.fuseNodes(2, at.nodeAt(0).op)
}
