package nn

import "convoy/kernels"

// foldPadIntoConv is the graph rewrite that merges a zero-padding layer into
// the depthwise convolution after it. That saves the copies for TensorFlow's
// asymmetric "same" padding, which take about as long as the convolution
// itself. The convolution also becomes adjacent to the layer before the
// padding, so later rewrites can fuse the two.
var foldPadIntoConv = graphRewrite{
	name: "fold-pad", modes: forTrainingAndInference,
	description: "a depthwise convolution adds the zeros of the padding before it",
	apply: func(s rewriteSite) {
		pad, c, ok := matchOpPair[*padOp, *convOp](s)
		if f, folded := s.nodeAt(1).op.(*convBatchNormOp); folded {
			c, ok = f.conv, pad != nil
		}
		if !ok || s.wouldFuseHeadLayer(2) {
			return
		}
		if joined, ok := foldPaddingIntoGeometry(c.geometry, pad.geometry); ok {
			c.geometry, c.kernelPlan = joined, s.net.options.newConvPlan(joined)
			s.nodes[s.nodeIndex].forwardOnlyOp = s.nodeAt(1).forwardOnlyOp
			s.fuseNodes(2, s.nodeAt(1).op)
		}
	},
}

// foldPaddingIntoGeometry returns the geometry of convolution s with the
// preceding padding p included. The second result reports whether the kernels
// support that geometry.
func foldPaddingIntoGeometry(s kernels.Conv, p kernels.Pad2D) (kernels.Conv, bool) {
	s.H, s.PadH, s.ExtraH = p.H, s.PadH+p.Top, p.Bottom-p.Top
	s.W, s.PadW, s.ExtraW = p.W, s.PadW+p.Left, p.Right-p.Left
	addsZeros := p.Mode == kernels.PadZeros && p.Top >= 0 && p.Left >= 0
	return s, addsZeros && s.TakesExtra() && s.Check() == nil
}
