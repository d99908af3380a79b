package gpu_test

import (
	"testing"

	"convoy/kernels"
	"convoy/kernels/gpu"
)

func TestPositionsMatchTheCPU(t *testing.T) {
	forEachSeed(t, func(c *comparison) {
		n, channels, h, w, side := c.size(1, 9), c.size(1, 40), c.size(1, 6), c.size(1, 6), c.size(1, 12)
		cuts, patches, learned := c.cuts(n), h*w, (1+side*side)*channels
		x, gx, y, gy := c.maps(n*patches, channels), c.maps(n*patches, channels), c.maps(n*(1+patches), channels), c.maps(n*(1+patches), channels)
		class, embedding, gclass, gembedding := c.floats(channels), c.floats(learned), c.floats(channels), c.floats(learned)
		onCPU, onGPU := kernels.NewPositions(channels, h, w, side), gpu.NewPositions(channels, h, w, side)

		onCPU.Pack(class.cpu, embedding.cpu)
		onGPU.Pack(c.stream, class.cpu, embedding.cpu)
		onCPU.Forward(c.pool, n, x.cpu, y.cpu)
		onGPU.Forward(c.stream, n, x.gpu, y.gpu)
		c.assertSameMaps("y", y)

		copy(gembedding.cpu, onCPU.Backward(cuts, gy.cpu))
		copy(gclass.cpu, gembedding.cpu)
		onGPU.Backward(c.stream, cuts, gy.gpu, gclass.gpu, gembedding.gpu)
		c.assertSame("gclass", gclass)
		c.assertSame("gembedding", gembedding)

		onCPU.BackwardData(c.pool, n, gy.cpu, gx.cpu)
		onGPU.BackwardData(c.stream, n, gy.gpu, gx.gpu)
		c.assertSameMaps("gx", gx)
	})
}
