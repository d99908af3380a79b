package picture

import (
	"math"
	"slices"
)

const maxBuckets = 320 // even

// DefaultSmoothing is the width of a loss's moving average, in percent of its curve.
const DefaultSmoothing = 2

// A Trace summarises any number of values in fixed memory. Consecutive values share a bucket, which
// keeps their mean and both extremes. So every value counts, and a spike stays visible. The zero
// value is empty, and a copy is independent.
type Trace struct {
	Skipped int // values that were not finite

	buckets   [maxBuckets]bucket
	used      int
	doublings int // a full bucket has 2^doublings values
}

type bucket struct {
	n                    int
	step, seconds, value float64 // sums
	low, high            float64
}

func (b bucket) and(c bucket) bucket {
	return bucket{b.n + c.n, b.step + c.step, b.seconds + c.seconds, b.value + c.value, min(b.low, c.low), max(b.high, c.high)}
}

// finite reports whether v is finite as a float32. Sums and ranges of such values cannot overflow.
func finite(v float64) bool { return math.Abs(v) <= math.MaxFloat32 }

// Add appends the value at a step and a time.
func (t *Trace) Add(step, seconds, value float64) {
	if !finite(value) {
		t.Skipped++
		return
	}
	b := bucket{1, step, seconds, value, value, value}
	if last := t.used - 1; last >= 0 && t.buckets[last].n < 1<<t.doublings {
		t.buckets[last] = t.buckets[last].and(b)
		return
	}
	if t.used == maxBuckets {
		t.used, t.doublings = maxBuckets/2, t.doublings+1
		for i := range t.used {
			t.buckets[i] = t.buckets[2*i].and(t.buckets[2*i+1])
		}
	}
	t.buckets[t.used] = b
	t.used++
}

// Curve returns the trace by step or by time. smoothing is as in DefaultSmoothing.
func (t *Trace) Curve(byTime bool, smoothing int) Curve {
	means, band := make([]Point, t.used), make([]Point, 2*t.used)
	for i, b := range t.buckets[:t.used] {
		n := float64(b.n)
		x := b.step / n
		if byTime {
			x = b.seconds / n
		}
		means[i], band[i], band[len(band)-1-i] = Point{x, b.value / n}, Point{x, b.high}, Point{x, b.low}
	}
	return Curve{Line: smooth(means, t.used*smoothing/100), Band: band}
}

// smooth returns the centred moving average over a window of points. Near an end the window
// shrinks on both sides. It keeps no running sum, in which a spike would swallow later values.
func smooth(points []Point, window int) []Point {
	means := slices.Clone(points)
	for i := range means {
		half, sum := min(window/2, i, len(points)-1-i), 0.0
		for _, p := range points[i-half : i+half+1] {
			sum += p.Y
		}
		means[i].Y = sum / float64(2*half+1)
	}
	return means
}
