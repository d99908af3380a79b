package kernels

import (
	"math"
	"slices"
	"testing"

	"convoy/kernels/internal/norm"
	"convoy/kernels/internal/test/kerneltest"
)

// A layer is a convolution with its parameters and its activation.
type layer struct {
	s          Conv
	w, b       []float32
	activation FusedActivation
}

// newLayer returns a layer with sums on both sides of ReLU6's bounds. The first output has a bias
// of −0 and products that underflow, so that its sum is often −0.
func newLayer(z *kerneltest.Noise, s Conv, kind FusedKind) layer {
	l := layer{s, z.Floats(s.Weights()), z.Floats(s.O), FusedActivation{kind, 0.1}}
	for o := range l.b {
		l.b[o] *= 7
	}
	l.b[0] = float32(math.Copysign(0, -1))
	copy(l.w, slices.Repeat([]float32{-math.SmallestNonzeroFloat32}, s.Weights()/s.O))
	return l
}

func (l layer) plan(p *Pool) *Convolution {
	c := NewConvolution(l.s, true)
	c.Pack(p, l.w, false)
	return c
}

// inTwoPasses computes the layer with a Convolution and a Channelwise.
func (l layer) inTwoPasses(p *Pool, n int, x, z, y Maps) {
	l.plan(p).Forward(p, n, x, l.b, false, y)
	NewChannelwise(l.s.O, 1).Forward(p, n*l.s.OutH()*l.s.OutW(), l.activation, y, z, y)
}

func TestForwardFused(t *testing.T) {
	manyWeights := squareConv(300, 1, 340, 1, 1, 0) // the threads divide its panels
	manyChannels, sparse := depthwiseConv(200, 1, 2, 3, 1, 1), squareConv(128, 2, 128, 1, 1, 0)
	all := append(slices.Clone(convs), manyWeights, manyChannels, sparse)
	for i := range 2 * len(all) {
		s, kind := all[i/2], FusedKind(i/2%3)
		if i%2 == 1 {
			kind = FusedLeaky + FusedKind(i/2)%(norm.NumActivationKinds-FusedLeaky)
		}
		checkForwardFused(t, s, kind, i/2, s == manyWeights || s == manyChannels)
	}
}

func checkForwardFused(t *testing.T, s Conv, kind FusedKind, i int, divided bool) {
	if s.FLOPs() > 210e3 {
		return
	}
	z, pixels := kerneltest.Noise(i), s.OutH()*s.OutW()
	l := newLayer(&z, s, kind)
	if i%5 == 4 {
		l.b = nil
	}
	x, before, shortcut := maps(z.Floats, s.H*s.W, s.C, 0), maps(z.Floats, pixels, s.O, i%2*5), Maps{}
	if i%4 != 2 {
		shortcut = maps(z.FloatsWithTiesAndZeros, pixels, s.O, i%3)
	}
	if s.C == 128 { // so that a plan may skip zeros
		clear(x.V[s.C:])
	}
	want, p := before.clone(), newPool(t, 1+i%3)
	if divided {
		p = newPool(t, 3)
	}
	l.inTwoPasses(newPool(t, 1), 1, x, shortcut, want)
	kerneltest.EachISA(t, func(t *testing.T) {
		got := before.clone()
		c := NewConvolution(s, true)
		c.Compact()
		c.Pack(p, l.w, false)
		c.ForwardFused(p, 1, x, l.b, l.activation, shortcut, got)
		kerneltest.AssertSameBits(t, name(s), got.V, want.V)
	})
}
