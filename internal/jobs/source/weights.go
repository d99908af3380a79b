package source

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"convoy/checkpoint"
	"convoy/client"
	"convoy/data"
	"convoy/internal/inspect"
	"convoy/internal/runs/rundir"
	"convoy/job"
	"convoy/weights"
)

// withStoredWeights opens the job file of a run with the weights in the run's folder. It fails if a
// setting has changed that they depend on.
func (o Opener) withStoredWeights(ctx context.Context, f job.File) (j Job, ok bool) {
	blob, err := inspect.Start(filepath.Dir(f.At("")), f.Recipe(job.Data{}).Stored())
	if err != nil {
		return j, false
	}
	j, err = o.Resolve(ctx, f)
	j.Initial = blob
	return j, err == nil && j.Recipe.LoadedFor() == f.Weights.Loaded.For
}

// FileName matches names that mean a file or a folder, not a job.
var FileName = regexp.MustCompile(`[^a-z0-9._-]|\.(safetensors|pt|pth|th|bin|ckpt|tar|params|onnx)$`)

// weightsOfJob downloads the weights of a cluster's job. missing says where no file of that
// name is.
func (o Opener) weightsOfJob(ctx context.Context, name string, missing error) (s *weights.Source, err error) {
	if o.Cluster == nil || FileName.MatchString(name) {
		return nil, fmt.Errorf("%w: name a .safetensors or .pt file, the folder of a run, or a cluster's job", missing)
	}
	err = o.WithModel(ctx, name, func(path string, m data.Manifest) (err error) {
		if s, err = weights.Open(path); err == nil {
			s.SetManifest(m)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("%w, and no weights of such a job in the cluster (%s names it): %w", missing, client.AddressVariable, err)
	}
	return s, nil
}

// WithModel calls do with a temporary copy of a job's newest checkpoint, and with the manifest
// of its data.
func (o Opener) WithModel(ctx context.Context, name string, do func(path string, m data.Manifest) error) error {
	dir, err := os.MkdirTemp("", "convoy-model-")
	if err != nil {
		return err
	}
	err = o.Cluster(func(cl *client.Client) error {
		path := filepath.Join(dir, rundir.Model)
		s, err := cl.Model(ctx, name, path)
		if err != nil {
			return err
		}
		o.note(fmt.Sprintf("the weights are those of job %s at step %d of %d", s.GetJob(), s.GetCheckpointStep(), s.GetSteps()))
		about, err := checkpoint.About(path)
		if err != nil {
			return err
		}
		m, err := cl.Manifest(ctx, about.Recipe.Data)
		if err != nil {
			return err
		}
		return do(path, m)
	})
	return errors.Join(err, os.RemoveAll(dir))
}
