package kernels

import (
	"testing"

	"convoy/kernels/internal/direct"
	"convoy/kernels/internal/test/kerneltest"
)

func TestPooledConvolution(t *testing.T) {
	for i, c := range []struct {
		conv                Conv
		kernel, stride, pad int
	}{
		{squareConv(3, 21, 16, 7, 2, 3), 3, 2, 1},
		{squareConv(2, 12, 5, 3, 1, 0), 2, 2, 0},
		{squareConv(2, 11, 17, 1, 1, 0), 2, 3, 1},
		{squareConv(1, 9, 3, 2, 1, 1), 5, 1, 2},
	} {
		const n = 2
		z, s := kerneltest.Noise(i), c.conv
		pooled := Pool2D{C: s.O, H: s.OutH(), W: s.OutW(), KH: c.kernel, KW: c.kernel, StrideH: c.stride, StrideW: c.stride, PadH: c.pad, PadW: c.pad}
		x, w, b := maps(z.Floats, n*s.H*s.W, s.C, 0), z.Floats(s.Weights()), z.Floats(s.O)
		between, before := maps(kerneltest.NaNBuffer, n*pooled.H*pooled.W, s.O, 0), maps(z.Floats, n*pooled.OutH()*pooled.OutW(), s.O, i%2*3)
		kerneltest.EachISA(t, func(t *testing.T) {
			p, conv, want, got := newPool(t, 1+i%3), NewConvolution(s, true), before.clone(), before.clone()
			conv.Pack(p, w, false)
			conv.Forward(p, n, x, b, i%2 == 0, between)
			MaxPoolForward(p, pooled, n, between, want, nil)
			strips := &PooledConvolution{conv, pooled, direct.NewFusedConvMaxPool(conv.algorithm.(*direct.Plan), pooled.toInternal())}
			strips.plan.PooledRowsPerStrip = 1 + (i+1)%3
			strips.Forward(p, n, x, b, i%2 == 0, got)
			kerneltest.AssertSameBits(t, name(c), got.V, want.V)
		})
	}
}
