package gpu_test

import (
	"fmt"
	"math"
	"testing"

	"convoy/kernels"
	"convoy/kernels/gpu"
)

// extremeValues reach the clamps and the corners of the activation functions.
var extremeValues = []float32{
	-3, 3, 6, 8.9, -9, -20.5, 87.5, -88.3, -88.5, -90, 1e20, -1e20, math.MaxFloat32, -math.MaxFloat32,
	float32(math.Inf(1)), float32(math.Inf(-1)), float32(math.NaN()),
}

// activationInputs returns random feature maps. In half of the cases they have a wider range than those of
// comparison.maps, and a few extreme values.
func (c *comparison) activationInputs(pixels, channels int) pair[kernels.Maps] {
	m := c.maps(pixels, channels)
	if c.coin() {
		for i := range m.cpu.V {
			m.cpu.V[i] *= 6
		}
		for _, v := range extremeValues {
			m.cpu.V[c.random.IntN(len(m.cpu.V))] = v
		}
		gpu.Upload(c.stream, m.gpu.V, m.cpu.V)
	}
	return m
}

// sameOrOtherMaps returns m, as for an operation in place, or other random feature maps.
func (c *comparison) sameOrOtherMaps(m pair[kernels.Maps], pixels, channels int) pair[kernels.Maps] {
	if c.coin() {
		return m
	}
	return c.maps(pixels, channels)
}

func TestActivationsMatchTheCPU(t *testing.T) {
	activations := []struct {
		function kernels.Activation
		forward  func(p *kernels.Pool, pixels, c int, x, y kernels.Maps)
		backward func(p *kernels.Pool, pixels, c int, y, gy, gx kernels.Maps)
	}{
		{kernels.ReLU, kernels.ReLUForward, kernels.ReLUBackward},
		{kernels.Sigmoid, kernels.SigmoidForward, kernels.SigmoidBackward},
		{kernels.Tanh, kernels.TanhForward, kernels.TanhBackward},
		{kernels.ScaledTanh, kernels.ScaledTanhForward, kernels.ScaledTanhBackward},
	}
	forEachSeed(t, func(c *comparison) {
		for _, a := range activations {
			pixels, channels := c.size(1, 200), c.size(1, 80)
			x, gy := c.activationInputs(pixels, channels), c.maps(pixels, channels)
			y, gx := c.sameOrOtherMaps(x, pixels, channels), c.sameOrOtherMaps(gy, pixels, channels)

			a.forward(c.pool, pixels, channels, x.cpu, y.cpu)
			gpu.ActivationForward(c.stream, a.function, pixels, channels, x.gpu, y.gpu)
			c.assertSameMaps(fmt.Sprint("y of activation ", a.function), y)

			a.backward(c.pool, pixels, channels, y.cpu, gy.cpu, gx.cpu)
			gpu.ActivationBackward(c.stream, a.function, pixels, channels, y.gpu, gy.gpu, gx.gpu)
			c.assertSameMaps(fmt.Sprint("gx of activation ", a.function), gx)
		}
	})
}

func TestDropoutMatchesTheCPU(t *testing.T) {
	forEachSeed(t, func(c *comparison) {
		n, rate := c.size(1, 1000), c.random.Float32()
		mask := make([]uint8, n)
		for i := range mask {
			mask[i] = uint8(c.between(0, 1))
		}
		keep, x, y := upload(c, mask), c.floats(n), c.floats(n)
		if c.coin() {
			y = x
		}
		kernels.Dropout(c.pool, rate, keep.cpu, x.cpu, y.cpu)
		gpu.Dropout(c.stream, rate, keep.gpu, x.gpu, y.gpu)
		c.assertSame("y", y)
	})
}
