package train

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"convoy/client"
	"convoy/coordinator"
	"convoy/data"
	"convoy/digest"
	"convoy/internal/cluster/place"
	"convoy/internal/cluster/shardstore"
	"convoy/internal/runs/rundir"
	"convoy/internal/system/failure"
	"convoy/internal/system/objects"
	"convoy/internal/system/platform"
	"convoy/job"
)

// A run reads an imported set in S3 where it lies. Its folder then has the set's manifest and
// place, but no shards.

// placesOf returns where the sets of the run in dir lie, by manifest.
func placesOf(dir string) (map[digest.Sum]string, error) {
	return shardstore.Places(filepath.Join(dir, rundir.Data))
}

// allow lets the coordinator read the places that the run has or that its jobs name, and makes the
// run end if one of them cannot be read.
func (d *runData) allow(cfg *coordinator.Config) error {
	known, err := placesOf(d.dir)
	cfg.Places = slices.AppendSeq(cfg.Places, maps.Values(known))
	for _, f := range d.files {
		if objects.IsAddress(f.Data.Dir) {
			cfg.Places = append(cfg.Places, f.Data.Dir)
		}
	}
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
			s.movedTo = place.Spellings(name)[0]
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
func (d *runData) remote(store *data.Store, m data.Manifest) bool {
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
