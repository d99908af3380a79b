package gpu_test

import (
	"math"
	"testing"

	"convoy/kernels"
	"convoy/kernels/gpu"
)

// shapeForColumnSums returns the channels and the pixels of an example. The shapes have rows of one and of many
// pixels, and sums of a single value, of one block and of several blocks.
func (c *comparison) shapeForColumnSums() (channels, pixels int) {
	switch c.between(0, 4) {
	case 0:
		return c.size(1, 80), 1
	case 1:
		return 16 * c.size(1, 6), c.size(70, 1200)
	case 2:
		return 64, c.size(257, 600)
	case 3:
		return 16 * c.size(4, 70), c.size(1, 100)
	}
	return c.size(1, 80), c.size(1, 300)
}

func (c *comparison) fusedActivation() kernels.FusedActivation {
	return kernels.FusedActivation{Kind: kernels.FusedKind(c.between(0, int(kernels.FusedHardSwish))), Slope: c.random.Float32()}
}

// A normalisationCase holds the plans and the random operands of a normalisation.
type normalisationCase struct {
	*comparison
	shape        kernels.Norm
	cpu          *kernels.Normalisation
	device       *gpu.Normalisation
	cuts         []int
	activation   kernels.FusedActivation
	x, z, gy, gx pair[kernels.Maps]
	add          bool
}

func newNormalisationCase(c *comparison, hasGroups bool) *normalisationCase {
	shape := kernels.Norm{Epsilon: []float32{1e-5, 1e-30}[c.between(0, 1)]}
	shape.C, shape.Pixels = c.shapeForColumnSums()
	if hasGroups {
		for shape.Groups = c.between(1, shape.C); shape.C%shape.Groups != 0; {
			shape.Groups--
		}
	}
	return &normalisationCase{comparison: c, shape: shape, cpu: kernels.NewNormalisation(shape), device: gpu.NewNormalisation(shape)}
}

// drawBatch draws new micro-batches and operands, and returns the number of pixels.
func (c *normalisationCase) drawBatch() int {
	n := c.size(1, 6)
	pixels, channels := n*c.shape.Pixels, c.shape.C
	c.cuts, c.activation, c.add = c.comparison.cuts(n), c.fusedActivation(), c.coin()
	c.x, c.z, c.gy = c.activationInputs(pixels, channels), c.mapsOrEmpty(c.maps(pixels, channels)), c.maps(pixels, channels)
	c.gx = c.mapsOrEmpty(c.sameOrOtherMaps(c.gy, pixels, channels))
	return pixels
}

// assertSameGradients compares all results of a backward pass.
func (c *normalisationCase) assertSameGradients() {
	if c.z.cpu.V != nil {
		c.assertSameMaps("gz", c.gy)
	}
	c.assertSameMaps("gx", c.gx)
	gscale, gshift := c.optionalFloats(c.shape.C), c.optionalFloats(c.shape.C)
	c.cpu.Gradients(gscale.cpu, gshift.cpu)
	c.device.Gradients(c.stream, gscale.gpu, gshift.gpu)
	c.assertSame("gscale", gscale)
	c.assertSame("gshift", gshift)
}

func TestNormalisationMatchesTheCPU(t *testing.T) {
	forEachSeed(t, func(comparison *comparison) {
		c := newNormalisationCase(comparison, comparison.between(0, 2) == 0)
		channels := c.shape.C
		for range 2 { // the second batch reuses the plan's memory
			y, scale, shift := c.maps(c.drawBatch(), channels), c.optionalFloats(channels), c.floats(channels)
			c.cpu.Forward(c.pool, c.cuts, scale.cpu, shift.cpu, c.activation, c.x.cpu, c.z.cpu, y.cpu)
			c.device.Forward(c.stream, c.cuts, scale.gpu, shift.gpu, c.activation, c.x.gpu, c.z.gpu, y.gpu)
			c.assertSameMaps("y", y)

			c.cpu.Backward(c.pool, c.activation, c.x.cpu, c.z.cpu, c.gy.cpu, c.gx.cpu, c.add)
			c.device.Backward(c.stream, c.activation, c.x.gpu, c.z.gpu, c.gy.gpu, c.gx.gpu, c.add)
			c.assertSameGradients()

			if c.shape.Groups == 0 {
				fallback, mean, variance := c.floats(channels), c.floats(channels), c.floats(channels)
				c.cpu.Statistics(fallback.cpu, mean.cpu, variance.cpu)
				c.device.Statistics(c.stream, fallback.gpu, mean.gpu, variance.gpu)
				c.assertSame("mean", mean)
				c.assertSame("variance", variance)
			}
		}
	})
}

func TestNormalisationWithFrozenStatisticsMatchesTheCPU(t *testing.T) {
	forEachSeed(t, func(comparison *comparison) {
		c := newNormalisationCase(comparison, false)
		c.drawBatch()
		channels := c.shape.C
		mean, scale, shift, variances := c.floats(channels).cpu, c.floats(channels).cpu, c.floats(channels).cpu, make([]float32, channels)
		for i := range variances {
			variances[i] = float32(math.Abs(float64(c.value())))
		}
		variance, cpuForward, deviceForward := upload(comparison, variances), kernels.NewChannelwise(channels, 1), gpu.NewChannelwise(channels, 1)
		cpuForward.Set(mean, scale, shift)
		deviceForward.Set(c.stream, mean, scale, shift)

		c.cpu.BackwardGiven(c.pool, c.cuts, cpuForward, variance.cpu, c.activation, c.x.cpu, c.z.cpu, c.gy.cpu, c.gx.cpu, c.add)
		c.device.BackwardGiven(c.stream, c.cuts, deviceForward, variance.gpu, c.activation, c.x.gpu, c.z.gpu, c.gy.gpu, c.gx.gpu, c.add)
		c.assertSameGradients()
	})
}
