package gpu_test

import (
	"testing"

	"convoy/kernels"
	"convoy/kernels/gpu"
)

func TestCopiesSumsAndLayoutsMatchTheCPU(t *testing.T) {
	forEachSeed(t, func(c *comparison) {
		n, channels, pixels := c.between(1, 3), c.between(1, 40), c.between(1, 30)
		x, y, planes := c.maps(n*pixels, channels), c.maps(n*pixels, channels), c.floats(n*pixels*channels)

		kernels.AddMaps(c.pool, n*pixels, channels, x.cpu, y.cpu)
		gpu.AddMaps(c.stream, n*pixels, channels, x.gpu, y.gpu)
		c.assertSameMaps("sum", y)

		kernels.MapsToNCHW(c.pool, n, channels, pixels, y.cpu, planes.cpu)
		gpu.MapsToNCHW(c.stream, n, channels, pixels, y.gpu, planes.gpu)
		c.assertSame("planes", planes)

		kernels.CopyMaps(c.pool, n*pixels, channels, x.cpu, y.cpu)
		gpu.CopyMaps(c.stream, n*pixels, channels, x.gpu, y.gpu)
		c.assertSameMaps("copy", y)

		kernels.NCHWToMaps(c.pool, n, channels, pixels, planes.cpu, x.cpu)
		gpu.NCHWToMaps(c.stream, n, channels, pixels, planes.gpu, x.gpu)
		c.assertSameMaps("maps", x)
	})
}
