package lab

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"slices"
	"time"

	"convoy/internal/lab/local"
	"convoy/internal/lists"
	"convoy/internal/system/host"
	"convoy/internal/system/sleep"
	"convoy/internal/text"
	"convoy/job"
)

// Warnings returns reasons why the results may be misleading that are known beforehand.
func (o ScalingOptions) Warnings() (w []string) {
	if slept := o.simulated(); slept > 0 {
		w = append(w, fmt.Sprintf("nothing is computed: workers sleep %v a step, so images/s measure only the coordination", slept)+
			text.If(o.Mode == Strong, "; a speed-up needs --mode weak"))
	}
	return slices.Concat(w, o.sleepWarnings(), o.jobWarnings(), o.clusterWarnings())
}

func (o ScalingOptions) jobWarnings() (w []string) {
	workers := slices.Max(o.Workers)
	if limit := o.mostShares(); limit > 0 && (limit < workers || o.Existing != nil && limit == workers && limit < len(o.Existing.workers)) {
		w = append(w, fmt.Sprintf("the job's micro-batches occupy at most %s: raise --micro-batches to use more, or give --plan-for", text.NumberOf(limit, "worker")))
	} else if uneven := job.Uneven(o.microBatches(workers), workers); uneven != "" {
		w = append(w, uneven)
	}
	if o.Subject == nil {
		return w
	}
	f := o.Subject.File
	n := len(f.Stages)
	if n > 1 {
		w = append(w, fmt.Sprintf("only the last of the job's %d stages is measured", n))
	}
	if len(f.Weights.Freeze) > 0 || n > 0 && len(f.Stages[n-1].Freeze) > 0 {
		w = append(w, "workers may cache the outputs of frozen layers, so later epochs can be much faster than the first")
	}
	if f.Audit > 0 {
		w = append(w, "the job is measured without its audits")
	}
	return w
}

// mostShares returns how many workers the job's steps can occupy, or 0 if its micro-batches grow
// with the workers.
func (o ScalingOptions) mostShares() int {
	switch {
	case o.Subject != nil && (o.Mode == Strong || o.MicroBatches > 0):
		return shares(o.Subject.File)
	case o.MicroBatches > 0:
		return o.MicroBatches / o.unit()
	}
	return 0
}

func (o ScalingOptions) clusterWarnings() (w []string) {
	if e := o.Existing; e != nil {
		if len(e.jobs) > 0 {
			w = append(w, fmt.Sprintf("other jobs are running or waiting (%s): they and the benchmark slow each other down", lists.First(e.jobs, 3)))
		}
		for _, worker := range e.workers {
			if problem := worker.GetProblem(); problem != "" {
				w = append(w, fmt.Sprintf("worker %s has a problem: %s", worker.GetId(), problem))
			}
		}
		if e.threads() == 0 {
			w = append(w, "the workers have different numbers of threads, so the speed-up depends on which of them compute")
		}
		return w
	}
	if o.simulated() > 0 {
		return nil
	}
	if !local.Pins {
		w = append(w, "only Linux gives each worker cores of its own: here the figures vary more")
	}
	cores := runtime.NumCPU()
	for _, n := range o.Workers {
		if n*o.Threads > cores {
			w = append(w, fmt.Sprintf("%s with %s each share %s: they cannot be faster than fewer",
				text.NumberOf(n, "worker"), text.NumberOf(o.Threads, "thread"), text.NumberOf(cores, "core")))
		}
	}
	return w
}

// busyCores returns how many of this machine's cores are in use, over half a second. Only Linux
// says so. Elsewhere it returns 0.
func busyCores(ctx context.Context) (float64, error) {
	began := time.Now()
	before, known := host.Busy(runtime.NumCPU())
	if !known {
		return 0, nil
	}
	sleep.For(ctx, 500*time.Millisecond)
	after, _ := host.Busy(runtime.NumCPU())
	return min(float64(runtime.NumCPU()), (after-before).Seconds()/time.Since(began).Seconds()), context.Cause(ctx)
}

// overload returns a warning if other programs use cores that a measurement needs, else "".
func overload(others float64, needed, cores int) string {
	if others < 0.5 || others+float64(needed) <= float64(cores) {
		return ""
	}
	return fmt.Sprintf("this machine is overloaded: other programs used %.1f of its %s; stop them, and measure again", others, text.NumberOf(cores, "core"))
}

// Overload returns a warning if other programs would disturb the measurement, else "".
func (g Goal) Overload(ctx context.Context) (string, error) {
	others, err := busyCores(ctx)
	return overload(others, g.Threads+1, runtime.NumCPU()), err // one more for the cluster
}

const (
	unsteady   = 1.5 // ratio of a point's fastest part to its slowest
	slowed     = 1.5 // ratio of a point's compute time for an image to the baseline's
	noticeable = 0.1 // share of a step from which its overhead matters
	fullyUse   = 0.9 // share of a point's workers that must compute in a mean step
)

// disturbances returns the first sign of each kind that a point does not show what its cluster can do.
func (r ScalingResult) disturbances() (all []string) {
	points := append(lists.Map(r.Baselines, func(b Baseline) ScalingPoint { return b.measured }), r.Points...)
	if r.Train.Basis == Measured {
		points = append(points, r.Train.measured)
	}
	if r.Train.Correction != "" {
		all = append(all, r.Train.Correction)
	}
	for _, kind := range []func(ScalingPoint) string{r.corrected, r.uncompared, r.overloaded, r.underused, r.slowed, r.shortOfCores, r.unsteady} {
		var found string
		for _, p := range points {
			found = cmp.Or(found, kind(p))
		}
		if found != "" {
			all = append(all, found)
		}
	}
	return all
}

func (r ScalingResult) corrected(p ScalingPoint) string { return r.baseline(p.Replicas).Correction }

func (r ScalingResult) uncompared(p ScalingPoint) string {
	alone := r.baseline(p.Replicas).Worker
	others := lists.Where(r.unsurveyed, func(name string) bool { return name != alone })
	return text.If(len(others) > 0, fmt.Sprintf(
		"the baseline %s was not compared with %s: if another worker is faster, the speed-ups are too high", alone, lists.First(others, 3)))
}

func (r ScalingResult) overloaded(p ScalingPoint) string {
	return overload(p.others, p.Workers*r.Threads, r.CPUs)
}

func (r ScalingResult) underused(p ScalingPoint) string {
	return text.If(p.Busy < fullyUse*float64(p.usable), fmt.Sprintf(
		"only %s of %s computed in a step, on average: the others were too slow, were lost, or had other jobs", p.BusyText(), text.NumberOf(p.Workers, "worker")))
}

// slowed is the only sign of overload that another machine gives: its worker computes more slowly.
func (r ScalingResult) slowed(p ScalingPoint) string {
	perImage := func(p ScalingPoint) float64 { return p.Compute * float64(p.Workers) / p.ImagesPerSec }
	base := r.baseline(p.Replicas).measured
	ratio := perImage(p) / perImage(base)
	return text.If(r.SimulateSeconds == 0 && base.Compute > 0 && ratio >= slowed, fmt.Sprintf(
		"with %d workers, computing an image took %.1f times as long as with %d: a machine is overloaded or slower, or workers share its cores", p.Workers, ratio, base.Workers))
}

// shortOfCores concerns clusters that stand in for separate machines.
func (r ScalingResult) shortOfCores(p ScalingPoint) string {
	return text.If((r.Link != "" || r.SimulateSeconds > 0) && p.CoreLoad >= 1 && p.OverheadSeconds >= noticeable*p.StepSeconds, fmt.Sprintf(
		"with %s, this machine's cores limited the communication: separate machines would have less overhead", text.NumberOf(p.Workers, "worker")))
}

func (r ScalingResult) unsteady(p ScalingPoint) string {
	subject := text.NumberOf(p.Workers, "worker")
	if p.isTrain() {
		subject = p.Size()
	}
	return text.If(p.Max >= unsteady*p.Min, fmt.Sprintf(
		"with %s, the throughput varied from %s to %s images/s: a machine is overloaded, or --seconds is too short",
		subject, text.Significant(p.Min), text.Significant(p.Max)))
}
