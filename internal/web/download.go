package web

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"

	"convoy/api"
	"convoy/data"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/runmodel"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/runs"
	"convoy/internal/text"
	"convoy/job"
	"convoy/kernels"
)

// download is a copy of a job's model.
type download struct {
	model    model  // it gets its samples with the first drawing
	version  string // see modelVersion
	data     job.Data
	manifest data.Manifest
	examples []scoring.Example // likewise
}

// modelVersion returns a text that changes with a job's newest or best model: with its checkpoint, and with its
// calibration. It is "" if the job has no checkpoint.
func modelVersion(ctx context.Context, c runs.Reader, j *api.JobStatus, best bool) string {
	_, sha256 := j.Checkpoint(best)
	return text.If(sha256 != "", fmt.Sprint(sha256, j.CrossValidation != nil, runs.LocalRun(ctx, c, j.Job).CalibrationTimes()))
}

// renew fetches a job's newest or best model, unless it has that.
func (d *download) renew(ctx context.Context, c runs.Reader, j *api.JobStatus, best bool) error {
	version := modelVersion(ctx, c, j, best)
	if d.version == version && version != "" {
		return nil
	}
	d.model, d.version = model{}, "" // never two in memory
	t, err := fetchCheckpoint(ctx, c, j.Job, best)
	if err == nil {
		err = completeModel(ctx, c, j, t, best)
	}
	if err != nil {
		return err
	}
	return d.load(ctx, c, j, t, version)
}

// completeModel completes a job's checkpoint as the commands do. It does not wait for a cluster to evaluate folds.
func completeModel(ctx context.Context, c runs.Reader, j *api.JobStatus, t *scoring.Network, best bool) error {
	run := runs.RunOf(ctx, c, j)
	if run == nil || t.Recipe.CrossValidates() && j.CrossValidation == nil {
		return nil
	}
	if err := runmodel.Attach(context.WithoutCancel(ctx), run, t, runmodel.Options{}); err != nil || !t.AwaitsThreshold() { // t outlives the request
		return err
	}
	pool := kernels.NewPool(1)
	defer pool.Close()
	_, err := evaluate.Evaluator{Pool: pool}.ReachAim(ctx, evaluate.Model{Network: t, Name: j.Job, Run: run, Best: best})
	return err
}

// load makes a network of a job the model, and gives it the job's class names and thresholds.
func (d *download) load(ctx context.Context, c runs.Reader, j *api.JobStatus, t *scoring.Network, version string) error {
	if d.data != t.Recipe.Data {
		m, err := c.Manifest(ctx, t.Recipe.Data)
		if err != nil {
			return err
		}
		d.data, d.manifest, d.examples = t.Recipe.Data, m, nil
	}
	if err := t.SetManifest(d.manifest); err != nil {
		return err
	}
	if err := setThresholds(ctx, c, j, t); err != nil {
		return err
	}
	d.model, d.version = model{Network: t}, version
	return nil
}

// draw is model.draw, after it has classified the samples.
func (d *download) draw(ctx context.Context, c runs.Reader, layer string, chosen int) (*drawing, error) {
	if d.examples == nil {
		examples, err := scoring.ChooseExamples(ctx, d.manifest, c.Shard)
		if err != nil {
			return nil, err
		}
		d.examples = examples
	}
	if d.model.samples == nil {
		classified, err := classify(d.model.Network, d.examples)
		if err != nil {
			return nil, err
		}
		d.model = classified
	}
	return d.model.draw(layer, chosen)
}

// setThresholds gives a multi-label network without thresholds those of its own evaluation, or those of the job's
// last one if its checkpoint is from the middle of an epoch.
func setThresholds(ctx context.Context, c runs.Reader, j *api.JobStatus, t *scoring.Network) error {
	err := t.ReadThresholds(ctx, func(ctx context.Context, from uint64) iter.Seq2[*api.LedgerRow, error] {
		return c.Rows(ctx, j.Job, from)
	})
	if t.LacksThresholds() && t.Step > 0 {
		t.SetThresholds(j.Validation.GetMeasured().GetThresholds())
	}
	return err
}

func fetchCheckpoint(ctx context.Context, c runs.Reader, job string, best bool) (*scoring.Network, error) {
	if local := runs.LocalRun(ctx, c, job); local != nil {
		path, err := local.Model(ctx, best)
		if err != nil {
			return nil, err
		}
		return scoring.Open(path)
	}
	f, err := os.CreateTemp("", "convoy-page-*.safetensors")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.Remove(f.Name()) }()
	_, err = c.WriteModel(ctx, job, best, f) // a fast job may have a newer one than its status said
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	return scoring.Open(f.Name())
}
