package nn

// fuseReLUGradIntoPool saves a pass over the gradient: none passes where a window's maximum is ReLU's 0.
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
