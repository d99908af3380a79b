package kernels

import (
	"testing"

	"convoy/kernels/internal/test/kerneltest"
)

func TestChannelOperations(t *testing.T) {
	eachImplAndThreads(t, func(t *testing.T, p *Pool) {
		var z kerneltest.Noise
		for i, s := range [][3]int{{1, 1, 1}, {3, 6, 2}, {21, 3, 3}, {21, 6, 3}, {19, 35, 5}, {19, 35, 7}, {150, 116, 2}, {37, 116, 58}} {
			pixels, c, groups := s[0], s[1], s[2]
			x, factors := z.Floats(pixels*c), z.Floats(pixels*c)
			shuffled, broadcast, products := make([]float32, len(x)), make([]float32, len(x)), make([]float32, len(x))
			sums := make([]float32, pixels)
			for at, v := range x {
				pixel, group, k := at/c, at%c/(c/groups), at%(c/groups)
				shuffled[pixel*c+k*groups+group] = v
				broadcast[at] = x[pixel]
				products[at] = v * factors[at]
				sums[pixel] += v
			}
			in, out, got := mapsOf(x, pixels, c, i%2 == 0), mapsOf(nil, pixels, c, i%3 == 0), kerneltest.NaNBuffer(pixels)
			ShuffleChannels(p, pixels, c, groups, in, out)
			kerneltest.AssertSameBits(t, "shuffle", out.floats(pixels, c), shuffled)
			ShuffleChannels(p, pixels, c, c/groups, out, out)
			kerneltest.AssertSameBits(t, "its inverse, in place", out.floats(pixels, c), x)
			BroadcastChannels(p, c, x[:pixels], out)
			kerneltest.AssertSameBits(t, "broadcast", out.floats(pixels, c), broadcast)
			MultiplyMaps(p, pixels, c, in, Maps{factors, c}, out)
			kerneltest.AssertSameBits(t, "product", out.floats(pixels, c), products)
			SumChannels(p, c, in, got)
			kerneltest.AssertSameBits(t, "sums", got, sums)
		}
	})
}
