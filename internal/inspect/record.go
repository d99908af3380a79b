package inspect

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"path/filepath"

	"convoy/api"
	"convoy/checkpoint"
	"convoy/data"
	"convoy/digest"
	"convoy/internal/cluster/ledger"
	"convoy/internal/runs/rundir"
	"convoy/job"
	"convoy/models"
)

// A Record is the ledger of a run and, if the folder has them, its recipe, states and data.
type Record struct {
	file  string   // the ledger
	files []string // checkpoints, latest first
	job   string   // the job file that `train` wrote
}

// OpenRecord opens the record of a run. run is the run's folder, a job's folder in it, or a
// ledger's file.
func OpenRecord(run string) (*Record, error) {
	info, err := os.Stat(run)
	if err != nil {
		return nil, fmt.Errorf("run %s: %w: name the folder of a run (see `coordinator train`), or a ledger's file", run, err)
	}
	file := run
	if info.IsDir() {
		dir, err := rundir.OnlyJob(run)
		if err != nil {
			return nil, err
		}
		file = rundir.Ledger(dir)
	}
	dir := filepath.Dir(file)
	return &Record{file: file, job: filepath.Join(rundir.Run(dir), rundir.JobFile), files: newestFirst(dir)}, nil
}

// Rows returns the ledger's rows. Another process may still write to the ledger.
func (r *Record) Rows() iter.Seq2[*api.LedgerRow, error] { return ledger.Read(r.file) }

// Recipe returns the canonical recipe from the newest readable checkpoint, which may be
// another release's. Without a checkpoint it is the recipe that this release reads from the
// job file. It is empty if the folder has neither.
func (r *Record) Recipe() ([]byte, error) {
	var errs []error
	for _, file := range r.files {
		recipe, err := checkpoint.Recipe(file)
		if err == nil {
			return recipe, nil
		}
		errs = append(errs, err)
	}
	recipe, err := r.jobRecipe()
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errors.Join(errs...)
	}
	return recipe, err
}

// jobRecipe returns the recipe of the job file for the data in the run's folder.
func (r *Record) jobRecipe() ([]byte, error) {
	source, err := os.ReadFile(r.job)
	if err != nil {
		return nil, err
	}
	file, err := job.Parse(source, r.job)
	if err != nil {
		return nil, err
	}
	m, err := ManifestNamed(filepath.Dir(r.job), file.Data.Name)
	if err != nil {
		return nil, err
	}
	// The job file does not say which layers sent factors, but the ledger's chain does.
	recipe := file.Recipe(m.ForRecipe())
	if net, err := models.ForRecipe(recipe); err == nil && !r.beginsWith(recipe) {
		recipe = recipe.WithFactors(net.Layout())
	}
	return recipe.Canonical(), nil
}

// beginsWith reports whether the ledger's first row links to a recipe.
func (r *Record) beginsWith(recipe job.Recipe) bool {
	var initial digest.Sum
	for row, err := range r.Rows() {
		if err != nil {
			return false
		}
		copy(initial[:], row.GetStateDigest())
		break
	}
	for _, err := range ledger.Checked(digest.Chain0(recipe.Hash(), initial), r.Rows()) {
		return err == nil
	}
	return false
}

// ManifestNamed finds the manifest of the data set called name: built in, or in a run's folder.
func ManifestNamed(run, name string) (data.Manifest, error) {
	if data.Builtin(name) {
		return data.Digits().Manifest, nil
	}
	dir := filepath.Join(run, rundir.Data)
	store, err := data.OpenStore(dir)
	if err != nil {
		return data.Manifest{}, err
	}
	entries, err := os.ReadDir(filepath.Join(dir, manifestsDir))
	if err != nil {
		return data.Manifest{}, err
	}
	for _, e := range entries {
		sum, err := digest.Parse(e.Name())
		if err != nil {
			continue // a file that is being written
		}
		if m, err := store.Manifest(sum); err != nil || m.Name == name {
			return m, err
		}
	}
	return data.Manifest{}, fmt.Errorf("data set %s is not in %s", name, dir)
}

// States returns the metadata of the folder's checkpoints by path. It leaves out checkpoints
// that cannot be read, and joins their errors.
func (r *Record) States() (map[string]checkpoint.Meta, error) {
	states := map[string]checkpoint.Meta{}
	var errs []error
	for _, file := range r.files {
		about, err := checkpoint.About(file)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		states[file] = about
	}
	return states, errors.Join(errs...)
}

// Data opens the data set that the run was trained on. A set that does not fit into memory can
// be used until life ends; if one of its shards cannot be read, it calls fail.
func (r *Record) Data(life context.Context, recipe job.Recipe, fail func(error)) (*data.Set, *data.Lazy, error) {
	return DataAround(life, filepath.Dir(r.file), recipe, fail)
}

// ManifestAround returns the manifest of a recipe's data set: built in, or in the run's folder
// that dir is or is in. It is nil if there is none.
func ManifestAround(dir string, d job.Data) (*data.Manifest, error) {
	if data.Builtin(d.Name) {
		return &data.Digits().Manifest, nil
	}
	sum, err := digest.Parse(d.Manifest)
	if err != nil {
		return nil, err
	}
	_, m, err := storeAround(dir, sum)
	return m, err
}

// ShardAround reads a shard from a run's folder.
func ShardAround(run string, sha digest.Sum) ([]byte, error) {
	dir := filepath.Join(run, rundir.Data)
	if _, err := os.Stat(filepath.Join(dir, manifestsDir)); err != nil { // OpenStore would make it
		return nil, err
	}
	store, err := data.OpenStore(dir)
	if err != nil {
		return nil, err
	}
	return store.Get(sha)
}

// DataAround opens the data set of ManifestAround. A set that does not fit into memory can be
// used until life ends; if one of its shards cannot be read, it calls fail.
func DataAround(life context.Context, dir string, recipe job.Recipe, fail func(error)) (*data.Set, *data.Lazy, error) {
	want, err := digest.Parse(recipe.Data.Manifest)
	if err != nil {
		return nil, nil, err
	}
	if data.Builtin(recipe.Data.Name) {
		set, err := data.OpenBuiltin(want)
		return set, nil, err
	}
	store, m, err := storeAround(dir, want)
	if err != nil {
		return nil, nil, err
	}
	if m == nil {
		return nil, nil, fmt.Errorf("it is not in a run's folder around %s: name it with --data", dir)
	}
	if lacking := store.Lacking(*m); len(lacking) > 0 {
		return nil, nil, fmt.Errorf("%d of its %d shards are not in the run's folder around %s: name it with --data", len(lacking), len(m.Shards), dir)
	}
	return data.OpenShards(life, life, *m, recipe.Window, 0, folder{store, fail})
}

// folder reads shards from a store that does not change.
type folder struct {
	store *data.Store
	fail  func(error)
}

func (f folder) Get(_ context.Context, sha digest.Sum) ([]byte, error) { return f.store.Get(sha) }

func (f folder) ReadExample(_ context.Context, s data.Shard, i int, pixels []byte) error {
	return f.store.ReadAt(s.Digest(), pixels, s.Offset(i))
}

func (f folder) Trouble(err error) { f.fail(err) }
