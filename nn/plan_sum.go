package nn

var fuseResidualAdd = graphRewrite{
	name: "sum", modes: forTrainingAndInference,
	description: "the normalisation or scaling at the end of a residual block adds the shortcut",
	apply: func(s rewriteSite) {
		if res, ok := s.nodeAt(0).op.(*residualOp); ok && res.epilogueThatCanFuseAdd() != nil {
			res.fuseAddIntoPreviousOp(s)
		}
	},
}

// epilogueThatCanFuseAdd returns the epilogue of the main branch's second-to-last
// operator, if that epilogue can take over the residual addition from the last
// operator. Otherwise it returns nil.
func (op *residualOp) epilogueThatCanFuseAdd() *epilogue {
	if n := len(op.mainBranch.nodes); n > 1 {
		return epilogueIfNoActivationYet(op.mainBranch.nodes[n-2].op)
	}
	return nil
}

// fuseAddIntoPreviousOp moves the residual addition into the epilogue of the
// main branch's second-to-last operator, and removes the last operator, which
// did the addition.
func (op *residualOp) fuseAddIntoPreviousOp(at rewriteSite) {
	e := op.epilogueThatCanFuseAdd()
	*e, op.shortcutAddEpilogue = *op.shortcutAddEpilogue, e
	at.opChain, at.nodeIndex = op.mainBranch, len(op.mainBranch.nodes)-2
	at.fuseNodes(2, at.nodeAt(0).op)
}
