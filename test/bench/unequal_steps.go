package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"convoy/api"
	"convoy/internal/lab"
	"convoy/internal/text"
)

const (
	// A step is measured over the last windowSteps training steps, or windowTime if that is more.
	windowSteps, windowTime = 8, 8 * time.Second
	// steadyWithin is how much the medians of a window's halves may differ.
	steadyWithin = 0.05
	// A step settles leastSettling after a change at the earliest, and the wait ends after mostSettling.
	leastSettling, mostSettling = 20 * time.Second, 60 * time.Second
)

// A pace describes the last window of a job's steps.
type pace struct {
	ms      float64 // the median step; 0 if there are too few
	steady  bool    // both halves have the same workers, and about the same median
	shares  string  // micro-batches of each worker in the last step
	sums    string  // who sums the gradients
	settled time.Duration
}

func (p pace) milliseconds() string {
	return fmt.Sprintf("%.0f", p.ms) + text.If(!p.steady, ", unsteady")
}

// summedBy returns who sums a job's gradients.
func summedBy(s *api.JobStatus) string {
	who, _, _ := strings.Cut(strings.TrimPrefix(s.Sums, "added by "), ", because")
	return who
}

// paceOf returns the pace of consecutive rows, over a window of at least minSteps.
func paceOf(rows []*api.LedgerRow, minSteps int) pace {
	var ms []float64 // from the last step back
	var steps []*api.LedgerRow
	var covered time.Duration
	for i := len(rows) - 1; i > 0 && (len(ms) < minSteps || covered < windowTime); i-- {
		if !rows[i].Evaluation {
			took := time.Duration(rows[i].DoneUnixNanos() - rows[i-1].DoneUnixNanos())
			ms, steps, covered = append(ms, 1000*took.Seconds()), append(steps, rows[i]), covered+took
		}
	}
	if len(ms) < minSteps {
		return pace{}
	}
	half := len(ms) / 2
	sameWorkers := slices.Equal(workersOf(steps[:half]), workersOf(steps[half:]))
	sameTime := math.Abs(lab.Median(ms[:half])/lab.Median(ms[half:])-1) <= steadyWithin
	return pace{ms: lab.Median(ms), steady: sameWorkers && sameTime, shares: sharesOf(steps[0])}
}

// workersOf returns the workers that have computed in most of some steps.
func workersOf(steps []*api.LedgerRow) []string {
	counts := map[string]int{}
	for _, row := range steps {
		for _, name := range row.Workers {
			counts[name]++
		}
	}
	maps.DeleteFunc(counts, func(_ string, n int) bool { return 2*n <= len(steps) })
	return slices.Sorted(maps.Keys(counts))
}

func sharesOf(row *api.LedgerRow) string {
	counts := map[string]uint32{}
	for _, s := range row.Shares {
		counts[row.Workers[s.Worker]] += s.High - s.Low
	}
	var all []string
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		all = append(all, fmt.Sprintf("%s×%d", name, counts[name]))
	}
	return strings.Join(all, " ")
}

var errFewSteps = errors.New("too few steps")

// settle waits until the steps from now on are steady and take at most wantedMS, or else for
// mostSettling. It returns the last pace.
func settle(ctx context.Context, j *lab.Job, wantedMS float64) (p pace, err error) {
	began, first := time.Now(), len(j.Rows)
	s, err := j.Await(ctx, time.Second, func() bool {
		p = paceOf(j.Rows[first:], windowSteps)
		p.settled = time.Since(began).Round(time.Second)
		isGood := p.settled >= leastSettling && p.steady && p.ms <= wantedMS
		return isGood || p.settled >= mostSettling
	})
	if err != nil {
		return pace{}, err
	}
	if p.ms == 0 {
		err = fmt.Errorf("%w: %d in %v", errFewSteps, len(j.Rows)-first, p.settled)
	}
	p.sums = summedBy(s)
	return p, err
}
