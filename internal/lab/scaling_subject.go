package lab

import (
	"fmt"
	"math"
	"time"

	"convoy/client"
	"convoy/internal/prepare"
	"convoy/internal/prepare/resolve"
	"convoy/job"
)

// A trial is the job of one point.
type trial struct{ prepare.Job }

func (t trial) submission() client.Submission { return t.Submission("", "") }

// SubjectOf returns the job to measure of a user's job. If the job's folds are jobs, that is the first of
// them: they are most of its work, and each needs the cluster only for itself.
func SubjectOf(j prepare.Job) *prepare.Job {
	if len(j.Folds) > 0 {
		return &j.Folds[0]
	}
	return &j
}

// shares returns how many workers a job's step can occupy.
func shares(f job.File) int { return f.MicroBatches / max(1, f.Wire.Unit) }

// trial returns the job for a number of workers. workers.min and workers.max both have that number,
// because the leader would otherwise try fewer.
func (o ScalingOptions) trial(workers int) (trial, error) {
	batches := 1
	if o.Mode == Weak {
		batches = workers
	}
	if o.Subject == nil {
		return DigitsJob{
			Model: o.Model, Batch: batches * o.Batch, MicroBatches: o.microBatches(workers), Workers: workers,
			Wire: o.Wire, WireUnit: o.WireUnit, Simulate: o.sleepFor(workers),
		}.trial()
	}
	t := trial{*o.Subject}
	f, about := t.File, t.Set.Manifest.ForRecipe()
	f.Batch, f.MicroBatches, f.Workers = batches*f.Batch, o.microBatches(workers), job.Workers{Min: workers, Max: workers}
	f.SimulateComputeMS = int(o.sleepFor(workers).Milliseconds())
	if batches > 1 && f.Batch > about.Train {
		return t, fmt.Errorf("a batch of %d for each of %d workers: the data set has only %d training examples", t.File.Batch, workers, about.Train)
	}
	f, err := job.Parse(steady(f, about, o.Time).YAML(), f.Name)
	if err == nil {
		t.File, t.Recipe, err = resolve.Job(f, t.Set.Manifest)
	}
	return t, err
}

// quickestStep is less than any cluster needs for a step.
const quickestStep = 100 * time.Microsecond

// steady returns a job whose training steps all cost the same, and which outlasts a measurement of
// some length. It keeps only the last stage, in which fine-tuning spends most of its time.
func steady(f job.File, d job.Data, length time.Duration) job.File {
	if n := len(f.Stages); n > 1 {
		f.Stages = f.Stages[n-1:]
	}
	f.Epochs += int((warmLong+length)/quickestStep) / max(1, f.Recipe(d).Sequence().TrainingPerEpoch())
	f.EarlyStop, f.Audit, f.Labels = job.EarlyStop{}, 0, job.Metadata{}
	f.Checkpoint = job.Checkpoint{Every: math.MaxInt32, Keep: 1, Best: job.BestNone}
	return f
}
