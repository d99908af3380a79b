package kernels

import (
	"testing"

	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/test/kerneltest"
	"convoy/kernels/internal/winograd"
)

// A plan that shares compact weights has the bits of one that has transformed its own.
func TestCompactWeightsAreShared(t *testing.T) {
	for i, s := range []Conv{
		squareConv(16, 9, 35, 3, 1, 1),
		squareConv(161, 3, 17, 3, 1, 1), // chains of 81 and 80 channels
		{C: 36, H: 7, W: 5, O: 42, KH: 3, KW: 3, StrideH: 1, StrideW: 1, PadH: 1, PadW: 1, Groups: 2},
	} {
		const n = 2
		z := kerneltest.Noise(i)
		x, w, b, before := maps(z.Floats, n*s.H*s.W, s.C, 0), z.Floats(s.Weights()), z.Floats(s.O), maps(z.Floats, n*s.OutH()*s.OutW(), s.O, i)
		p, plain, want := newPool(t, 1+i), newWinogradPlan(s, false, false), before.clone()
		plain.Pack(p, w, false)
		plain.Forward(p, n, x, b, true, want)
		kerneltest.EachISA(t, func(t *testing.T) {
			packed, c, got := newWinogradPlan(s, false, true), newWinogradPlan(s, false, false), before.clone()
			parts := []convAlgorithm{packed.algorithm}
			if g, ok := packed.algorithm.(*perGroupConvolution); ok {
				parts = g.planAllGroups()
			}
			for _, a := range parts {
				q := &a.(*winograd.Plan).ForwardPass
				q.TransformsWeightsOnTheFly, q.GEMMKernels = true, gemm.Active()
			}
			packed.Pack(p, w, false)
			c.Share(packed)
			c.Forward(p, n, x, b, true, got)
			kerneltest.AssertSameBits(t, name(s), got.V, want.V)
		})
	}
	kerneltest.MustPanic(t, "another convolution", func() { NewConvolution(convs[0], true).Share(NewConvolution(convs[1], true)) })
}
