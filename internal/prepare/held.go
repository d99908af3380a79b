package prepare

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"convoy/api"
	"convoy/client"
	"convoy/data"
	"convoy/digest"
	"convoy/internal/apitext"
	"convoy/internal/data/core"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/job"
)

const (
	leastDigits = 8        // of a digest that names a set, as in `data delete`
	heldBytes   = 64 << 20 // of a cluster's set in memory
)

// heldSets returns the cluster's data sets that have this name, or a digest that begins with it.
func (o Opener) heldSets(ctx context.Context, name string) (found []*api.SetUsage, err error) {
	name = normalName(name)
	err = o.Cluster(func(cl *client.Client) error {
		for request := (&api.UsageRequest{Sets: true}); ; {
			page, err := cl.Usage(ctx, request)
			for _, s := range page.GetSets() {
				byDigest := len(name) >= leastDigits && strings.HasPrefix(s.Manifest, name)
				if s.Name != "" && !s.IsBlob() && (s.Name == name || byDigest) {
					found = append(found, s)
				}
			}
			request.Offset += uint32(len(page.GetSets()))
			if len(page.GetSets()) == 0 || request.Offset >= page.GetCount() {
				return err
			}
		}
	})
	// A student's job must not make the name of its labelled set ambiguous.
	if labelled := slices.DeleteFunc(slices.Clone(found), func(s *api.SetUsage) bool { return s.Unlabelled > 0 }); len(labelled) > 0 {
		found = labelled
	}
	if err != nil || len(found) < 2 {
		return found, err
	}
	return o.withoutRedivided(ctx, found)
}

// withoutRedivided drops each set that a job has made from another one by holding out a validation split, as every
// sweep does. Such a job must not make the name of the original ambiguous.
func (o Opener) withoutRedivided(ctx context.Context, sets []*api.SetUsage) (_ []*api.SetUsage, err error) {
	manifests := make(map[*api.SetUsage]data.Manifest, len(sets))
	for _, s := range sets {
		if manifests[s], err = viaCluster(o.Cluster).Manifest(ctx, job.Data{Manifest: s.Manifest}); err != nil {
			return nil, err
		}
	}
	testShards := func(m data.Manifest) []core.Shard {
		return lists.Where(m.Shards, func(s core.Shard) bool { return s.Split == data.Test })
	}
	return lists.Where(sets, func(s *api.SetUsage) bool {
		m := manifests[s]
		return m.ValAside == nil || !slices.ContainsFunc(sets, func(other *api.SetUsage) bool {
			original := manifests[other]
			return original.Val == 0 && original.Train == m.Train+m.Val && slices.Equal(testShards(original), testShards(m))
		})
	}), nil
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
