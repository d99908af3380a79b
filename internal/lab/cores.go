package lab

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"time"

	"convoy/internal/numeric/threads"
	"convoy/kernels"
)

// This file shows how speed grows with the number of threads. It measures up to the machine's
// cores. For any number it also estimates: a timed pool computes the tasks of that many threads one
// after the other, and a Schedule places them. The estimate charges for barriers, but assumes that the
// memory keeps up, and that a core is as fast with busy neighbours as alone.

// CoresOptions are the settings of Cores.
type CoresOptions struct {
	Step    StepOptions // its Time is for each figure; its Threads are ignored
	Threads []int       // ascending
	Only    string      // Training, Prediction, or empty for both
}

// These are the kinds of work.
const (
	Training   = "training"
	Prediction = "prediction"
)

// Check returns an error for the first invalid option.
func (o CoresOptions) Check() error {
	if o.Only != "" && o.Only != Training && o.Only != Prediction {
		return fmt.Errorf("--only %q: want %s or %s", o.Only, Training, Prediction)
	}
	if len(o.Threads) == 0 {
		return errors.New("--threads is empty: want at least one number")
	}
	for i, n := range o.Threads {
		o.Step.Threads = n
		if i > 0 && n <= o.Threads[i-1] {
			return fmt.Errorf("--threads has %d after %d: want ascending numbers", n, o.Threads[i-1])
		}
		if err := o.Step.Check(); err != nil {
			return err
		}
	}
	return nil
}

// CoresResult is the result of Cores.
type CoresResult struct {
	Model            string       `json:"model"`
	Batch            int          `json:"batch"`
	MicroBatches     int          `json:"micro_batches"`
	Implementation   string       `json:"implementation"`
	Cores            int          `json:"cores"`
	BarrierBase      float64      `json:"barrier_seconds"`
	BarrierPerThread float64      `json:"barrier_seconds_per_thread"`
	Curves           []CoresCurve `json:"curves"`
}

// A CoresCurve is the speed of one kind of work by threads.
type CoresCurve struct {
	Work         string       `json:"work"`
	ImagesPerSec float64      `json:"images_per_second"` // on one thread
	Points       []CoresPoint `json:"points"`
}

// A CoresPoint compares a number of threads with one thread.
type CoresPoint struct {
	Threads   int              `json:"threads"`
	Measured  *MeasuredSpeedUp `json:"measured,omitempty"` // nil beyond the machine's cores
	Estimated CoresEstimate    `json:"estimated"`
}

// MeasuredSpeedUp is the speed-up on real cores: the median and the range of the turns.
type MeasuredSpeedUp struct {
	SpeedUp float64 `json:"speed_up"`
	Min     float64 `json:"min_speed_up"`
	Max     float64 `json:"max_speed_up"`
}

// An CoresEstimate is the speed-up by a Schedule.
type CoresEstimate struct {
	SpeedUp        float64            `json:"speed_up"`
	Busy           float64            `json:"busy_threads"` // on average; more than SpeedUp if dividing adds work
	Barriers       int                `json:"barriers"`
	BytesPerSecond float64            `json:"bytes_per_second,omitempty"` // that caches and memory must deliver at this speed
	Waiting        map[string]float64 `json:"waiting"`                    // the share of the threads' time, by cause
	Losses         []WaitingShare     `json:"losses"`
}

// namedLosses is how many parts a CoresEstimate names.
const namedLosses = 8

// Estimate compares the schedule for some threads with the time of one thread.
func (s *Schedule) Estimate(threads int, alone time.Duration) CoresEstimate {
	e := CoresEstimate{SpeedUp: alone.Seconds() / s.Path.Seconds(), Busy: s.Work.Seconds() / s.Path.Seconds(), Barriers: s.Barriers}
	e.Losses, e.Waiting = s.Losses(threads, namedLosses)
	return e
}

// Cores times a training step and the prediction of a batch. Each number of threads runs in turn
// with one thread, so that a machine whose speed drifts affects both.
func Cores(ctx context.Context, o CoresOptions) (CoresResult, error) {
	if err := o.Check(); err != nil {
		return CoresResult{}, err
	}
	r := CoresResult{
		Model: o.Step.Model, Batch: o.Step.Batch, MicroBatches: o.Step.MicroBatches, Implementation: kernels.Implementation(),
		Cores: runtime.GOMAXPROCS(0), BarrierBase: BarrierBase.Seconds(), BarrierPerThread: BarrierPerThread.Seconds(),
	}
	for _, work := range []string{Training, Prediction} {
		if o.Only != "" && o.Only != work {
			continue
		}
		c := comparison{CoresOptions: o, cores: r.Cores, prepare: StepWork}
		if work == Prediction {
			c.prepare = PredictionWork
		}
		points, err := c.points(ctx)
		if err != nil {
			return CoresResult{}, err
		}
		r.Curves = append(r.Curves, CoresCurve{work, float64(o.Step.Batch) / Median(c.times).Seconds(), points})
	}
	return r, nil
}

// A comparison compares numbers of threads with one thread, for one kind of work.
type comparison struct {
	CoresOptions
	cores   int
	prepare func(StepOptions, *kernels.Pool) (Work, error)
	alone   Work
	times   []time.Duration // of alone
}

func (c *comparison) points(ctx context.Context) (points []CoresPoint, err error) {
	if c.alone, err = c.warm(kernels.NewPool(1)); err != nil {
		return nil, err
	}
	for _, n := range c.Threads {
		p := CoresPoint{Threads: n}
		if p.Estimated, err = c.estimate(ctx, n); err == nil && n <= c.cores {
			p.Measured, err = c.measure(ctx, n)
		}
		if err != nil {
			return nil, err
		}
		points = append(points, p)
	}
	return points, nil
}

// warm returns the work on a pool, after a first call in which its buffers grow.
func (c *comparison) warm(pool *kernels.Pool) (Work, error) {
	debug.FreeOSMemory() // of the last number of threads
	w, err := c.prepare(c.Step, pool)
	if err == nil {
		w.Call()
		runtime.GC()
	}
	return w, err
}

// mostTurns bounds the memory of the spans.
const mostTurns = 201

// turns calls f until the time for a figure is over, at least once.
func (c *comparison) turns(ctx context.Context, f func()) error {
	for n := range repetitions(ctx, 1, c.Step.Time) {
		if n == mostTurns {
			break
		}
		f()
	}
	return ctx.Err()
}

func (c *comparison) estimate(ctx context.Context, n int) (CoresEstimate, error) {
	pool := threads.NewTimedPool(n)
	w, err := c.warm((*kernels.Pool)(pool))
	if err != nil {
		return CoresEstimate{}, err
	}
	var alone []time.Duration
	var calls [][]threads.Span
	err = c.turns(ctx, func() {
		alone = append(alone, timed(pool, c.alone)[0].Serial) // by the same clock
		calls = append(calls, timed(pool, w))
	})
	if err != nil {
		return CoresEstimate{}, err
	}
	var s Schedule
	s.Add(typical(calls))
	e := s.Estimate(n, Median(alone))
	e.BytesPerSecond, c.times = float64(w.Bytes)/s.Path.Seconds(), append(c.times, alone...)
	return e, nil
}

// timed returns the spans of a call. It repeats a short one, since the other work has just filled the
// caches. A real step follows one like itself.
func timed(pool *threads.Pool, w Work) []threads.Span {
	begin := time.Now()
	if spans := pool.Time(w.Call); time.Since(begin) > shortestCalls {
		return spans
	}
	return pool.Time(w.Call)
}

// shortestCalls is how long a turn calls real threads at least, since they begin asleep.
const shortestCalls = 100 * time.Millisecond

func (c *comparison) measure(ctx context.Context, n int) (*MeasuredSpeedUp, error) {
	pool := kernels.NewPool(n)
	defer pool.Close()
	w, err := c.warm(pool)
	if err != nil {
		return nil, err
	}
	seconds := func(w Work) float64 { return meanSeconds(ctx, min(shortestCalls, c.Step.Time), w.Call) }
	var ratios []float64
	if err := c.turns(ctx, func() { ratios = append(ratios, seconds(c.alone)/seconds(w)) }); err != nil {
		return nil, err
	}
	return &MeasuredSpeedUp{Median(ratios), slices.Min(ratios), slices.Max(ratios)}, nil
}
