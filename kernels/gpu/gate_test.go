package gpu_test

import (
	"testing"

	"convoy/kernels"
	"convoy/kernels/gpu"
)

func TestGateMatchesTheCPU(t *testing.T) {
	forEachSeed(t, func(c *comparison) {
		channels, pixelsPerExample := c.shapeForColumnSums()
		n, a, add := c.between(1, 3), c.fusedActivation(), c.coin()
		cpu, device, pixels := kernels.NewGate(channels, pixelsPerExample), gpu.NewGate(channels, pixelsPerExample), n*pixelsPerExample
		x, z, gy := c.activationInputs(pixels, channels), c.mapsOrEmpty(c.maps(pixels, channels)), c.maps(pixels, channels)
		y, gx := c.sameOrOtherMaps(x, pixels, channels), c.sameOrOtherMaps(gy, pixels, channels)
		means, factors, gfactors, offsets := c.floats(n*channels), c.floats(n*channels), c.optionalFloats(n*channels), c.optionalFloats(n*channels)

		cpu.Means(c.pool, x.cpu, means.cpu)
		device.Means(c.stream, x.gpu, means.gpu)
		c.assertSame("means", means)

		cpu.BackwardFactors(c.pool, factors.cpu, a, x.cpu, z.cpu, gy.cpu, gfactors.cpu)
		device.BackwardFactors(c.stream, factors.gpu, a, x.gpu, z.gpu, gy.gpu, gfactors.gpu)
		c.assertSameMaps("gz", gy)
		c.assertSame("gfactors", gfactors)

		kernels.Divide(offsets.cpu, offsets.cpu, float32(pixelsPerExample))
		gpu.Divide(c.stream, offsets.gpu, offsets.gpu, float32(pixelsPerExample))
		c.assertSame("offsets", offsets)

		cpu.BackwardData(c.pool, factors.cpu, offsets.cpu, gy.cpu, kernels.Sink{Maps: gx.cpu}, add)
		device.BackwardData(c.stream, factors.gpu, offsets.gpu, gy.gpu, gx.gpu, add)
		c.assertSameMaps("gx", gx)

		cpu.Forward(c.pool, factors.cpu, a, x.cpu, z.cpu, y.cpu)
		device.Forward(c.stream, factors.gpu, a, x.gpu, z.gpu, y.gpu)
		c.assertSameMaps("y", y)
	})
}
