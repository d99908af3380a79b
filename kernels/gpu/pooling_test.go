package gpu_test

import (
	"math"
	"testing"

	"convoy/kernels"
	"convoy/kernels/gpu"
)

// poolingShape returns a random pooling. Some have windows of more than 256 pixels, which need a wide argmax
// and several K blocks, and in some of those more than 256 windows cover an input.
func (c *comparison) poolingShape() kernels.Pool2D {
	for {
		p := kernels.Pool2D{
			C: c.size(1, 40), H: c.size(1, 12), W: c.size(1, 12), KH: c.between(1, 4), KW: c.between(1, 4),
			StrideH: c.between(1, 4), StrideW: c.between(1, 4), CountPad: c.coin(), ReLU: c.coin(), Ceil: c.coin(),
		}
		if c.between(0, 3) == 0 {
			p.C, p.H, p.W, p.KH, p.KW = c.between(1, 5), c.size(8, 36), c.size(8, 36), c.size(16, 20), c.size(16, 20)
			if c.coin() {
				p.StrideH, p.StrideW = 1, 1
			}
		}
		p.PadH, p.PadW = c.between(0, p.KH/2), c.between(0, p.KW/2)
		if p.Check() == nil {
			return p
		}
	}
}

// plantNonFinite replaces a few values of m by NaN and by infinities, in one case of three.
func (c *comparison) plantNonFinite(m pair[kernels.Maps]) {
	if c.between(0, 2) == 0 {
		for _, v := range []float64{math.NaN(), math.NaN(), math.Inf(1), math.Inf(-1), math.Inf(-1)} {
			m.cpu.V[c.between(0, len(m.cpu.V)-1)] = float32(v)
		}
		gpu.Upload(c.stream, m.gpu.V, m.cpu.V)
	}
}

func TestMaxPoolingMatchesTheCPU(t *testing.T) {
	forEachSeed(t, func(c *comparison) {
		p, n, add := c.poolingShape(), c.between(1, 3), c.coin()
		inputs, outputs := n*p.H*p.W, n*p.OutH()*p.OutW()
		x, y, gy, gx := c.maps(inputs, p.C), c.maps(outputs, p.C), c.maps(outputs, p.C), c.maps(inputs, p.C)
		c.plantNonFinite(gy)

		kernels.MaxPoolForward(c.pool, p, n, x.cpu, y.cpu, nil)
		gpu.MaxPoolForward(c.stream, p, n, x.gpu, y.gpu, nil)
		c.assertSameMaps("y without argmax", y)

		c.plantNonFinite(x)
		arg := upload(c, make([]uint8, n*p.ArgBytes()))
		kernels.MaxPoolForward(c.pool, p, n, x.cpu, y.cpu, arg.cpu)
		gpu.MaxPoolForward(c.stream, p, n, x.gpu, y.gpu, arg.gpu)
		c.assertSameMaps("y", y)

		kernels.MaxPoolBackward(c.pool, p, n, gy.cpu, arg.cpu, gx.cpu, add)
		gpu.MaxPoolBackward(c.stream, p, n, gy.gpu, arg.gpu, gx.gpu, add)
		c.assertSameMaps("gx", gx)
	})
}

func TestAveragePoolingMatchesTheCPU(t *testing.T) {
	forEachSeed(t, func(c *comparison) {
		p, n, add := c.poolingShape(), c.between(1, 3), c.coin()
		inputs, outputs := n*p.H*p.W, n*p.OutH()*p.OutW()
		x, y, gy, gx := c.maps(inputs, p.C), c.maps(outputs, p.C), c.maps(outputs, p.C), c.maps(inputs, p.C)

		kernels.AvgPoolForward(c.pool, p, n, x.cpu, y.cpu)
		gpu.AvgPoolForward(c.stream, p, n, x.gpu, y.gpu)
		c.assertSameMaps("y", y)

		kernels.AvgPoolBackward(c.pool, p, n, gy.cpu, gx.cpu, add)
		gpu.AvgPoolBackward(c.stream, p, n, gy.gpu, gx.gpu, add)
		c.assertSameMaps("gx", gx)
	})
}
