package gpu

import (
	"convoy/kernels"
	"convoy/kernels/internal/norm"
)

// SupportsLRN reports whether the GPU has kernels for a local response normalisation. They compute only
// AlexNet's exponent of 0.75, which needs no logarithm.
func SupportsLRN(l kernels.LRN) bool { return l.Beta == norm.SquareRootsBeta }

// An lrnWindow holds the constants of the denominator, as lrn.cl describes.
type lrnWindow struct {
	before, after    int
	alphaOverSize, k float32
}

func newLRNWindow(l kernels.LRN) lrnWindow {
	if !SupportsLRN(l) {
		panic("gpu: local response normalisation with an exponent other than 0.75")
	}
	return lrnWindow{l.Size / 2, (l.Size - 1) / 2, norm.LRN(l).AlphaOverSize(), l.K}
}

// LRNForward normalises c channels of each pixel of x. y must not overlap x.
func LRNForward(s *Stream, l kernels.LRN, pixels, c int, x, y Maps) {
	s.forEach("lrn.lrnForward", pixels*c, newDivisor(c), newLRNWindow(l), x, y)
}

// LRNBackward computes the input gradient gx from the input x and the output gradient gy. gx may be gy.
func LRNBackward(s *Stream, l kernels.LRN, pixels, c int, x, gy, gx Maps) {
	window, terms := newLRNWindow(l), Maps{V: scratch[float32](s, 0, pixels*c), Pitch: c}
	s.forEach("lrn.lrnGradientTerms", pixels*c, newDivisor(c), window, x, gy, terms, gx)
	s.forEach("lrn.lrnAddCrossChannelTerms", pixels*c, newDivisor(c), window, norm.LRN(l).CrossChannelGradScale(), x, terms, gx)
}
