package nn

// maskInPool saves a pass over the gradient: none passes where a window's maximum is ReLU's 0.
var maskInPool = rewrite{
	name: "pool-mask", when: forTraining,
	about: "max pooling applies the derivative of the convolution's ReLU",
	apply: func(s site) {
		if c, pool, ok := pair[*conv, *maxPool](s); ok && c.relu {
			c.masked, pool.s.ReLU = true, true
			s.mark(2)
		}
	},
}
