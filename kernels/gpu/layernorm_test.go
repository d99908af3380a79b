package gpu_test

import (
	"testing"

	"convoy/kernels"
	"convoy/kernels/gpu"
)

func TestLayerNormalisationMatchesTheCPU(t *testing.T) {
	forEachSeed(t, func(c *comparison) {
		n, pixels, channels := c.between(1, 5), c.size(1, 150), c.between(1, 70)
		if c.coin() {
			pixels, channels = c.size(1, 40), c.size(16, 500)
		}
		cuts, epsilon := c.cuts(n), c.random.Float32()/100
		x, y, gy, gx := c.maps(n*pixels, channels), c.maps(n*pixels, channels), c.maps(n*pixels, channels), c.maps(n*pixels, channels)
		scale, shift, gscale, gshift := c.floats(channels), c.floats(channels), c.floats(channels), c.floats(channels)
		if c.coin() {
			gx = gy
		}
		c.plantNonFinite(gy)
		onCPU, onGPU := kernels.NewLayerNormalisation(channels, epsilon), gpu.NewLayerNormalisation(channels, epsilon)

		onCPU.Forward(c.pool, n*pixels, scale.cpu, shift.cpu, x.cpu, y.cpu)
		onGPU.Forward(c.stream, n*pixels, scale.gpu, shift.gpu, x.gpu, y.gpu)
		c.assertSameMaps("y", y)

		onCPU.Backward(c.pool, pixels, cuts, scale.cpu, x.cpu, gy.cpu, gx.cpu, gscale.cpu, gshift.cpu)
		onGPU.Backward(c.stream, pixels, cuts, scale.gpu, x.gpu, gy.gpu, gx.gpu, gscale.gpu, gshift.gpu)
		c.assertSameMaps("gx", gx)
		c.assertSame("gscale", gscale)
		c.assertSame("gshift", gshift)
	})
}
