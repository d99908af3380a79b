package nn

// fuseReLUGradIntoPool is the graph rewrite that lets a max pooling's backward
// pass apply the derivative of the preceding convolution's ReLU. The pooling
// passes no gradient where a window's maximum is 0, which saves a separate pass
// over the gradient.
var fuseReLUGradIntoPool = graphRewrite{
	name: "pool-mask", modes: forTraining,
	description: "max pooling applies the derivative of the convolution's ReLU",
	apply: func(s rewriteSite) {
		if c, pool, ok := matchOpPair[*convOp, *maxPoolOp](s); ok && c.fusesReLU {
			c.nextOpAppliesReLUGrad, pool.geometry.ReLU = true, true
			s.recordRewrite(2)
		}
	},
}
