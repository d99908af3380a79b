package lab

import (
	"context"
	"iter"
	"slices"
	"time"
)

// Median returns the middle sample, or the mean of the two in the middle. It returns 0 for no samples.
func Median[T time.Duration | float64](samples []T) T {
	if len(samples) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(samples))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// repetitions counts from 0 until the total time is over or ctx ends. Unless ctx ends, it yields at
// least atLeast numbers.
func repetitions(ctx context.Context, atLeast int, total time.Duration) iter.Seq[int] {
	return func(yield func(int) bool) {
		begin := time.Now()
		for i := 0; ctx.Err() == nil && (i < atLeast || time.Since(begin) < total); i++ {
			if !yield(i) {
				return
			}
		}
	}
}

// wallTime returns how long a call takes.
func wallTime(call func()) time.Duration {
	begin := time.Now()
	call()
	return time.Since(begin)
}

// meanSeconds repeats a call for the total time, at least once, and returns the mean seconds of a call.
// The result is meaningless if ctx ends.
func meanSeconds(ctx context.Context, total time.Duration, call func()) float64 {
	calls, begin := 0, time.Now()
	for range repetitions(ctx, 1, total) {
		call()
		calls++
	}
	return time.Since(begin).Seconds() / float64(calls)
}

// measurements is the number of samples for a median. There are fewer if a single call
// takes longer than the total time.
const measurements, fewMeasurements = 5, 3

// sample makes one call to let buffers grow, and then divides the total time among several
// measurements. It returns their seconds for each call, sorted, or ctx's error.
func sample(ctx context.Context, total time.Duration, call func()) ([]float64, error) {
	seconds := make([]float64, measurements)
	if wallTime(call) > total {
		seconds = seconds[:fewMeasurements]
	}
	for i := range seconds {
		seconds[i] = meanSeconds(ctx, total/time.Duration(len(seconds)), call)
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	slices.Sort(seconds)
	return seconds, nil
}

// An Alternation times single calls in rounds. Each round begins with another call, so that a steady
// drift of the machine's speed favours none.
type Alternation struct {
	Calls  []func()
	rounds int
}

// Seconds runs rounds until the total time is over, at least one, and returns each call's median.
// The result is meaningless if ctx ends.
func (a *Alternation) Seconds(ctx context.Context, total time.Duration) (medians []float64) {
	samples := make([][]float64, len(a.Calls))
	for range repetitions(ctx, 1, total) {
		for place := range a.Calls {
			i := (a.rounds + place) % len(a.Calls)
			samples[i] = append(samples[i], wallTime(a.Calls[i]).Seconds())
		}
		a.rounds++
	}
	for _, s := range samples {
		medians = append(medians, Median(s))
	}
	return medians
}
