package lab

import (
	"context"
	"errors"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"convoy/internal/numeric/threads"
	"convoy/internal/system/host"
	"convoy/kernels"
)

// WholeResult is the result of CoresOfWholeRun.
type WholeResult struct {
	Model            string       `json:"model"`
	Implementation   string       `json:"implementation"`
	BarrierBase      float64      `json:"barrier_seconds"`
	BarrierPerThread float64      `json:"barrier_seconds_per_thread"`
	Digest           string       `json:"digest"`
	Points           []WholePoint `json:"points"` // the first is for one thread
}

// A WholePoint is the estimate of a whole run with some threads.
type WholePoint struct {
	Threads     int           `json:"threads"`
	Seconds     float64       `json:"seconds"`
	Serial      float64       `json:"serial_seconds"` // of CPU time while no task runs
	Idle        float64       `json:"idle_seconds"`   // in which the process waits for a disk or a timer
	Estimated   CoresEstimate `json:"estimated"`
	SerialParts []SerialPart  `json:"serial_parts"`
}

// ErrNoWhole means that this system cannot time the tasks of a whole run.
var ErrNoWhole = errors.New("the estimate of a whole run needs Linux: leave out the job's settings to time a step")

// A WholeRun trains a job with threads.Cores threads, from the data set's files to the model's. It keeps
// its folder and its caches in dir, which is empty.
type WholeRun func(dir string) (model, digest string, err error)

// CoresOfWholeRun estimates the time of a run. It calls run on one core, once for one thread and once for
// each number. What other goroutines compute during the tasks of a pool or of a parallel loop counts as one
// more task. All other work counts as serial, and so does idle time.
//
// It changes the whole process while it runs.
func CoresOfWholeRun(ctx context.Context, counts []int, run WholeRun) (WholeResult, error) {
	if !threads.CanSimulate {
		return WholeResult{}, ErrNoWhole
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	r := WholeResult{Implementation: kernels.Implementation(), BarrierBase: BarrierBase.Seconds(), BarrierPerThread: BarrierPerThread.Seconds()}
	var alone time.Duration
	for i, n := range append([]int{1}, counts...) {
		if i > 0 && n == 1 {
			continue
		}
		p, s, err := timeWhole(n, func(dir string) error {
			model, digest, err := run(dir)
			if err == nil && i > 0 && digest != r.Digest {
				return errors.New("the runs have different digests: this machine computes wrongly, or the data set has changed")
			}
			r.Model, r.Digest = model, digest
			return err
		})
		if ctx.Err() != nil { // train's advice is to resume a folder that is gone
			err = ctx.Err()
		}
		if err != nil {
			return WholeResult{}, err
		}
		if i == 0 {
			alone = s.Path
		}
		p.Estimated = s.Estimate(n, alone)
		r.Points = append(r.Points, p)
	}
	return r, nil
}

// timeWhole calls run with a temporary folder, as if there were n cores.
func timeWhole(n int, run func(dir string) error) (p WholePoint, s *Schedule, err error) {
	dir, err := os.MkdirTemp("", "convoy-cores-")
	if err != nil {
		return p, nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	debug.FreeOSMemory() // a new process also has to ask for its memory
	profile, err := startProfile()
	if err != nil {
		return p, nil, err
	}
	s = new(Schedule)
	before := readClocks()
	timed := threads.Simulate(n, s.Add, func() { err = run(dir) })
	after := readClocks()
	parts := profile.stop()

	// Each of the two is too long: the first by the time that other programs had the core, and the
	// second by long system calls.
	cpu := after.cpu - before.cpu
	idle := max(0, min(after.wall.Sub(before.wall)-cpu, after.idle-before.idle))
	s.Add([]threads.Span{{Name: "outside all tasks", Threads: n, Serial: cpu - timed + idle}})
	return WholePoint{Threads: n, Seconds: s.Path.Seconds(), Serial: (cpu - timed).Seconds(), Idle: idle.Seconds(), SerialParts: parts}, s, err
}

// clocks are the times of this process so far.
type clocks struct {
	wall time.Time
	cpu  time.Duration
	idle time.Duration // in which Go's scheduler had no goroutine to run
}

func readClocks() clocks {
	runtime.GC() // only a collection updates the metric
	idle := []metrics.Sample{{Name: "/cpu/classes/idle:cpu-seconds"}}
	metrics.Read(idle)
	return clocks{time.Now(), host.ProcessTime(), time.Duration(idle[0].Value.Float64() * float64(time.Second))}
}
