package train

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"convoy/client"
	"convoy/data"
	"convoy/digest"
	"convoy/internal/cluster/shardstore"
	"convoy/internal/coordinator"
	"convoy/internal/data/core"
	"convoy/internal/formats/rundir"
	"convoy/internal/numeric/threads"
	"convoy/internal/prepare"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/internal/system/objects"
	"convoy/internal/system/paths"
	"convoy/internal/system/platform"
	"convoy/job"
)

// A run reads an imported set in S3 where it lies. Its folder then has the set's manifest and
// place, but no shards. A distributed run does the same with an imported folder, and makes its own
// store the place of any other set. So its other replicas copy no set.

// placesOf returns where the sets of the run in dir lie, by manifest.
func placesOf(dir string) (map[digest.Sum]string, error) {
	return shardstore.ExternalLocations(filepath.Join(dir, rundir.Data))
}

// allow lets the coordinator read the places that the run has or that its jobs name, and makes the
// run end if one of them cannot be read.
func (d *runData) allow(cfg *coordinator.Config) error {
	known, err := placesOf(d.dir)
	cfg.Places = slices.AppendSeq(cfg.Places, maps.Values(known))
	for _, f := range d.files {
		if objects.IsAddress(f.Data.Dir) || cfg.Replicated && f.Data.Dir != "" && data.IsImported(f.Data.Dir) {
			cfg.Places = append(cfg.Places, f.Data.Dir)
		}
	}
	if cfg.Replicated {
		cfg.Places = append(cfg.Places, ownPlace(d.dir))
	}
	d.restoreOwn(known)
	if d.movedTo != "" {
		cfg.Places = append(cfg.Places, d.movedTo)
		d.moving.Store(true)
	}
	d.places = cfg.Places
	cfg.Unreadable = func(err error) {
		if !d.moving.Load() {
			d.lose(lostData{fmt.Errorf("the data set cannot be read: %w. Then continue with `%s`; if the set has moved, add --data with its new place", err, resumeCommand(d.dir))})
		}
	}
	return err
}

func ownPlace(dir string) string { return paths.Spellings(filepath.Join(dir, rundir.Data))[0] }

// placeSets puts the sets and weights of jobs into the run's store on all cores, which spares their
// upload. In a distributed run that store becomes the place of sets that have none. A run that other
// machines may join uploads all else, since its coordinator then indexes the shards for them.
func (s *session) placeSets(ctx context.Context, c localCluster, jobs ...prepare.Job) error {
	alone := s.Share == nil && !c.replicated
	for _, j := range jobs {
		if set := j.Upload(); set != nil && set.Place == "" && (alone || c.replicated) {
			if err := s.copyShards(ctx, set.Manifest, set.Shard); err != nil {
				return err
			}
			if c.replicated {
				set.Place = ownPlace(s.Dir)
			}
		}
		for _, blob := range []*data.Blob{j.Initial, j.Teacher} {
			if blob == nil || !alone {
				continue
			}
			if err := s.copyShards(ctx, blob.Manifest(), blob.Shard); err != nil {
				return err
			}
		}
	}
	return nil
}

// copyShards writes the shards that the run's store lacks.
func (s *session) copyShards(ctx context.Context, m data.Manifest, read func(data.Shard) ([]byte, error)) error {
	store, err := core.OpenStore(ownPlace(s.Dir))
	if err != nil {
		return err
	}
	m.Shards = store.Lacking(m)
	var counting sync.Mutex
	done, all := int64(0), m.Bytes()
	const bytesPerCore = 256 << 20 // of the machine's memory, for a few copies of the largest shards
	err = threads.For(ctx, len(m.Shards), int(host.Memory()/bytesPerCore), func(i int) error {
		b, err := read(m.Shards[i])
		if err == nil {
			err = store.Put(m.Shards[i].Digest(), b)
		}
		if err != nil {
			return err
		}
		counting.Lock()
		defer counting.Unlock()
		done += int64(len(b))
		s.emit(Progress{copying, "bytes", done, all})
		return nil
	})
	if err != nil {
		return fmt.Errorf("copy %s into the run's folder: %w", m.Title(), err)
	}
	return nil
}

// restoreOwn makes the shards again that a set lacks whose place is the run's own store.
func (d *runData) restoreOwn(known map[digest.Sum]string) {
	for sum, at := range known {
		store, err := d.store()
		if err != nil || at != ownPlace(d.dir) {
			continue
		}
		m, _ := store.Manifest(sum) // without it no shard is lacking, and a worker restores it
		for _, shard := range store.Lacking(m) {
			_, _ = d.restoreShard(store, shard.Digest()) // the step that needs it reports that it is missing
		}
	}
}

// takeMove removes the override that names a new place for the set of the run in dir.
func (s *session) takeMove(dir string, overrides []string) []string {
	if known, _ := placesOf(dir); len(known) != 1 { // the cluster reports an error of the folder
		return overrides
	}
	return slices.DeleteFunc(slices.Clone(overrides), func(o string) bool {
		var f job.File
		err := f.Set(o)
		name := cmp.Or(f.Data.Dir, f.Data.Name)
		moves := err == nil && name != "" && (objects.IsAddress(name) || data.IsImported(name))
		if moves {
			s.movedTo = paths.Spellings(name)[0]
		}
		return moves
	})
}

// move tells the cluster the place that takeMove has found.
func (d *runData) move(ctx context.Context, cl *client.Client) error {
	if d.movedTo == "" {
		return nil
	}
	defer d.moving.Store(false)
	known, unread := placesOf(d.dir)
	store, err := d.store()
	if err = errors.Join(unread, err); err != nil {
		return err
	}
	for sum := range known {
		m, err := store.Manifest(sum)
		if err == nil {
			err = cl.Place(ctx, m, d.movedTo)
		}
		if err != nil {
			return failure.Usagef("%s does not give the data set of the run in %s: %w", platform.Quote(d.movedTo), platform.Quote(d.dir), err)
		}
	}
	return nil
}

// remote reports whether a set lies at another place than the run's folder.
func (d *runData) remote(store *core.Store, m data.Manifest) bool {
	known, _ := placesOf(d.dir) // allow has reported an error of the folder
	return known[m.Digest()] != "" && len(store.Lacking(m)) > 0
}

// unfetched is the error for a shard at a place. The coordinator says whether it ends the run.
type unfetched struct{ error }

func (d *runData) fetch(ctx context.Context, sha digest.Sum) ([]byte, error) {
	b, err := d.cluster.Shard(ctx, sha)
	if err != nil {
		return nil, unfetched{err}
	}
	return b, nil
}
