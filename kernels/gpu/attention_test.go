package gpu_test

import (
	"testing"

	"convoy/kernels"
	"convoy/kernels/gpu"
)

func TestAttentionMatchesTheCPU(t *testing.T) {
	forEachSeed(t, func(c *comparison) {
		n, tokens, heads, depth := c.between(1, 2), c.size(1, 40), c.between(1, 3), c.size(1, 64)
		switch c.between(0, 5) {
		case 0: // several K blocks of queries, and unless the shapes must be small, of keys
			tokens, heads, depth = 257+c.between(0, 70), 1, c.between(1, 8)
			if *small {
				n, tokens = 1, 65
			}
		case 1: // several K blocks of channels
			tokens, depth = c.between(1, 9), c.size(1, 600)
		}
		pixels, channels := n*tokens, heads*depth
		x, gx, y, gy := c.maps(pixels, 3*channels), c.maps(pixels, 3*channels), c.maps(pixels, channels), c.maps(pixels, channels)
		if c.coin() { // scores that reach the softmax's clamp
			for i := range x.cpu.V {
				x.cpu.V[i] *= 8
			}
			gpu.Upload(c.stream, x.gpu.V, x.cpu.V)
		}
		c.plantNonFinite(x)
		onCPU, onGPU := kernels.NewAttention(tokens, heads, depth), gpu.NewAttention(tokens, heads, depth)

		onCPU.Forward(c.pool, n, x.cpu, y.cpu)
		onGPU.Forward(c.stream, n, x.gpu, y.gpu)
		c.assertSameMaps("y", y)

		onCPU.Backward(c.pool, n, x.cpu, gy.cpu, gx.cpu)
		onGPU.Backward(c.stream, n, x.gpu, gy.gpu, gx.gpu)
		c.assertSameMaps("gx", gx)
	})
}
