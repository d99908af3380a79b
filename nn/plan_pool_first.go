package nn

// poolFirst exchanges a 1×1 convolution without a bias and the average pooling behind it, as between
// DenseNet's blocks. Both are linear, so the function is the same, and the convolution has fewer
// pixels to compute.
var poolFirst = rewrite{
	name: "pool-first", when: forBoth, decidesBits: true,
	about: "average pooling runs before the 1×1 convolution that it follows",
	apply: func(s site) {
		mix, pool, ok := pair[*conv, *avgPool](s)
		if !ok || s.net.options.Direct || !mix.s.NoBias || !mix.s.Pointwise() {
			return
		}
		first, second := s.links[s.i], s.links[s.i+1]
		pool.s.C, mix.s.H, mix.s.W = mix.s.C, second.out.H, second.out.W
		mix.plan = s.net.options.convolution(mix.s)
		second.in, second.out, first.in, first.out = first.in, pool.out(), pool.out(), second.out
		s.links[s.i], s.links[s.i+1] = second, first
		s.mark(2)
	},
}
