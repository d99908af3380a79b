package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"convoy/api"
	"convoy/client"
	"convoy/data"
	"convoy/internal/cluster/steptime"
	"convoy/internal/data/core"
	"convoy/internal/lists"
	"convoy/internal/prepare"
	"convoy/internal/target"
	"convoy/job"
	"convoy/weights"
)

// stepOn returns a training step on the cluster of some options. The step does not use all-reduce.
func (w workload) stepOn(o ScalingOptions, workers int) ClusterStep {
	r := w.recipe
	return ClusterStep{
		form: r.Form(w.net.Layout()), floatBytes: steptime.WireBytesPerFloat(r.BFloat16()), replicas: o.Replicas[0], workers: w.busy(workers),
		batch: r.Batch, microBatches: steptime.WorkUnitsPerStep(r),
	}
}

// calculateOverhead returns the least that links cost: the time of the busiest one, with the better
// way to add, and a round trip.
func (w workload) calculateOverhead(o ScalingOptions, workers int) cost {
	if o.Link == 0 {
		return cost{}
	}
	byLeader, trip := w.stepOn(o, workers), 2*o.Delay.Seconds()
	byWorkers := byLeader
	byWorkers.allReduce = true
	return cost{step: trip + min(byLeader.linkSeconds(o.Link), byWorkers.linkSeconds(o.Link)), evaluation: trip}
}

// An epoch of the stand-in has warmSteps, and then this many measured ones.
const fewestSteps, mostSteps = 4, 200

// measureOverhead returns what a cluster needs besides the arithmetic, which takes compute seconds
// in a step. The cluster runs a stand-in. Once the leader has measured the links, the figures come from
// one epoch, its evaluation and one more step.
func (w workload) measureOverhead(ctx context.Context, o ScalingOptions, workers int, compute float64) (_ cost, err error) {
	mean := steptime.MeanBatchesPerStep(w.recipe)
	batches, sleep := int(math.Round(mean)), max(time.Millisecond, seconds(compute/mean).Round(time.Millisecond))
	if sleep > job.MaxSimulate {
		return cost{}, fmt.Errorf("a worker needs %v for a batch, and can sleep at most %v: add --calculate, or raise --threads", sleep, job.MaxSimulate)
	}
	slept := sleep * time.Duration(batches)
	expected := slept + seconds(w.calculateOverhead(o, workers).step)
	steps := warmSteps + min(max(int(o.Time/expected), fewestSteps), mostSteps)
	standIn, err := w.standIn(w.busy(workers), steps, batches, sleep)
	if err != nil {
		return cost{}, fmt.Errorf("job of sleeping workers: %w", err)
	}

	begin, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	cluster, err := o.start(begin, ScalingPoint{Replicas: o.Replicas[0], Workers: w.busy(workers)})
	if err != nil {
		return cost{}, err
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()
	if o.Link > 0 {
		if err := cluster.LimitLinks(o.Link, o.Loss/100); err != nil {
			return cost{}, err
		}
	}
	j, err := Submit(begin, cluster.Client(), standIn)
	if err != nil {
		return cost{}, err
	}
	limit := slept + stepLimit(w.stepOn(o, workers), o.Link)
	disturbed, err := awaitLinks(ctx, j, limit)
	if err != nil {
		return cost{}, err
	}
	first := epochAfter(disturbed, steps)
	ends, err := stepEnds(ctx, j, first+steps+2, limit)
	if err != nil {
		return cost{}, err
	}
	return overheadOf(ends[first:], slept, sleep), nil
}

// awaitLinks waits until a job has begun and its leader has measured the links. It returns the number
// of steps by then, each of which may take up to limit.
func awaitLinks(ctx context.Context, j *Job, limit time.Duration) (steps int, err error) {
	began := time.Now()
	err = j.Follow(ctx, limit, func(_ context.Context, s *api.JobStatus) error {
		if steps = int(s.GetStep()); steps == 0 || s.GetMeasuresLinks() && time.Since(began) < linksPatience {
			return nil
		}
		return ErrEnough
	})
	return steps, err
}

// epochAfter returns the step that begins the first epoch whose measured steps come after some disturbed
// ones and the step that was then under way. An epoch has some training steps and an evaluation.
func epochAfter(disturbed, training int) int {
	epoch := training + 1
	return (disturbed + 1 - warmSteps + epoch - 1) / epoch * epoch
}

// overheadOf takes the ends of the stand-in's steps, and what workers slept in a training step and
// in the evaluation. The evaluation waits for traffic that would otherwise delay the next step, so
// the two count together.
func overheadOf(ends []time.Duration, training, evaluation time.Duration) cost {
	last := len(ends) - 3 // training step of the epoch
	step := (ends[last] - ends[warmSteps-1]) / time.Duration(last-warmSteps+1)
	return cost{step: max(0, step-training).Seconds(), evaluation: max(0, ends[last+2]-ends[last]-step-evaluation).Seconds()}
}

// standIn returns a job with the workload's traffic, whose workers sleep for each batch. Its epochs
// have some steps of some batches. Its images have one pixel, so they need no time to travel.
func (w workload) standIn(workers, steps, batches int, sleep time.Duration) (client.Submission, error) {
	r, in := w.recipe, w.net.Input()
	about := data.Manifest{Name: "scaling", Classes: r.Data.Classes, Channels: in.C, Height: 1, Width: 1}
	labels := about.Classes
	if !r.Data.Kind().Has(target.Classes) { // the targets are all 0 or all 1
		about.Target, labels = r.Data.Target, 2
		about.Numbers = append(make([]float64, about.Classes), slices.Repeat([]float64{1}, about.Classes)...)
	}
	set, err := core.Import(about, dots{steps * batches * r.Batch, labels}, dots{r.MicroBatches, labels})
	if err != nil {
		return client.Submission{}, err
	}
	f := job.Default()
	f.Name, f.Data.Name, f.Data.Dir, f.Input.Height, f.Input.Width = about.Name, about.Name, ".", in.H, in.W
	f.Model, f.Auxiliary, f.Layers, f.Init = r.Model, r.Auxiliary, r.Layers, cmp.Or(r.Init, f.Init)
	f.Optimizer.ClipNorm = r.Optimizer.ClipNorm // the workers sleep for the rest of the update: they share this machine's cores
	f.Batch, f.MicroBatches, f.Wire = r.Batch, r.MicroBatches, job.Wire{Format: r.Wire, Unit: r.WireUnit}
	if r.LowRank > 0 { // sketches need this optimizer or Muon, and both have the same traffic
		f.LowRank, f.Optimizer.Type = r.LowRank, job.OptimizerAdamW
	}
	if batches > 1 {
		f.LocalSteps, f.Outer = batches, r.Outer
	}
	f.Epochs, f.Workers.Min, f.SimulateComputeMS = 10000, workers, int(sleep.Milliseconds())
	if f, err = job.Parse(f.YAML(), f.Name); err != nil {
		return client.Submission{}, err
	}
	j, err := weights.Load(f, set, nil) // whitening layers need kernels
	if err != nil {
		return client.Submission{}, err
	}
	return trial{prepare.Job{File: j.File, Set: set, Initial: j.Initial}}.submission(), nil
}

// dots are images of one pixel.
type dots struct{ n, labels int }

func (d dots) Len() int { return d.n }

func (d dots) Example(i int, pixels []byte) int {
	for c := range pixels {
		pixels[c] = byte(i * (2*c + 1))
	}
	return i % d.labels
}

// stepEnds returns when the first n steps of a job were published. Each may take up to limit.
func stepEnds(ctx context.Context, j *Job, n int, limit time.Duration) (ends []time.Duration, err error) {
	if err := j.Follow(ctx, limit, func(_ context.Context, s *api.JobStatus) error {
		if s.GetCommitted() >= uint64(n) {
			return ErrEnough
		}
		return nil
	}); err != nil {
		return nil, err
	}
	rows, err := j.AwaitRows(ctx, n)
	return lists.Map(rows, func(row *api.LedgerRow) time.Duration { return time.Duration(row.DoneUnixNanos()) }), err
}
