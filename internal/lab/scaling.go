package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"convoy/client"
	"convoy/internal/lab/local"
	"convoy/internal/lists"
	"convoy/internal/prepare"
	"convoy/internal/system/failure"
	"convoy/job"
	"convoy/models"
)

// The files scaling*.go measure how much faster training gets with more workers, and what
// coordinators cost. They run one job with different numbers of workers.
//
// Each point is a job on the user's cluster (scaling_existing.go), or on a new cluster of real processes
// (scaling_started.go), so it includes Raft, gRPC, disks and all bytes on the wire. Results are medians of
// several parts of one run, with the lowest and the highest one. Speed-up and efficiency follow
// Amdahl's law with one batch for all workers (strong scaling), and Gustafson's law with a batch
// for each (weak scaling).
//
// Each point has two speed-ups: over `train` on one machine (scaling_train.go), on which the verdict is based,
// and over a cluster with a single worker (scaling_baseline.go). scaling_shortage.go checks that a point on the user's
// cluster has its workers. scaling_step.go has the bytes that a step needs, and scaling_accuracy.go the time to an accuracy.

// ScalingMode is the kind of scaling.
type ScalingMode string

// The modes.
const (
	Strong ScalingMode = "strong" // all workers share one batch, so all runs have one digest
	Weak   ScalingMode = "weak"   // the batch grows with the number of workers
)

// ScalingOptions are the settings of Scaling.
type ScalingOptions struct {
	// Subject is the job to measure. Without one, Model trains on generated digits, as Batch, Wire,
	// WireUnit and Simulate say.
	Subject *prepare.Job
	// ExistingCluster is the cluster to measure. Without one, Scaling starts a cluster on this machine for each
	// point, as Replicas, Threads, Link, Loss, Delay and Worker say.
	Existing *ExistingCluster
	// WithTrainCluster calls do with a client of the cluster that `train` consists of: a coordinator and
	// one worker in this process, which exchange their messages in memory. Run needs it unless Existing
	// is set. The caller provides it, so that this package does not link the servers.
	WithTrainCluster func(ctx context.Context, threads int, do func(context.Context, *client.Client) error) error

	Model        string
	Batch        int // examples of a step, in weak mode of each worker's
	MicroBatches int // of a step; 0: see microBatches
	Mode         ScalingMode
	Workers      []int
	Replicas     []int
	Threads      int           // of each worker
	Wire         string        // of gradients, as a job file has it; empty: fp32
	WireUnit     int           // with Wire bf16
	Time         time.Duration // of each point's measurement, after the warm-up
	// Simulate, if not 0, is how long a worker sleeps for its part of a step instead of computing (see
	// shareTime). The gradients are zeros, but all traffic is real.
	Simulate time.Duration
	// Link, if not 0, gives each coordinator and worker a network link of its own with this
	// bandwidth. It needs root on Linux.
	Link local.Bandwidth
	// WorkerLinks are the bandwidths of the first workers, in place of Link. Each point takes the
	// workers with the fastest links.
	WorkerLinks local.Bandwidths
	Loss        float64       // percent of the packets that are lost, with Link
	Delay       time.Duration // of a packet from one process to another, with Link
	Worker      string        // path of the worker's binary; empty: see local.FindWorker
}

// most is how many workers a point may start.
const most = 64

// longestDelay keeps a round trip well below Raft's timeouts.
const longestDelay = 100 * time.Millisecond

// Check returns an error for the first invalid option.
func (o ScalingOptions) Check() error {
	if err := o.CheckClusters(); err != nil {
		return err
	}
	if o.Mode != Strong && o.Mode != Weak {
		return fmt.Errorf("mode %q: want %s or %s", o.Mode, Strong, Weak)
	}
	if o.Subject == nil {
		return o.checkGenerated()
	}
	_, err := o.trial(slices.Max(o.Workers))
	return err
}

// checkGenerated checks the options that describe the job if there is no Subject.
func (o ScalingOptions) checkGenerated() error {
	if _, err := models.Lookup(o.Model); err != nil {
		return err
	}
	switch {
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

// CheckClusters checks the options that do not describe the job.
func (o ScalingOptions) CheckClusters() error {
	switch {
	case len(o.Workers) == 0 || len(o.Replicas) == 0:
		return errors.New("want at least one number of workers and of coordinators")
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
	case len(o.WorkerLinks) > slices.Max(o.Workers):
		return fmt.Errorf("--link-rate has a rate for each of %d workers, and the largest cluster has %d: add --workers %[1]d, or give fewer rates", len(o.WorkerLinks), slices.Max(o.Workers))
	case o.Time < time.Second || o.Time > time.Hour:
		return fmt.Errorf("a measurement of %v: want 1 s to 1 h", o.Time)
	}
	for _, n := range o.Workers {
		switch e := o.Existing; {
		case e != nil && (n < 1 || n > len(e.workers)):
			return fmt.Errorf("%d workers: want 1 to the cluster's %d, or add --local to start workers on this machine", n, len(e.workers))
		case e == nil && (n < 1 || n > most):
			return fmt.Errorf("%d workers: want 1 to %d", n, most)
		}
	}
	for _, n := range o.Replicas {
		if n < 1 || n > 9 {
			return fmt.Errorf("%d coordinators: want 1 to 9", n)
		}
	}
	return nil
}

// Scaling measures every number of workers with every number of coordinators, and calls see after
// each measurement. It begins with the baselines: `train`, and one worker even if that is not among the
// points. It stops at the first error. The result then has the points before it.
func Scaling(ctx context.Context, o ScalingOptions, see func(ScalingPoint)) (ScalingResult, error) {
	if err := o.Check(); err != nil {
		return ScalingResult{}, err
	}
	if o.Loss > 0 {
		if err := local.CheckLoss(); err != nil {
			return ScalingResult{}, err
		}
	}
	r := o.emptyResult()
	err := o.measureAll(ctx, &r, see)
	if len(r.Points) > 0 {
		r.compare()
		r.Disturbances = r.disturbances()
		r.Verdict = r.verdict()
	}
	if err != nil {
		r.Problem = err.Error()
	}
	return r, err
}

func (o ScalingOptions) emptyResult() ScalingResult {
	r := ScalingResult{
		Model: o.Model, Mode: o.Mode, Threads: o.Threads, SimulateSeconds: o.simulated().Truncate(time.Millisecond).Seconds(), Link: o.Link.String(),
		WorkerLinks: o.workerLinks(), Loss: o.Loss / 100, Delay: o.Delay.Seconds(), CPUs: runtime.NumCPU(), Warnings: o.Warnings(),
	}
	if s := o.Subject; s != nil {
		if r.Model, r.Data = s.File.Model, s.Set.Manifest.Name; r.Model == job.Listed {
			r.Model = s.File.Name
		}
	}
	if e := o.Existing; e != nil {
		r.Cluster, r.Threads, r.CPUs = e.name, e.threads(), 0
	}
	return r
}

// workerLinks returns nil if all links are equal.
func (o ScalingOptions) workerLinks() (links []WorkerLink) {
	for i, rate := range o.WorkerLinks {
		links = append(links, WorkerLink{Worker: workerName(i), Link: rate.String()})
	}
	return links
}

// measureAll adds the baselines and the points to r.
func (o ScalingOptions) measureAll(ctx context.Context, r *ScalingResult, see func(ScalingPoint)) (err error) {
	if r.Train, err = o.findTrainBaseline(ctx, see); err != nil {
		return err
	}
	coordinators := o.Replicas
	if e := o.Existing; e != nil {
		coordinators = []int{e.replicas}
		if r.survey, err = o.survey(ctx); err != nil {
			return err
		}
		r.unsurveyed = r.survey.unknown(e.workers)
	}
	asListed := func(a, b ScalingPoint) int {
		return cmp.Compare(slices.Index(o.Workers, a.Workers), slices.Index(o.Workers, b.Workers))
	}
	for _, replicas := range coordinators {
		first := len(r.Points)
		err := o.measureSizes(ctx, replicas, r, see)
		slices.SortStableFunc(r.Points[first:], asListed)
		if err != nil {
			return err
		}
	}
	return nil
}

// measureSizes adds the baseline and the points of one number of coordinators to r. It begins with
// the fewest workers, so that a size that is not available costs none of the smaller ones.
func (o ScalingOptions) measureSizes(ctx context.Context, replicas int, r *ScalingResult, see func(ScalingPoint)) error {
	several := lists.Where(o.Workers, func(n int) bool { return n > 1 })
	slices.Sort(several)
	for _, workers := range append([]int{1}, several...) {
		p, err := o.measure(ctx, replicas, workers)
		if p.Steps > 0 { // a point can be complete although cleaning up after it fails
			if workers == 1 {
				r.Baselines = append(r.Baselines, baselineOf(p))
			}
			if slices.Contains(o.Workers, workers) {
				r.Points = append(r.Points, p)
			}
			see(p)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", p.Size(), err)
		}
	}
	return nil
}

// measure returns the point of one cluster size.
func (o ScalingOptions) measure(ctx context.Context, replicas, workers int) (ScalingPoint, error) {
	p := ScalingPoint{Replicas: replicas, Workers: workers}
	t, err := o.trial(workers)
	if err != nil {
		return p, failure.Usage(err)
	}
	p.Batch, p.MicroBatches = t.Recipe.Batch, t.Recipe.MicroBatches
	p.usable = min(workers, shares(t.File))
	p.exampleSleep = t.exampleSleep(workers)
	if o.Existing != nil {
		err = o.measureExisting(ctx, t, &p)
	} else {
		err = o.measureStarted(ctx, t, &p)
	}
	return p, err
}

// microBatches returns the number of micro-batches for that many workers. Unless the options fix
// it, it doubles until all workers have one. In strong mode a Subject keeps its own, which is part
// of its recipe.
func (o ScalingOptions) microBatches(workers int) int {
	m := 8
	switch {
	case o.MicroBatches > 0:
		return o.MicroBatches
	case o.Subject != nil && o.Mode == Strong:
		return o.Subject.File.MicroBatches
	case o.Subject != nil:
		m = o.Subject.File.MicroBatches
	case o.Mode == Strong:
		workers = slices.Max(o.Workers)
	}
	for m < workers {
		m *= 2
	}
	return m
}

// unit returns the fewest micro-batches that a worker can compute.
func (o ScalingOptions) unit() int {
	if o.Subject != nil {
		return max(1, o.Subject.File.Wire.Unit)
	}
	return max(1, o.WireUnit)
}
