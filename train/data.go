package train

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"convoy/client"
	"convoy/data"
	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/prepare"
	"convoy/internal/system/host"
	"convoy/internal/system/platform"
	"convoy/job"
	"convoy/models"
)

// runData gives the workers their data sets. They share one copy in memory, and read
// the coordinator's shards in place. That is the only copy in the run's folder, so a damaged
// shard is made again from the set's own files.
type runData struct {
	ctx     context.Context // of the call
	source  prepare.Opener
	dir     string
	workers int
	need    models.Need
	log     *zap.Logger
	lose    func(error) // ends the run
	store   func() (*core.Store, error)
	shared  *core.Shared

	cluster *client.Client // gives the shards of sets at places
	places  []string       // that the coordinator may read
	movedTo string         // see session
	moving  atomic.Bool    // the cluster does not know movedTo yet
	fetched sync.Map       // has the digests of the shards that cluster gives

	repairing sync.Mutex
	files     []job.File  // whose sets were not opened yet
	origins   []*data.Set // those that were
}

// lostData is the error of a run whose folder has lost a part of its data set.
type lostData struct{ error }

func newRunData(ctx context.Context, s *session, files []job.File, need models.Need, log *zap.Logger, lose func(error)) *runData {
	d := &runData{ctx: ctx, source: prepare.Opener{Scratch: s.Dir, PhotoCache: s.PhotoCache, Home: s.Dir}, dir: s.Dir, workers: s.Workers, need: need, log: log, lose: lose, movedTo: s.movedTo}
	d.store = sync.OnceValues(func() (*core.Store, error) { return core.OpenStore(filepath.Join(s.Dir, rundir.Data)) })
	var shards core.ExampleSource = d
	if s.wrapSource != nil {
		shards = s.wrapSource(d)
	}
	d.shared = core.NewShared(shards)
	for _, f := range files {
		same := func(other job.File) bool { return prepare.DataKeyOf(other) == prepare.DataKeyOf(f) }
		if !slices.ContainsFunc(d.files, same) {
			d.files = append(d.files, f)
		}
	}
	return d
}

// open is the workers' worker.Config.OpenDataset.
func (d *runData) open(ctx, life context.Context, r job.Recipe) (set *data.Set, lazy *core.Lazy, err error) {
	sum, err := digest.Parse(r.Data.Manifest)
	if err != nil {
		return nil, nil, err
	}
	if core.Builtin(r.Data.Name) {
		set, err := core.OpenBuiltin(sum)
		return set, nil, err
	}
	need, err := models.NeedOf(r)
	if err != nil {
		return nil, nil, err
	}
	store, err := d.store()
	if err != nil {
		return nil, nil, err
	}
	m, err := store.Manifest(sum)
	if err != nil {
		m, err = d.restoreManifest(store, sum, err)
	}
	memory := worthHolding(m, need.Max(d.need).SharedData(host.Memory(), d.workers))
	if err == nil && d.remote(store, m) {
		if m.HasPhotos() || m.Bytes() > memory {
			return nil, nil, nil // each worker streams its examples, and fetches them ahead
		}
		for _, shard := range m.Shards {
			d.fetched.Store(shard.Digest(), nil)
		}
	}
	if err == nil {
		set, lazy, err = d.shared.Open(ctx, life, m, memory)
	}
	if err != nil && ctx.Err() == nil {
		d.Trouble(err)
	}
	return set, lazy, err
}

// worthHolding returns how many of the available bytes to hold of a set. The system keeps the
// shards' files in memory anyway, and can give that back. Reading an example from them takes a
// few microseconds, which only the networks for the smallest images notice.
func worthHolding(m data.Manifest, available int64) int64 {
	const smallImage, enough = 2 << 10, 192 << 20 // CIFAR fits
	if m.ImageBytes() < smallImage {
		return available
	}
	return min(available, enough+m.IndexBytes())
}

// Get returns a shard.
func (d *runData) Get(ctx context.Context, sha digest.Sum) ([]byte, error) {
	if _, remote := d.fetched.Load(sha); remote {
		return d.fetch(ctx, sha)
	}
	store, err := d.store()
	if err != nil {
		return nil, err
	}
	b, err := store.Get(sha)
	if errors.Is(err, core.ErrMissing) {
		return d.restoreShard(store, sha)
	}
	return b, err
}

// ReadExample reads an example from its shard's file.
func (d *runData) ReadExample(_ context.Context, s data.Shard, i int, pixels []byte) error {
	store, err := d.store()
	if err != nil {
		return err
	}
	return store.ReadAt(s.Digest(), pixels, s.Offset(i))
}

// Trouble ends the run, because another attempt would fail too.
func (d *runData) Trouble(err error) {
	if errors.As(err, &unfetched{}) {
		return
	}
	d.lose(lostData{fmt.Errorf("the data set in %s cannot be read: %w: put the set's own files back where the job file names them, and continue with `%s`",
		platform.Quote(d.dir), err, resumeCommand(d.dir))})
}

func (d *runData) restoreShard(store *core.Store, sha digest.Sum) (b []byte, err error) {
	d.repairing.Lock()
	defer d.repairing.Unlock()
	is := func(s data.Shard) bool { return s.Digest() == sha }
	if b, err = scoring.ShardsIn(d.ctx, filepath.Join(d.dir, rundir.Cache, "shards"))(sha); err != nil { // older releases' workers made this copy
		set := d.origin(func(m data.Manifest) bool { return slices.ContainsFunc(m.Shards, is) })
		if set == nil {
			return nil, fmt.Errorf("shard %.8s is damaged or missing", sha)
		}
		if b, err = set.Shard(set.Manifest.Shards[slices.IndexFunc(set.Manifest.Shards, is)]); err != nil {
			return nil, err
		}
	}
	d.log.Warn("a shard was damaged or missing, and is restored", zap.Stringer("shard", sha))
	return b, store.Put(sha, b)
}

// restoreManifest returns missing if no set has the manifest.
func (d *runData) restoreManifest(store *core.Store, sum digest.Sum, missing error) (data.Manifest, error) {
	d.repairing.Lock()
	defer d.repairing.Unlock()
	set := d.origin(func(m data.Manifest) bool { return m.Digest() == sum })
	if set == nil {
		return data.Manifest{}, missing
	}
	return set.Manifest, store.PutManifest(set.Manifest)
}

// origin opens the sets of the run's jobs until one matches. It returns nil if none does.
func (d *runData) origin(matches func(data.Manifest) bool) *data.Set {
	for {
		if i := slices.IndexFunc(d.origins, func(s *data.Set) bool { return matches(s.Manifest) }); i >= 0 {
			return d.origins[i]
		}
		if len(d.files) == 0 {
			return nil
		}
		if set, err := d.source.Data(d.ctx, &d.files[0]); err == nil {
			d.origins = append(d.origins, set)
		} else {
			d.log.Warn("the data set's own files cannot be read", zap.Error(err))
		}
		d.files = d.files[1:]
	}
}

func (d *runData) close() (err error) {
	for _, set := range d.origins {
		err = errors.Join(err, set.Close())
	}
	return err
}

// keepOrigins stores in a run's folder which file each example came from, its group, and which images
// have trained the initial weights.
func keepOrigins(dir string, jobs ...prepare.Job) error {
	store, err := core.OpenStore(filepath.Join(dir, rundir.Data))
	kept := map[*data.Set]bool{}
	for _, j := range jobs {
		if err == nil && !kept[j.Set] {
			kept[j.Set], err = true, errors.Join(store.PutNames(j.Set), j.KeepGroups(dir))
		}
		err = errors.Join(err, j.KeepLineage(dir))
	}
	return err
}
