package source

import (
	"context"
	"os"

	"convoy/data"
	"convoy/internal/jobs/resolve"
	"convoy/internal/system/failure"
	"convoy/job"
)

// ReadJobFile reads a job file from disk and applies overrides.
func ReadJobFile(path string, overrides []string) (job.File, error) {
	source, err := os.ReadFile(path)
	if err != nil {
		return job.File{}, failure.Usagef("job file: %w: name a YAML file such as examples/lenet.yaml", err)
	}
	f, err := job.Parse(source, path, overrides...)
	return f, failure.Usage(err)
}

// Job is a job that can be trained: its complete file, its data set and its recipe.
type Job struct {
	File   job.File
	Set    *data.Set
	Recipe job.Recipe
	Start  *data.Set // the weights to upload, nil if there are none
}

// Upload returns the data set to send to a cluster, nil if it is built in.
func (r Job) Upload() *data.Set {
	if r.Set.Manifest.Builtin() {
		return nil
	}
	return r.Set
}

// OpenJob opens the data set of f and checks that the job can be trained, before
// anything is written.
func OpenJob(ctx context.Context, f job.File) (Job, error) {
	if _, err := resolve.Model(f); err != nil {
		return Job{}, failure.Usage(err)
	}
	set, err := OpenData(ctx, &f)
	if err != nil {
		return Job{}, unread(ctx, err)
	}
	file, recipe, err := resolve.Job(f, set.Manifest)
	if err != nil {
		return Job{}, failure.Usage(err)
	}
	return Job{File: file, Set: set, Recipe: recipe}, nil
}
