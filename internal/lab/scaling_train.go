package lab

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"slices"

	"convoy/api"
	"convoy/client"
	"convoy/internal/lists"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/internal/text"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
)

// These say where the throughput of a TrainBaseline comes from.
const (
	Measured  = "measured"  // the job ran in this process, as `train` runs it
	Estimated = "estimated" // from the compute time of a cluster's worker, and the time of an update
)

// A TrainBaseline is the throughput of `train` on one worker's machine, with one worker's threads and
// batch. Unlike the single worker of a Baseline, `train` sends no gradient over a link. So only the
// speed-up over a TrainBaseline says whether a cluster is worth using.
//
// If Scaling starts its clusters on this machine, it also measures `train` here. It cannot run `train` on
// the machines of an existing cluster, so it estimates the figure for the fastest of them. An estimate
// also replaces a measurement that has failed, or that is clearly lower.
type TrainBaseline struct {
	ImagesPerSec float64 `json:"images_per_second"`
	Basis        string  `json:"basis"`                // Measured or Estimated
	Worker       string  `json:"worker,omitempty"`     // whose compute time an estimate uses
	Correction   string  `json:"correction,omitempty"` // why an estimate replaces the measurement

	measured      ScalingPoint // zero unless `train` was measured
	updateSeconds float64      // of one step on this machine; timed only if `train` was not measured
}

// findTrainBaseline measures `train` on this machine. If that is impossible, or if the workers are on
// other machines, it times the optimizer's update for an estimate.
func (o ScalingOptions) findTrainBaseline(ctx context.Context, see func(ScalingPoint)) (b TrainBaseline, err error) {
	t, err := o.trial(1)
	if err != nil {
		return b, failure.Usage(err)
	}
	if o.Existing == nil {
		p, err := o.measureTrain(ctx, t)
		if err == nil {
			see(p)
			return TrainBaseline{ImagesPerSec: p.ImagesPerSec, Basis: Measured, measured: p}, nil
		}
		b.Correction = fmt.Sprintf("`train` could not be measured, so its throughput is estimated: %v", err)
	}
	b.updateSeconds, err = o.timeUpdate(ctx, t.Recipe)
	return b, cmp.Or(context.Cause(ctx), err)
}

// measureTrain runs a job as `train` does, and returns its figures.
func (o ScalingOptions) measureTrain(ctx context.Context, t trial) (p ScalingPoint, err error) {
	p = ScalingPoint{Workers: 1, exampleSleep: t.exampleSleep(1)}
	if p.others, err = busyCores(ctx); err != nil {
		return p, err
	}
	err = o.WithTrainCluster(ctx, o.Threads, func(ctx context.Context, cl *client.Client) error {
		j, err := Submit(ctx, cl, t.submission())
		if err != nil {
			return err
		}
		w := sampler{o: o, job: j}
		return w.take(ctx, t.Recipe.Sequence(), longPatience, &p)
	})
	return p, err
}

// timeUpdate returns the seconds of a recipe's optimizer step on this machine. It returns 0 if layers
// are frozen, which leaves little to update, or if this machine lacks the memory. An estimate of
// `train` then errs on the high side, which does not flatter the cluster.
func (o ScalingOptions) timeUpdate(ctx context.Context, r job.Recipe) (float64, error) {
	net, err := models.ForRecipe(r)
	if err != nil {
		return 0, err
	}
	const vectors = 6 // the parameters twice, the gradient, the optimizer's slots and its work space
	fits := host.Afford("timing an update", vectors*int64(net.Memory(1, 1).Parameters), "") == nil
	hasFrozenLayers := len(r.Weights.Freeze) > 0 || len(r.LastStage().Freeze) > 0
	if !fits || hasFrozenLayers {
		return 0, nil
	}
	threads := o.Threads
	if o.Existing != nil {
		threads = int(slices.Max(lists.Map(o.Existing.workers, (*api.WorkerStatus).GetThreads)))
	}
	threads = min(threads, runtime.NumCPU())
	pool := kernels.NewPool(threads)
	defer pool.Close()
	w := workload{r.WithFactors(net.Layout()), net}
	return w.newStopwatch(ctx, threads, o.Time/10).timeUpdate(w, pool), nil
}

// correct sets the throughput to the highest estimate that the single workers of the clusters give,
// unless the measurement is about as high. So a disturbed measurement does not flatter the clusters.
func (b *TrainBaseline) correct(singleWorkers []Baseline, survey timings) {
	measured := b.measured.ImagesPerSec
	for _, single := range singleWorkers {
		name, compute := single.fastestComputation(survey)
		// An update can take longer here than on the worker, but `train` is never slower than a cluster's single worker.
		estimate := max(1/(compute+b.secondsBesidesComputation(single.measured)), single.ImagesPerSec)
		if estimate <= max(clearlyFaster*measured, b.ImagesPerSec) {
			continue
		}
		b.ImagesPerSec, b.Basis, b.Worker = estimate, Estimated, name
		if measured > 0 {
			b.Correction = fmt.Sprintf("`train` reached only %s images/s, and at the speed of %s it would reach about %s: speed-ups over `train` refer to the higher figure",
				text.Significant(measured), name, text.Significant(estimate))
		}
	}
}

// secondsBesidesComputation returns the time that `train` needs for an example in addition to computing
// its gradient. single is a point with the same examples in a step.
func (b TrainBaseline) secondsBesidesComputation(single ScalingPoint) float64 {
	if p := b.measured; p.ImagesPerSec > 0 {
		return max(0, 1/p.ImagesPerSec-p.exampleSeconds())
	}
	return b.updateSeconds / single.examplesPerStep()
}
