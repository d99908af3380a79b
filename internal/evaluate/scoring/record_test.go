package scoring

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/checkpoint"
	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/formats/rundir"
	"convoy/job"
	"convoy/models"
)

// runOn makes the folder of a run with a model and its data set, and returns it with the recipe.
func runOn(t *testing.T, set *core.Set) (string, job.Recipe) {
	t.Helper()
	dir := t.TempDir()
	store, err := core.OpenStore(filepath.Join(dir, rundir.Data))
	if err == nil {
		err = store.PutManifest(set.Manifest)
	}
	for _, shard := range set.Manifest.Shards {
		b, failed := set.Shard(shard)
		err = errors.Join(err, failed, store.Put(shard.Digest(), b))
	}
	f := job.Default()
	err = errors.Join(err, f.Set("model=lenet-relu"), f.Set("data=colours"), f.Set("batch=8"))
	r := f.Recipe(set.Manifest.ForRecipe())
	state, failed := models.Initial(r)
	if err = errors.Join(err, failed); err == nil {
		_, err = checkpoint.Write(filepath.Join(dir, rundir.Model), state, checkpoint.Meta{Recipe: r, Step: 1, Chain: digest.Of(nil), Digest: state.Digest()})
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir, r
}

// TestDataAround: the data come from the run's own shards, and a missing one is
// told before anything is computed.
func TestDataAround(t *testing.T) {
	set := colourful(t)
	dir, r := runOn(t, set)
	if m, err := ManifestNamed(dir, "colours"); err != nil || m.Digest() != set.Manifest.Digest() {
		t.Errorf("by name: %+v, %v", m, err)
	}
	fail := func(err error) { t.Errorf("a shard is missing: %v", err) }
	got, lazy, err := DataAround(t.Context(), dir, r, fail)
	if err != nil || lazy != nil || got.Manifest.Digest() != set.Manifest.Digest() {
		t.Fatalf("%+v, %v, %v", got, lazy, err)
	}
	a, b := make([]byte, set.Manifest.ImageBytes()), make([]byte, set.Manifest.ImageBytes())
	if label := got.Train.Example(7, a); label != set.Train.Example(7, b) || !bytes.Equal(a, b) {
		t.Error("example 7 is another one")
	}
	sum := set.Manifest.Shards[0].Digest()
	if err := os.Remove(filepath.Join(dir, rundir.Data, "shards", sum.String())); err != nil {
		t.Fatal(err)
	}
	if _, _, err := DataAround(t.Context(), dir, r, fail); err == nil || !strings.Contains(err.Error(), "1 of its 2 shards are not in the run's folder") {
		t.Errorf("a missing shard: %v", err)
	}
	if err := os.RemoveAll(filepath.Join(dir, rundir.Data)); err != nil {
		t.Fatal(err)
	}
	if _, _, err := DataAround(t.Context(), dir, r, fail); err == nil || !strings.Contains(err.Error(), "name it with --data") {
		t.Errorf("no data: %v", err)
	}
	r.Data.Name = "digits" // which this release makes otherwise
	if _, _, err := DataAround(t.Context(), dir, r, fail); err == nil || !strings.Contains(err.Error(), "run the same release everywhere") {
		t.Errorf("built-in data of another release: %v", err)
	}
}
