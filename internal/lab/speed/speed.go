// Package speed measures this machine's training throughput: a worker's whole training step
// (Step), and the kernels of each layer compared with the machine's limits (Kernels). Infer
// measures the speed of inference.
//
// Results are medians of several measurements of equal length, with the lowest and the highest
// one, because a single measurement means little on a shared machine (Hoefler and Belli,
// "Scientific benchmarking of parallel computing systems", 2015). FLOP counts are those
// of the direct algorithm, except in a Limit.
package speed

import (
	"context"
	"slices"
	"time"
)

// measurements is the number of measurements for a median. There are fewer if a single call
// takes longer than the total time.
const measurements, fewMeasurements = 5, 3

// sample calls f once to let buffers grow. Then it calls f at least once for each
// measurement, until the measurement has taken its part of the total time. It returns the
// seconds for each call, sorted, or ctx's error.
func sample(ctx context.Context, total time.Duration, f func()) ([]float64, error) {
	begin := time.Now()
	f()
	n := measurements
	if time.Since(begin) > total {
		n = fewMeasurements
	}
	seconds := make([]float64, n)
	for i := range seconds {
		calls, begin := 0, time.Now()
		for calls == 0 || time.Since(begin) < total/time.Duration(n) {
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			f()
			calls++
		}
		seconds[i] = time.Since(begin).Seconds() / float64(calls)
	}
	slices.Sort(seconds)
	return seconds, nil
}
