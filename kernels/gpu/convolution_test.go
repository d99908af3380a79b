package gpu_test

import (
	"testing"

	"convoy/kernels"
	"convoy/kernels/gpu"
)

// randomGeometry returns a convolution of one channel with a random kernel, strides and padding.
func (c *comparison) randomGeometry(maxKernel, maxSide int) kernels.Conv {
	s := kernels.Conv{C: 1, O: 1, KH: c.size(1, maxKernel), KW: c.size(1, maxKernel), StrideH: c.between(1, 3), StrideW: c.between(1, 3), NoBias: c.coin()}
	s.PadH, s.PadW = c.between(0, s.KH-1), c.between(0, s.KW-1)
	s.H, s.W = c.size(s.KH, maxSide), c.size(s.KW, maxSide)
	return s
}

func TestDirectConvolutionMatchesTheCPU(t *testing.T) {
	forEachSeed(t, func(c *comparison) {
		s := c.randomGeometry(5, 12)
		s.C, s.O = c.size(1, 70), c.size(1, 70)
		switch c.between(0, 5) {
		case 0: // many K blocks of pixels, within and across image rows
			s.C, s.O, s.H, s.W = c.size(1, 3), c.size(1, 9), c.size(s.KH, 20), c.size(s.KW, 600)
		case 1: // several K blocks in each kernel row, and large tiles
			s.C, s.O, s.H, s.W = c.size(120, 300), c.size(115, 130), s.KH+1, s.KW+1
		case 2:
			s.Groups = c.between(2, 4)
			s.C, s.O = s.Groups*c.size(1, 20), s.Groups*c.size(2, 20)
		}
		c.compareConvolution(s, true)
	})
}

func TestPointwiseConvolutionMatchesTheCPU(t *testing.T) {
	forEachSeed(t, func(c *comparison) {
		c.compareConvolution(kernels.Conv{C: c.size(1, 600), O: c.size(1, 300), H: c.size(1, 5), W: c.size(1, 9), KH: 1, KW: 1, StrideH: 1, StrideW: 1, NoBias: c.coin()}, false)
	})
}

func TestDepthwiseConvolutionMatchesTheCPU(t *testing.T) {
	forEachSeed(t, func(c *comparison) {
		s := c.randomGeometry([]int{3, 5, 7, 19}[c.between(0, 3)], 40)
		s.C = c.size(2, 40)
		s.O, s.Groups, s.ExtraH, s.ExtraW = s.C, s.C, c.between(0, 1), c.between(0, 1)
		c.compareConvolution(s, false)
	})
}

func TestWinogradConvolutionMatchesTheCPU(t *testing.T) {
	forEachSeed(t, func(c *comparison) {
		var s kernels.Conv
		for s.C == 0 || !kernels.NewConvolution(s, false).Winograd() {
			k := 3 + 2*c.between(0, 1)
			s = kernels.Conv{C: c.size(16, 40), O: c.size(16, 40), H: c.size(k, 14), W: c.size(k, 14), KH: k, KW: k, StrideH: 1, StrideW: 1, PadH: c.between(0, k-1), PadW: c.between(0, k-1), NoBias: c.coin()}
			switch c.between(0, 5) {
			case 0: // several K blocks of tiles in each example
				s.H, s.W = c.size(k, 50), c.size(k, 60)
			case 1: // several K blocks of channels
				s.C, s.O, s.H = c.size(16, 200), c.size(16, 130), k+1
			case 2:
				if !*small {
					s.Groups, s.C, s.O = 2, 2*s.C, 2*s.O
				}
			}
		}
		c.compareConvolution(s, false)
	})
}

func TestWeightGradientInPartsMatchesTheCPU(t *testing.T) {
	defer gpu.LimitPartialSums(1)()
	forEachSeed(t, func(c *comparison) {
		k := 1 + 2*c.between(0, 1)
		if *small {
			k = 1 // the simulator takes minutes for Winograd's 36 planes
		}
		c.compareConvolution(kernels.Conv{C: 16, O: c.size(65, 200), H: 4, W: 4, KH: k, KW: k, StrideH: 1, StrideW: 1, PadH: k / 2, PadW: k / 2}, c.coin())
	})
}

// compareConvolution compares the three passes of the convolution s.
func (c *comparison) compareConvolution(s kernels.Conv, onlyDirect bool) {
	cpu := kernels.NewConvolution(s, onlyDirect)
	device, n, relu, add := gpu.NewConvolution(s, cpu), c.size(1, 7), c.coin(), c.coin()
	inPixels, outPixels, cuts := n*s.H*s.W, n*s.OutH()*s.OutW(), c.cuts(n)
	c.Logf("%+v by %s, cuts %v, relu %v, add %v", s, cpu.Algorithm(), cuts, relu, add)
	x, y, gy, gx := c.denseMaps(inPixels, s.C), c.maps(outPixels, s.O), c.maps(outPixels, s.O), c.maps(inPixels, s.C)
	w, gw := c.floats(s.Weights()), c.floats(s.Weights())
	var b, gb pair[[]float32]
	if !s.NoBias {
		b, gb = c.floats(s.O), c.floats(s.O)
	}
	cpu.Pack(c.pool, w.cpu, true)
	device.Pack(c.stream, w.gpu, nil, true)

	cpu.Forward(c.pool, n, x.cpu, b.cpu, relu, y.cpu)
	device.Forward(c.stream, n, x.gpu, b.gpu, relu, y.gpu)
	c.assertSameMaps("y", y)

	cpu.BackwardData(c.pool, n, gy.cpu, gx.cpu, add)
	device.BackwardData(c.stream, n, gy.gpu, gx.gpu, add)
	c.assertSameMaps("gx", gx)

	cpu.BackwardWeights(c.pool, x.cpu, gy.cpu, cuts, gw.cpu, gb.cpu)
	device.BackwardWeights(c.stream, x.gpu, gy.gpu, cuts, gw.gpu, gb.gpu)
	c.assertSame("gw", gw)
	c.assertSame("gb", gb)
}

func TestFullyConnectedMatchesTheCPU(t *testing.T) {
	forEachSeed(t, func(c *comparison) {
		s, n, relu := kernels.Linear{I: c.size(1, 700), O: c.size(1, 300)}, c.size(1, 20), c.coin()
		if c.between(0, 4) == 0 { // several K blocks of examples
			s, n = kernels.Linear{I: c.size(1, 40), O: c.size(1, 40)}, c.size(1, 700)
		}
		cpu, device, cuts := kernels.NewFullyConnected(s), gpu.NewFullyConnected(s), c.cuts(n)
		x, y, gy, gx := c.floats(n*s.I), c.floats(n*s.O), c.floats(n*s.O), c.floats(n*s.I)
		w, gw, b, gb := c.floats(s.Weights()), c.floats(s.Weights()), c.optionalFloats(s.O), c.optionalFloats(s.O)

		cpu.Pack(c.pool, w.cpu)
		cpu.Forward(c.pool, n, x.cpu, w.cpu, b.cpu, relu, y.cpu)
		device.Forward(c.stream, n, x.gpu, w.gpu, b.gpu, relu, y.gpu)
		c.assertSame("y", y)

		cpu.BackwardData(c.pool, n, gy.cpu, w.cpu, gx.cpu)
		device.BackwardData(c.stream, n, gy.gpu, w.gpu, gx.gpu)
		c.assertSame("gx", gx)

		cpu.BackwardWeights(c.pool, x.cpu, gy.cpu, cuts, gw.cpu, gb.cpu)
		device.BackwardWeights(c.stream, x.gpu, gy.gpu, cuts, gw.gpu, gb.gpu)
		c.assertSame("gw", gw)
		c.assertSame("gb", gb)
	})
}

func TestIntegerConvolutionMatchesTheCPU(t *testing.T) {
	forEachSeed(t, func(c *comparison) {
		s := kernels.Conv{C: 16 * c.size(1, 24), O: 32 * c.size(1, 5), H: 1, W: c.size(1, 50), KH: 1, KW: 1, StrideH: 1, StrideW: 1}
		cpu, device, n := kernels.NewIntegerConvolution(s), gpu.NewIntegerConvolution(s), c.size(1, 4)
		x, y, b := c.maps(n*s.W, s.C), c.maps(n*s.W, s.O), c.optionalFloats(s.O)
		// The first pixel's squares overflow, and the last pixel is zero.
		x.cpu.V[0] = 1e30
		clear(x.cpu.V[(n*s.W-1)*x.cpu.Pitch+1:])
		gpu.Upload(c.stream, x.gpu.V, x.cpu.V)
		w := c.floats(s.Weights())
		cpu.Pack(c.pool, w.cpu)
		device.Pack(c.stream, w.gpu)
		cpu.Forward(c.pool, n, x.cpu, b.cpu, y.cpu)
		device.Forward(c.stream, n, x.gpu, b.gpu, y.gpu)
		c.assertSameMaps("y", y)
	})
}
