package scoring

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"convoy/digest"
	"convoy/internal/cluster/shardstore"
	"convoy/internal/cluster/state"
	"convoy/internal/data/core"
	"convoy/internal/formats/rundir"
	"convoy/job"
)

// ManifestNamed finds the manifest of the data set called name: built in, or in a run's folder.
func ManifestNamed(run, name string) (core.Manifest, error) {
	if core.Builtin(name) {
		return core.Digits().Manifest, nil
	}
	dir := filepath.Join(run, rundir.Data)
	store, err := core.OpenStore(dir)
	if err != nil {
		return core.Manifest{}, err
	}
	entries, err := os.ReadDir(filepath.Join(dir, manifestsDir))
	if err != nil {
		return core.Manifest{}, err
	}
	for _, e := range entries {
		sum, err := digest.Parse(e.Name())
		if err != nil {
			continue // a file that is being written
		}
		if m, err := store.Manifest(sum); err != nil || m.Name == name && !m.IsBlob() {
			return m, err
		}
	}
	return core.Manifest{}, fmt.Errorf("data set %s is not in %s", name, dir)
}

// ManifestAround returns the manifest of a recipe's data set: built in, or in the run's folder
// that dir is or is in. It is nil if there is none.
func ManifestAround(dir string, d job.Data) (*core.Manifest, error) {
	if core.Builtin(d.Name) {
		return &core.Digits().Manifest, nil
	}
	_, m, err := storeAround(dir, d.Manifest)
	return m, err
}

// NamesAround returns the file names of the data set of ManifestAround, for (*core.Set).UseNames.
func NamesAround(dir string, d job.Data) ([]byte, error) {
	store, m, err := storeAround(dir, d.Manifest)
	if store == nil || err != nil {
		return nil, err
	}
	return store.PackedNames(m.Digest())
}

// ShardsIn returns a function that reads a shard from the store in dir, if there is one, or from the
// place where the store says that its set lies.
func ShardsIn(ctx context.Context, dir string) func(digest.Sum) ([]byte, error) {
	open := sync.OnceValues(func() (*shardstore.Store, error) {
		if _, err := os.Stat(filepath.Join(dir, "shards")); err != nil { // opening would make it
			return nil, err
		}
		return shardstore.OpenAllowingRecordedLocations(dir)
	})
	return func(sha digest.Sum) ([]byte, error) {
		store, err := open()
		if err != nil {
			return nil, err
		}
		return store.ReadShard(ctx, sha)
	}
}

// DataAround opens the data set of ManifestAround. A set that does not fit into memory can be
// used until life ends; if one of its shards cannot be read, it calls fail.
func DataAround(life context.Context, dir string, recipe job.Recipe, fail func(error)) (*core.Set, *core.Lazy, error) {
	want, err := digest.Parse(recipe.Data.Manifest)
	if err != nil {
		return nil, nil, err
	}
	if core.Builtin(recipe.Data.Name) {
		set, err := core.OpenBuiltin(want)
		return set, nil, err
	}
	store, m, err := storeAround(dir, recipe.Data.Manifest)
	if err != nil {
		return nil, nil, err
	}
	if m == nil {
		return nil, nil, fmt.Errorf("it is not in a run's folder around %s: name it with --data", dir)
	}
	if lacking := store.Lacking(*m); len(lacking) > 0 && !store.IsExternalShard(lacking[0].Digest()) {
		return nil, nil, fmt.Errorf("%d of its %d shards are not in the run's folder around %s: name it with --data", len(lacking), len(m.Shards), dir)
	}
	return core.OpenShards(life, life, *m, recipe.Window, 0, folder{store, fail})
}

// folder reads shards from a store that does not change.
type folder struct {
	store *shardstore.Store
	fail  func(error)
}

func (f folder) Get(ctx context.Context, sha digest.Sum) ([]byte, error) {
	return f.store.ReadShard(ctx, sha)
}

func (f folder) ReadExample(ctx context.Context, s core.Shard, i int, pixels []byte) error {
	return f.store.ReadShardRange(ctx, s.Digest(), pixels, s.Offset(i))
}

func (f folder) Trouble(err error) { f.fail(err) }

// Start returns the weights or the state that a run started from. dir is the
// run's folder or a folder in it.
func Start(dir string, from job.Start) (*core.Blob, error) {
	store, m, err := storeAround(dir, from.Manifest)
	if err == nil && m == nil {
		err = fmt.Errorf("it is not in the folder of the run around %s: name that folder, as `coordinator train` made it", dir)
	}
	if err != nil {
		return nil, fmt.Errorf("state %s to start from: %w", from.State, err)
	}
	return state.OpenWarmStartBlob(store.Store, from)
}
