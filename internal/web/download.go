package web

import (
	"context"
	"errors"
	"os"

	"convoy/api"
	"convoy/data"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/runs"
	"convoy/internal/target"
	"convoy/job"
)

// download is a copy of a job's model.
type download struct {
	model    model  // it gets its samples with the first drawing
	sha256   string // of its checkpoint
	data     job.Data
	manifest data.Manifest
	examples []scoring.Example // likewise
}

// renew fetches a job's newest or best checkpoint, unless it has that.
func (d *download) renew(ctx context.Context, c runs.Reader, j *api.JobStatus, best bool) error {
	_, sha256 := j.Checkpoint(best)
	if d.sha256 == sha256 && sha256 != "" {
		return nil
	}
	d.model, d.sha256 = model{}, "" // never two in memory
	t, err := fetchCheckpoint(ctx, c, j.Job, best)
	if err != nil {
		return err
	}
	return d.load(ctx, c, j, t, sha256)
}

// load makes a network of a job the model, and gives it the job's class names and thresholds.
func (d *download) load(ctx context.Context, c runs.Reader, j *api.JobStatus, t *scoring.Network, sha256 string) error {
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
	d.model, d.sha256 = model{Network: t}, sha256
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

// setThresholds gives a multi-label network the thresholds of its own evaluation, or those of the
// job's last one if its checkpoint is from the middle of an epoch.
func setThresholds(ctx context.Context, c runs.Reader, j *api.JobStatus, t *scoring.Network) error {
	if !t.Kind().Has(target.Thresholds) || t.Step == 0 {
		return nil
	}
	t.SetThresholds(j.Validation.GetMeasured().GetThresholds())
	for row, err := range c.Rows(ctx, j.Job, uint64(t.Step-1)) {
		t.SetThresholds(row.GetMeasured().GetThresholds())
		return err
	}
	return nil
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
