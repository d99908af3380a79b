package nn

// elideDenseBlockInputCopy saves the copies of a dense block's input and of its gradient. It leaves out the network's
// own chain, where cuts and inference take the maps between any two links.
var elideDenseBlockInputCopy = graphRewrite{
	name: "dense-input", modes: forTrainingAndInference,
	description: "the layer before an inner dense block writes into the block's output",
	apply: func(s rewriteSite) {
		before, _, ok := matchOpPair[operator, *denseBlockOp](s)
		if !ok || s.nestingDepth == 0 || !before.traits().acceptsStridedOutput {
			return
		}
		s.nodes[s.nodeIndex].writesIntoNextOutput = true
		s.recordRewrite(2)
	},
}
