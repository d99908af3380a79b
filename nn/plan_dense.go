package nn

// elideDenseBlockInputCopy is the graph rewrite that lets the operator before a
// DenseNet block write directly into the block's output. That saves copying the
// block's input and its gradient. The rewrite skips the top-level chain, where
// the feature cache and inference may read the feature maps between any two
// nodes.
var elideDenseBlockInputCopy = graphRewrite{
	name: "dense-input", modes: forTrainingAndInference,
	description: "the layer before an inner dense block writes into the block's output",
	apply: func(s rewriteSite) {
		before, _, ok := matchOpPair[operator, *denseNetBlockOp](s)
		if !ok || s.nestingDepth == 0 || !before.traits().acceptsStridedOutput {
			return
		}
		s.nodes[s.nodeIndex].writesIntoNextNodesOutput = true
		s.recordRewrite(2)
	},
}
