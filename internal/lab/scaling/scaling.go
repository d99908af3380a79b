// Package scaling measures how much faster training gets with more workers, and what
// replicas cost. It runs one job on clusters of different sizes.
//
// Each point is a cluster of real processes (package local) with a NATS server, so it includes
// Raft, gRPC, disks and all bytes on the wire. Results are medians of several parts of one
// run, with the lowest and the highest one. Speed-up and efficiency follow Amdahl's law with
// one batch for all workers (strong scaling), and Gustafson's law with a batch for each (weak
// scaling).
//
// step.go has the bytes that a step needs, and accuracy.go the time to an accuracy.
package scaling

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"convoy/internal/lab/local"
	"convoy/internal/lab/local/hosts"
	"convoy/job"
	"convoy/models"
)

// Mode is the kind of scaling.
type Mode string

// The modes.
const (
	Strong Mode = "strong" // all workers share one batch, so all runs have one digest
	Weak   Mode = "weak"   // the batch grows with the number of workers
)

// Options are the settings of Run.
type Options struct {
	Model        string
	Batch        int // examples of a step, in weak mode of each worker's
	MicroBatches int // of a step; 0 means 8, or the next power of two from the number of workers
	Mode         Mode
	Workers      []int
	Replicas     []int
	Threads      int           // of each worker
	Wire         string        // of gradients, as a job file has it; empty: fp32
	WireUnit     int           // with Wire bf16
	Time         time.Duration // of each point's measurement, after the warm-up
	// Simulate, if not 0, is how long a worker sleeps in each step instead of computing. The
	// gradients are zeros, but all traffic is real.
	Simulate time.Duration
	// Link, if not 0, gives each coordinator and worker a network link of its own with this
	// bandwidth. It needs root on Linux.
	Link   hosts.Rate
	Loss   float64       // percent of the packets that are lost, with Link
	Delay  time.Duration // of a packet from one process to another, with Link
	Worker string        // path of the worker's binary; empty: see local.FindWorker
}

// most is how many workers a point may have.
const most = 64

// longestDelay keeps a round trip well below Raft's timeouts.
const longestDelay = 100 * time.Millisecond

// Check returns an error for the first invalid option.
func (o Options) Check() error {
	if _, err := models.Lookup(o.Model); err != nil {
		return err
	}
	if err := o.checkClusters(); err != nil {
		return err
	}
	switch {
	case o.Mode != Strong && o.Mode != Weak:
		return fmt.Errorf("mode %q: want %s or %s", o.Mode, Strong, Weak)
	case o.Batch < 1 || o.Batch > examples:
		return fmt.Errorf("batch %d: want 1 to %d examples", o.Batch, examples)
	case o.MicroBatches < 0 || o.MicroBatches > 1024 || o.MicroBatches&(o.MicroBatches-1) != 0:
		return fmt.Errorf("%d micro-batches: want a power of two up to 1024, or 0 for the usual", o.MicroBatches)
	case o.Wire != "" && o.Wire != job.WireFloat32 && o.Wire != job.WireBFloat16:
		return fmt.Errorf("wire %q: want %s or %s", o.Wire, job.WireFloat32, job.WireBFloat16)
	case o.Simulate != 0 && (o.Simulate < time.Millisecond || o.Simulate > job.MaxSimulate || o.Simulate%time.Millisecond != 0):
		return fmt.Errorf("a simulated computation of %v: want whole milliseconds, 1ms to %v", o.Simulate, job.MaxSimulate)
	}
	for _, n := range o.Workers {
		if o.Mode == Weak && n*o.Batch > examples {
			return fmt.Errorf("a batch of %d for each of %d workers: want at most %d examples a step", o.Batch, n, examples)
		}
	}
	return nil
}

// checkClusters checks the options that do not describe the job.
func (o Options) checkClusters() error {
	switch {
	case len(o.Workers) == 0 || len(o.Replicas) == 0:
		return errors.New("want at least one number of workers and of replicas")
	case o.Threads < 1 || o.Threads > 1024:
		return fmt.Errorf("%d threads: want 1 to 1024", o.Threads)
	case o.Loss != 0 && !(o.Loss >= 0.001 && o.Loss <= 20): // NaN is neither
		return fmt.Errorf("a loss of %g %%: want 0.001 to 20, or 0 for none", o.Loss)
	case o.Loss > 0 && o.Link == 0:
		return errors.New("only limited links lose packets: add --link-rate, such as --link-rate 1gbit")
	case o.Delay != 0 && (o.Delay < time.Millisecond || o.Delay > longestDelay):
		return fmt.Errorf("a delay of %v: want 1ms to %v, or 0 for none", o.Delay, longestDelay)
	case o.Delay > 0 && o.Link == 0:
		return errors.New("only limited links delay packets: add --link-rate, such as --link-rate 100mbit")
	case o.Time < time.Second || o.Time > time.Hour:
		return fmt.Errorf("a measurement of %v: want 1 s to 1 h", o.Time)
	}
	for _, n := range o.Workers {
		if n < 1 || n > most {
			return fmt.Errorf("%d workers: want 1 to %d", n, most)
		}
	}
	for _, n := range o.Replicas {
		if n < 1 || n > 9 {
			return fmt.Errorf("%d replicas: want 1 to 9", n)
		}
	}
	return nil
}

// Warnings returns reasons why the results may be misleading.
func (o Options) Warnings() []string {
	var w []string
	if o.Simulate > 0 {
		return []string{fmt.Sprintf("nothing is computed: workers sleep %v a step, so images/s measure only the coordination", o.Simulate)}
	}
	if !local.Pins {
		w = append(w, "only Linux gives each worker cores of its own: here the figures vary more")
	}
	cores := runtime.NumCPU()
	for _, n := range o.Workers {
		if n*o.Threads > cores {
			w = append(w, fmt.Sprintf("%d workers with %d threads share %d cores: they cannot be faster than fewer", n, o.Threads, cores))
		}
	}
	return w
}

// Point is the result of one cluster.
type Point struct {
	Replicas     int     `json:"replicas" common:"replica_count"`
	Workers      int     `json:"workers" common:"worker_count"`
	Batch        int     `json:"batch"` // of a step
	MicroBatches int     `json:"micro_batches"`
	Pinned       bool    `json:"pinned"` // each worker had cores of its own
	ImagesPerSec float64 `json:"images_per_second"`
	Min          float64 `json:"min" common:"min_images_per_second"` // images/s
	Max          float64 `json:"max" common:"max_images_per_second"`
	StepMS       float64 `json:"step_ms" common:"step_seconds"`
	SpeedUp      float64 `json:"speed_up"`   // over the fewest workers with as many replicas, times their number
	Efficiency   float64 `json:"efficiency"` // speed-up over workers
	// Shares of the workers' time: computing; waiting for the partials of others;
	// the rest, which is sending, the leader's work, receiving and applying.
	Compute       float64 `json:"compute"`
	Wait          float64 `json:"wait"`
	Communication float64 `json:"communication"`
	Steps         int     `json:"steps" common:"measured_steps"` // measured
	// OverheadMS is StepMS without the time in which a worker computes or sleeps.
	OverheadMS float64 `json:"besides_ms" common:"besides_seconds"`
	// CPUMS is the CPU time of the whole machine in a step. CoreLoad is the same without the
	// computation, relative to what all cores offer in OverheadMS: from about 1 on, the cores
	// limit the step and not the links. Only Linux has both.
	CPUMS    float64 `json:"cpu_ms,omitempty" common:"cpu_seconds"`
	CoreLoad float64 `json:"core_load,omitempty"`
	AddedBy  Adder   `json:"added_by"`
	AddedWhy string  `json:"added_why,omitempty"` // the leader added in place of the workers
	// Digest names the state after DigestStep steps: c(t) of the ledger.
	Digest     string `json:"digest"`
	DigestStep int    `json:"digest_step"`
	// Traffic is nil without Options.Link.
	Traffic *Traffic `json:"traffic,omitempty"`

	chains [][]byte
}

// Result has all points.
type Result struct {
	Model      string   `json:"model"`
	Mode       Mode     `json:"mode"`
	Threads    int      `json:"threads"`
	SimulateMS int      `json:"simulate_ms" common:"simulate_seconds"` // 0: workers computed
	Link       string   `json:"link,omitempty"`                        // rate of each process's network link
	Loss       float64  `json:"loss_percent,omitempty" common:"packet_loss"`
	Delay      float64  `json:"link_delay_seconds,omitempty"`
	CPUs       int      `json:"cpus"`
	Warnings   []string `json:"warnings"`
	Points     []Point  `json:"points"`
	// OneHash is true if all points have the same digest, as they must in strong mode.
	OneHash bool `json:"one_hash"`
}

// Run measures every number of workers with every number of replicas, and calls
// see after each point.
func Run(ctx context.Context, o Options, see func(Point)) (Result, error) {
	if err := o.Check(); err != nil {
		return Result{}, err
	}
	if o.Loss > 0 {
		if err := hosts.CheckLoss(); err != nil {
			return Result{}, err
		}
	}
	r := Result{
		Model: o.Model, Mode: o.Mode, Threads: o.Threads, SimulateMS: int(o.Simulate / time.Millisecond), Link: o.Link.String(),
		Loss: o.Loss, Delay: o.Delay.Seconds(), CPUs: runtime.NumCPU(), Warnings: o.Warnings(),
	}
	for _, replicas := range o.Replicas {
		for _, workers := range o.Workers {
			p, err := o.measure(ctx, replicas, workers)
			if err != nil {
				return r, fmt.Errorf("%d replicas, %d workers: %w", replicas, workers, err)
			}
			r.Points = append(r.Points, p)
			see(p)
		}
	}
	r.compare()
	return r, nil
}

// compare computes speed-up and efficiency, and compares the digests.
func (r *Result) compare() {
	base := map[int]Point{} // of the fewest workers, by replicas
	for _, p := range r.Points {
		if b, ok := base[p.Replicas]; !ok || p.Workers < b.Workers {
			base[p.Replicas] = p
		}
	}
	last := len(r.Points[0].chains)
	for _, p := range r.Points {
		last = min(last, len(p.chains))
	}
	digests := map[string]bool{}
	for i := range r.Points {
		p, b := &r.Points[i], base[r.Points[i].Replicas]
		p.SpeedUp = p.ImagesPerSec / b.ImagesPerSec * float64(b.Workers)
		p.Efficiency = p.SpeedUp / float64(p.Workers)
		p.DigestStep = last
		if last > 0 {
			p.Digest = fmt.Sprintf("%x", p.chains[last-1])
		}
		digests[p.Digest] = true
	}
	r.OneHash = len(digests) == 1 && last > 0
}

// microBatches returns the default number of micro-batches for that many workers.
func (o Options) microBatches(workers int) int {
	if o.MicroBatches > 0 {
		return o.MicroBatches
	}
	m := 8
	for m < slices.Max(o.Workers) && o.Mode == Strong || m < workers {
		m *= 2
	}
	return m
}
