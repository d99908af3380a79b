package prepare

import (
	"context"
	"fmt"

	"convoy/api"
	"convoy/client"
	"convoy/data"
	"convoy/digest"
	"convoy/internal/apitext"
	"convoy/internal/data/core"
	"convoy/internal/notice"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/job"
)

const heldBytes = 64 << 20 // of a cluster's set in memory

// heldSets returns the cluster's data sets that a job's data keys can mean.
func (o Opener) heldSets(ctx context.Context, d job.Source) (all HeldSets, err error) {
	err = o.Cluster(func(cl *client.Client) (err error) {
		all, err = ListHeldSets(ctx, cl)
		return err
	})
	return all.Meant(d), err
}

// openHeld opens the only one of the sets that f can mean, and stores its name in f. It does not choose
// the newest, which may be another user's, or not the one that a job file was written for.
func (o Opener) openHeld(ctx context.Context, f *job.File, held []*api.SetUsage) (*data.Set, error) {
	if len(held) > 1 {
		return nil, failure.Usage(f.Errorf("data.name", "%q matches %d data sets of the cluster, %s: name one by its digest, as in --data %s",
			f.Data.Name, len(held), apitext.FormatSetVersions(held), text.Short(apitext.SortSetsByNameThenNewest(held)[0].Manifest)))
	}
	set, err := HeldSet(ctx, viaCluster(o.Cluster), held[0])
	if err != nil {
		return nil, err
	}
	m := set.Manifest
	o.tell(notice.Notef("set_of_cluster", "%s is not on this machine: the job takes the cluster's %s", f.Data.Name, held[0].Title()))
	f.Data.Name = m.Name
	if m.Unlabelled > 0 && f.Teacher.Loaded == (job.LoadedTeacher{}) {
		o.tell(notice.Notef("unlabelled_left_out", "its %d unlabelled images are left out, since the job has no teacher", m.Unlabelled))
		return core.Labelled(set), nil
	}
	return set, nil
}

// A Store has a cluster's data sets, as a client.Client does.
type Store interface {
	Manifest(context.Context, job.Data) (data.Manifest, error)
	Shard(context.Context, digest.Sum) ([]byte, error)
}

// HeldSet opens a data set that a cluster holds. It downloads examples only if they are read, as for a
// whitening layer or for folds, and until ctx ends.
func HeldSet(ctx context.Context, from Store, held *api.SetUsage) (*data.Set, error) {
	m, err := from.Manifest(ctx, job.Data{Manifest: held.Manifest})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", held.Title(), err)
	}
	life, fail := context.WithCancelCause(ctx)
	lazy, err := core.Lazily(life, m, heldBytes, clusterShards{from, fail})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", held.Title(), err)
	}
	return lazy.Set(), nil
}

// clusterShards is the core.Source of a set that the cluster holds.
type clusterShards struct {
	from Store
	fail func(error)
}

func (s clusterShards) Trouble(err error) { s.fail(err) }

func (s clusterShards) Get(ctx context.Context, sha digest.Sum) ([]byte, error) {
	return s.from.Shard(ctx, sha)
}

// viaCluster makes a Store of Opener.Cluster.
type viaCluster func(do func(*client.Client) error) error

func (with viaCluster) Manifest(ctx context.Context, d job.Data) (m data.Manifest, err error) {
	err = with(func(cl *client.Client) (err error) {
		m, err = cl.Manifest(ctx, d)
		return err
	})
	return m, err
}

func (with viaCluster) Shard(ctx context.Context, sha digest.Sum) (b []byte, err error) {
	err = with(func(cl *client.Client) (err error) {
		b, err = cl.Shard(ctx, sha)
		return err
	})
	return b, err
}
