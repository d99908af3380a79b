package gpu_test

import (
	"fmt"
	"testing"

	"convoy/kernels"
	"convoy/kernels/gpu"
)

// mapsOrEmpty returns m, or in a third of the cases empty feature maps.
func (c *comparison) mapsOrEmpty(m pair[kernels.Maps]) pair[kernels.Maps] {
	if c.between(0, 2) == 0 {
		return pair[kernels.Maps]{}
	}
	return m
}

func TestChannelwiseMatchesTheCPU(t *testing.T) {
	forEachSeed(t, func(c *comparison) {
		for kind := range kernels.FusedHardSwish + 1 {
			pixels, channels, a := c.size(1, 150), c.size(1, 80), kernels.FusedActivation{Kind: kind, Slope: c.random.Float32()}
			scale := []float32{1, c.value()}[c.between(0, 1)]
			cpu, device := kernels.NewChannelwise(channels, scale), gpu.NewChannelwise(channels, scale)
			if c.coin() {
				mean, scale, shift := c.floats(channels).cpu, c.floats(channels).cpu, c.floats(channels).cpu
				cpu.Set(mean, scale, shift)
				device.Set(c.stream, mean, scale, shift)
			}
			x, z, gy := c.activationInputs(pixels, channels), c.mapsOrEmpty(c.maps(pixels, channels)), c.maps(pixels, channels)
			y, gx, add := c.sameOrOtherMaps(x, pixels, channels), c.mapsOrEmpty(c.sameOrOtherMaps(gy, pixels, channels)), c.coin()

			cpu.Backward(c.pool, pixels, a, x.cpu, z.cpu, gy.cpu, gx.cpu, add)
			device.Backward(c.stream, pixels, a, x.gpu, z.gpu, gy.gpu, gx.gpu, add)
			c.assertSameMaps(fmt.Sprint("gz of activation ", kind), gy)
			c.assertSameMaps(fmt.Sprint("gx of activation ", kind), gx)

			cpu.Forward(c.pool, pixels, a, x.cpu, z.cpu, y.cpu)
			device.Forward(c.stream, pixels, a, x.gpu, z.gpu, y.gpu)
			c.assertSameMaps(fmt.Sprint("y of activation ", kind), y)
		}
	})
}
