package augment

import "convoy/internal/transform"

// A colour has one value from 0 to 255 for all channels, or one for each. nil is black.
type colour []float64

func (c colour) of(channel int) byte {
	if len(c) == 0 {
		return 0
	}
	return byte(ofChannel(c, channel))
}

func ofChannel(values []float64, channel int) float64 { return values[min(channel, len(values)-1)] }

// A border says how an image continues beyond its edges. The zero value is black.
type border struct {
	mode padding
	fill colour // for constant
}

type padding int

const (
	constant  padding = iota // 0 0 | 1 2 3
	edge                     // 1 1 | 1 2 3
	reflected                // 3 2 | 1 2 3
	symmetric                // 2 1 | 1 2 3
)

var paddings = map[string]padding{transform.Edge: edge, transform.Reflect: reflected, transform.Symmetric: symmetric}

// index returns which of n pixels appears at i. p is not constant.
func (p padding) index(i, n int) int {
	return int(p.coordinate(int64(i)<<pointBits+halfPixel, n) >> pointBits)
}

// coordinate is index for a coordinate of a point.
func (p padding) coordinate(x int64, n int) int64 {
	first, last := int64(halfPixel), int64(n)<<pointBits-halfPixel // the centres of the outer pixels
	if x >= first && x <= last {
		return x
	}
	if p != edge && n > 1 {
		axis, period := first, 2*(last-first)
		if p == symmetric {
			axis, period = 0, 2*(last+first)
		}
		if x = max(x-axis, axis-x); x >= period {
			x %= period
		}
		x = axis + min(x, period-x)
	}
	return min(max(x, first), last)
}
