package source

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"github.com/spf13/cobra"

	"convoy/checkpoint"
	"convoy/client"
	"convoy/data"
	"convoy/internal/cli"
	"convoy/internal/cli/remote"
	"convoy/internal/inspect"
	"convoy/internal/runs/rundir"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/job"
	"convoy/weights"
)

// OpenWithWeights is openJob for a job that will be submitted: it also loads the weights that
// the job starts from. It asks the cluster only if model.weights names a job.
func OpenWithWeights(c *cobra.Command, r *remote.Flags, f job.File) (Job, error) {
	var source *weights.Source
	if from := f.Weights.From; from != "" { // before the data set, which can take minutes
		path, err := findPath(&f, from, "model.weights")
		if err == nil {
			f.Weights.From = path
			source, err = weights.Open(path)
		} else if kept, ok := openWithCopy(c.Context(), f); ok {
			cli.Note(c, fmt.Sprintf("%s is not on this machine: the job starts from the copy of its weights in the run's folder", platform.Quote(from)))
			return kept, nil
		} else {
			source, err = weightsOfJob(c, r, from, err)
		}
		if err != nil {
			return Job{}, failure.Usage(f.Errorf("model.weights", "%w", err))
		}
	}
	opened, err := OpenJob(c.Context(), f)
	if err != nil {
		return opened, err
	}
	j, err := weights.Load(opened.File, opened.Set, source)
	if err != nil {
		return opened, failure.Usage(err)
	}
	return Job{j.File, opened.Set, j.Recipe, j.Start}, cli.PrintNotes(c.ErrOrStderr(), j.Notes)
}

// openWithCopy opens the job file of a run with the weights in the run's folder. It fails if a
// setting has changed that they depend on.
func openWithCopy(ctx context.Context, f job.File) (j Job, ok bool) {
	pieces, err := inspect.Start(filepath.Dir(f.At("")), f.Recipe(job.Data{}).Stored())
	if err != nil {
		return j, false
	}
	j, err = OpenJob(ctx, f)
	j.Start = pieces
	return j, err == nil && j.Recipe.LoadedFor() == f.Weights.Loaded.For
}

// FileName matches names that mean a file or a folder, not a job.
var FileName = regexp.MustCompile(`[^a-z0-9._-]|\.(safetensors|pt|pth|th|bin|ckpt|tar|params|onnx)$`)

// weightsOfJob downloads the weights of a cluster's job. missing says where no file of that
// name is.
func weightsOfJob(c *cobra.Command, r *remote.Flags, name string, missing error) (s *weights.Source, err error) {
	if FileName.MatchString(name) {
		return nil, fmt.Errorf("%w: name a .safetensors or .pt file, the folder of a run, or a cluster's job", missing)
	}
	err = WithModel(c, r, name, func(path string, m data.Manifest) (err error) {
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
func WithModel(c *cobra.Command, r *remote.Flags, name string, do func(path string, m data.Manifest) error) error {
	dir, err := os.MkdirTemp("", "convoy-model-")
	if err != nil {
		return err
	}
	err = r.With(func(cl *client.Client) error {
		path := filepath.Join(dir, rundir.Model)
		s, err := cl.Model(c.Context(), name, path)
		if err != nil {
			return err
		}
		cli.Note(c, fmt.Sprintf("the weights are those of job %s at step %d of %d", s.GetJob(), s.GetCheckpointStep(), s.GetSteps()))
		about, err := checkpoint.About(path)
		if err != nil {
			return err
		}
		m, err := cl.Manifest(c.Context(), about.Recipe.Data)
		if err != nil {
			return err
		}
		return do(path, m)
	})
	return errors.Join(err, os.RemoveAll(dir))
}
