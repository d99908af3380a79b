package source

import (
	"context"
	"slices"

	"convoy/data"
	"convoy/job"
	"convoy/nn/zoo"
	"convoy/weights"
)

// WantsPinned reports whether a job lacks only the values of a model's pinned weights.
func WantsPinned(f job.File) bool {
	return f.Weights.Loaded == job.Loaded{} && slices.ContainsFunc(zoo.All, func(m zoo.Model) bool {
		return m.Pretrained != zoo.Pin{} && m.Pretrained.Address() == f.Weights.From
	})
}

// Pinned loads the weights of a job for which WantsPinned is true, for a data set that a cluster
// holds. It opens no path that the job names, so the job may come from a visitor.
func (o Opener) Pinned(ctx context.Context, f job.File, m data.Manifest) (j weights.Job, err error) {
	c, g := newCache(o), &given{}
	if g.model, g.config, err = c.fromHub(ctx, f.Weights.From, true); err != nil {
		return j, err
	}
	if err := c.adopt(&f, g); err != nil {
		return j, err
	}
	path, err := c.published(ctx, g)
	if err != nil {
		return j, err
	}
	if err := c.open(ctx, g, path); err != nil {
		return j, err
	}
	return weights.Load(f, &data.Set{Manifest: m}, g.source)
}
