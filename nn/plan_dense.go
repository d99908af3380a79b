package nn

// joinDense saves the copies of a dense block's input and of its gradient. It leaves out the network's
// own chain, where cuts and inference take the maps between any two links.
var joinDense = rewrite{
	name: "dense-input", when: forBoth,
	about: "the layer before an inner dense block writes into the block's output",
	apply: func(s site) {
		before, _, ok := pair[operator, *dense](s)
		if !ok || s.depth == 0 || !before.traits().windows {
			return
		}
		s.links[s.i].joins = true
		s.mark(2)
	},
}
