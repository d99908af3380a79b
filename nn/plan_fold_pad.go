package nn

import "convoy/kernels"

// foldPad saves the copies of TensorFlow's "same" padding, which has one more row below than above.
// A depthwise convolution takes about as long as those copies. It also becomes the neighbour of the layer
// before the padding, so that later rewrites can join the two.
var foldPad = rewrite{
	name: "fold-pad", when: forBoth,
	about: "a depthwise convolution adds the zeros of the padding before it",
	apply: func(s site) {
		pad, c, ok := pair[*padding, *conv](s)
		if f, folded := s.link(1).op.(*foldedConv); folded {
			c, ok = f.conv, pad != nil
		}
		if !ok || s.hidesFeatures(2) {
			return
		}
		if joined, ok := withPadding(c.s, pad.s); ok {
			c.s, c.plan = joined, s.net.options.convolution(joined)
			s.links[s.i].standIn = s.link(1).standIn
			s.fuse(2, s.link(1).op)
		}
	},
}

// withPadding returns the convolution that includes the padding of its input, if the kernels have one.
func withPadding(s kernels.Conv, p kernels.Pad2D) (kernels.Conv, bool) {
	s.H, s.PadH, s.ExtraH = p.H, s.PadH+p.Top, p.Bottom-p.Top
	s.W, s.PadW, s.ExtraW = p.W, s.PadW+p.Left, p.Right-p.Left
	addsZeros := p.Mode == kernels.PadZeros && p.Top >= 0 && p.Left >= 0
	return s, addsZeros && s.TakesExtra() && s.Check() == nil
}
