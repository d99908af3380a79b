package evaluate

import (
	"context"
	"image"
	"slices"
	"time"

	"convoy/infer"
	"convoy/internal/evaluate/scoring"
)

// A network is timed for this long, but at least fewestCalls and at most mostCalls times.
const (
	timedFor               = 500 * time.Millisecond
	fewestCalls, mostCalls = 3, 200
)

// latency returns the median time in seconds in which a network classifies one prepared image. That does
// not depend on what the image shows.
func latency(ctx context.Context, t *scoring.Network, threads int) (float64, error) {
	m, err := t.Model(infer.Options{Threads: threads, AsIs: true})
	if err != nil {
		return 0, err
	}
	d := m.Describe()
	in, err := m.Prepare(ctx, infer.Image(image.NewGray(image.Rect(0, 0, d.Width, d.Height))))
	if err == nil {
		_, err = m.Score(ctx, in) // the first call packs the weights
	}
	var times []time.Duration
	for start := time.Now(); err == nil && (len(times) < fewestCalls || len(times) < mostCalls && time.Since(start) < timedFor); {
		began := time.Now()
		_, err = m.Score(ctx, in)
		times = append(times, time.Since(began))
	}
	if err != nil {
		return 0, err
	}
	slices.Sort(times)
	return max(times[len(times)/2], time.Microsecond).Seconds(), nil // some clocks are coarse
}
