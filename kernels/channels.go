package kernels

import (
	"fmt"

	"convoy/kernels/internal/elementwise"
)

// ShuffleChannels computes y[k·groups + g] = x[g·c/groups + k] for c channels of each pixel. A shuffle
// with c/groups groups undoes it. y may be x.
func ShuffleChannels(p *Pool, pixels, c, groups int, x, y Maps) {
	const op = "ShuffleChannels"
	if groups < 1 || c < 1 || c%groups != 0 {
		panic(fmt.Sprintf("kernels: %s: %d channels in %d groups", op, c, groups))
	}
	x.check(op, "x", pixels, c)
	y.check(op, "y", pixels, c)
	elementwise.Shuffle(p.inner(), pixels, c, groups, x.inner(), y.inner())
}

// BroadcastChannels sets c channels of pixel i of y to x[i].
func BroadcastChannels(p *Pool, c int, x []float32, y Maps) {
	y.check("BroadcastChannels", "y", len(x), c)
	elementwise.Broadcast(p.inner(), c, x, y.inner())
}

// SumChannels sets sums[i] to the sum of c channels of pixel i of x, which it adds in order.
func SumChannels(p *Pool, c int, x Maps, sums []float32) {
	x.check("SumChannels", "x", len(sums), c)
	elementwise.SumChannels(p.inner(), c, x.inner(), sums)
}
