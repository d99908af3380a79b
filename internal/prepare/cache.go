package prepare

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"convoy/data"
	"convoy/internal/notice"
	"convoy/internal/prepare/auto"
	"convoy/internal/system/failure"
	"convoy/job"
)

// cache has what the preparations of one call share. Data and weights that several jobs use are read,
// stored and reported only once.
type cache struct {
	Opener
	data     map[splitKey]openedSet     // by the settings of the first job that has opened it
	named    map[string]*initialWeights // by model.weights
	sets     map[string]*data.Set       // by the digest of their manifest, their leaks and their account
	blobs    map[string]*data.Blob      // loaded weights, by that digest
	teachers map[job.Teacher]*teacherModel
	surveyed map[*data.Set]bool
	chooser  *auto.Chooser
	trials   bool // the jobs are those of a sweep
}

// An openedSet is a data set with all that was found out while it was opened.
type openedSet struct {
	set            *data.Set
	images, splits *job.OpenedSet // as in job.Facts
	cautions       notice.List
	lineage        lineages
}

// splitKey is equal for jobs that get the same splits of a data set.
type splitKey struct {
	DataKey
	origin
}

func newCache(o Opener) *cache {
	if notify, seen := o.Notify, (notice.Seen{}); notify != nil {
		o.Notify = func(n notice.Notice) {
			if seen.First(n) {
				notify(n)
			}
		}
	}
	return &cache{
		Opener: o, data: map[splitKey]openedSet{}, named: map[string]*initialWeights{}, sets: map[string]*data.Set{}, blobs: map[string]*data.Blob{},
		teachers: map[job.Teacher]*teacherModel{}, surveyed: map[*data.Set]bool{}, chooser: o.newChooser(),
	}
}

// closeOthers closes the sets that none of some jobs trains on, such as the one on which networks were compared.
func (c *cache) closeOthers(jobs ...Job) {
	for _, opened := range c.data {
		if !slices.ContainsFunc(jobs, func(j Job) bool { return j.Set == opened.set }) {
			_ = opened.set.Close() // nothing was written that is still needed
		}
	}
}

// abandon closes what was opened before err.
func (c *cache) abandon(ctx context.Context, err error) error {
	c.closeOthers()
	return interruption(ctx, err)
}

// interruption replaces err if ctx has ended and err does not say so.
func interruption(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil && !errors.Is(err, failure.ErrInterrupted) {
		return failure.Interruptedf("interrupted while the data set was read: nothing was written")
	}
	return err
}

// shared returns the first set or blob that was given for a manifest.
func shared[T any](known map[string]*T, manifest string, given *T) *T {
	known[manifest] = cmp.Or(known[manifest], given)
	return known[manifest]
}
