package source

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"

	"convoy/client"
	"convoy/internal/inspect"
	"convoy/internal/runs"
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

var jobName = regexp.MustCompile(`^[a-z0-9._-]+$`)

// MayBeJob reports whether a name can be that of a cluster's job.
func MayBeJob(name string) bool { return jobName.MatchString(name) && !runs.IsPath(name) }

// weightsOfJob downloads the weights of a cluster's job, or of a sweep's winner. missing says
// where no file of that name is.
func (o Opener) weightsOfJob(ctx context.Context, name string, missing error) (s *weights.Source, err error) {
	if o.Cluster == nil || !MayBeJob(name) {
		return nil, fmt.Errorf("%w: name a .safetensors or .pt file, the folder of a run, or a cluster's job", missing)
	}
	err = o.Cluster(func(cl *client.Client) (err error) {
		finder := runs.Finder{Note: o.note, Dial: func() (*client.Client, error) { return cl, nil }}
		s, err = weightsOf(ctx, &finder, name)
		return errors.Join(err, finder.Close())
	})
	if err != nil {
		return nil, fmt.Errorf("%w, and no weights of such a job in the cluster (%s names it): %w", missing, client.AddressVariable, err)
	}
	return s, nil
}

func weightsOf(ctx context.Context, finder *runs.Finder, name string) (*weights.Source, error) {
	run, err := finder.Run(ctx, name)
	if err != nil {
		return nil, err
	}
	path, err := run.Model(ctx, false)
	if err != nil {
		return nil, err
	}
	m, err := run.Manifest(ctx)
	if err != nil {
		return nil, err
	}
	s, err := weights.Open(path)
	if err == nil && m != nil {
		s.SetManifest(*m)
	}
	return s, err
}
