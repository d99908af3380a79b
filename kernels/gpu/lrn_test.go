package gpu_test

import (
	"testing"

	"convoy/kernels"
	"convoy/kernels/gpu"
)

func TestLRNMatchesTheCPU(t *testing.T) {
	forEachSeed(t, func(c *comparison) {
		l := kernels.LRN{Size: c.between(1, 8), Alpha: c.random.Float32(), Beta: 0.75, K: 0.5 + c.random.Float32()}
		pixels, channels := c.size(1, 30), c.between(1, 40)
		x, y, gy, gx := c.maps(pixels, channels), c.maps(pixels, channels), c.maps(pixels, channels), c.maps(pixels, channels)
		c.plantNonFinite(x)
		if c.coin() {
			gx = gy
		}

		kernels.LRNForward(c.pool, l, pixels, channels, x.cpu, y.cpu)
		gpu.LRNForward(c.stream, l, pixels, channels, x.gpu, y.gpu)
		c.assertSameMaps("y", y)

		kernels.LRNBackward(c.pool, l, pixels, channels, x.cpu, gy.cpu, gx.cpu)
		gpu.LRNBackward(c.stream, l, pixels, channels, x.gpu, gy.gpu, gx.gpu)
		c.assertSameMaps("gx", gx)
	})
}
