package nn

// moveAvgPoolBeforeConv is the graph rewrite that swaps a bias-free 1×1
// convolution with the average pooling after it, as in DenseNet's transition
// layers. Both layers are linear, so the function stays the same, and the
// convolution has fewer pixels to compute.
var moveAvgPoolBeforeConv = graphRewrite{
	name: "pool-first", modes: forTrainingAndInference, changesRounding: true,
	description: "average pooling runs before the 1×1 convolution that it follows",
	apply: func(s rewriteSite) {
		mix, pool, ok := matchOpPair[*convOp, *avgPoolOp](s)
		if !ok || s.net.options.Direct || !mix.geometry.NoBias || !mix.geometry.Pointwise() {
			return
		}
		first, second := s.nodes[s.nodeIndex], s.nodes[s.nodeIndex+1]
		pool.geometry.C, mix.geometry.H, mix.geometry.W = mix.geometry.C, second.outShape.H, second.outShape.W
		mix.kernelPlan = s.net.options.newConvPlan(mix.geometry)
		second.inShape, second.outShape, first.inShape, first.outShape = first.inShape, pool.outShape(), pool.outShape(), second.outShape
		s.nodes[s.nodeIndex], s.nodes[s.nodeIndex+1] = second, first
		s.recordRewrite(2)
	},
}
