package main

import (
	"context"
	"os"

	"convoy/data"
	"convoy/internal/cli"
	"convoy/internal/jobs/resolve"
	"convoy/job"
)

// readJobFile reads a job file from disk and applies overrides.
func readJobFile(path string, overrides []string) (job.File, error) {
	source, err := os.ReadFile(path)
	if err != nil {
		return job.File{}, cli.Usagef("job file: %w: name a YAML file such as examples/lenet.yaml", err)
	}
	f, err := job.Parse(source, path, overrides...)
	return f, cli.Usage(err)
}

// resolved is a job that can be trained: its complete file, its data set and its recipe.
type resolved struct {
	file   job.File
	set    *data.Set
	recipe job.Recipe
	start  *data.Set // the weights to upload, nil if there are none
}

// upload returns the data set to send to a cluster, nil if it is built in.
func (r resolved) upload() *data.Set {
	if r.set.Manifest.Builtin() {
		return nil
	}
	return r.set
}

// openJob opens the data set of f and checks that the job can be trained, before
// anything is written.
func openJob(ctx context.Context, f job.File) (resolved, error) {
	if _, err := resolve.Model(f); err != nil {
		return resolved{}, cli.Usage(err)
	}
	set, err := openData(ctx, &f)
	if err != nil {
		return resolved{}, unread(ctx, err)
	}
	file, recipe, err := resolve.Job(f, set.Manifest)
	if err != nil {
		return resolved{}, cli.Usage(err)
	}
	return resolved{file: file, set: set, recipe: recipe}, nil
}
