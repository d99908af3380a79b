package kernels

import (
	"fmt"

	"convoy/kernels/internal/elementwise"
)

// ShuffleChannels computes the channel shuffle y[k·groups + g] = x[g·c/groups + k] for c channels of each
// pixel. A second shuffle with c/groups groups inverts it. y may be the same memory as x.
func ShuffleChannels(p *Pool, pixels, c, groups int, x, y Maps) {
	const op = "ShuffleChannels"
	if groups < 1 || c < 1 || c%groups != 0 {
		panic(fmt.Sprintf("kernels: %s: %d channels in %d groups", op, c, groups))
	}
	x.checkSize(op, "x", pixels, c)
	y.checkSize(op, "y", pixels, c)
	elementwise.ShuffleChannels(p.threadPool(), pixels, c, groups, x.toInternal(), y.toInternal())
}

// BroadcastChannels sets c channels of pixel i of y to x[i].
func BroadcastChannels(p *Pool, c int, x []float32, y Maps) {
	y.checkSize("BroadcastChannels", "y", len(x), c)
	elementwise.BroadcastChannels(p.threadPool(), c, x, y.toInternal())
}

// SumChannels sets sums[i] to the sum of the first c channels of pixel i of x. It adds the channels in
// ascending order.
func SumChannels(p *Pool, c int, x Maps, sums []float32) {
	x.checkSize("SumChannels", "x", len(sums), c)
	elementwise.SumChannels(p.threadPool(), c, x.toInternal(), sums)
}
