package prepare

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

// tagged is a split of different images, with four combinations of labels in turn.
type tagged struct{ first, n int }

func (s tagged) Len() int { return s.n }

func (s tagged) Example(i int, pixels []byte) int {
	pixels[0] = byte(s.first + i)
	return i % 4
}

// importTagged returns the folder of an imported set with several labels.
func importTagged(t *testing.T, train int) string {
	about := data.Manifest{Name: "tags", Classes: 2, Channels: 1, Height: 1, Width: 1, Target: job.TargetSeveral, LabelSets: [][]int32{{}, {0}, {0, 1}, {1}}}
	set, err := core.Import(about, tagged{4, train}, tagged{0, 4})
	dir := t.TempDir()
	store, errStore := core.OpenStore(dir)
	if err := errors.Join(err, errStore); err != nil {
		t.Fatal(err)
	}
	for _, shard := range set.Manifest.Shards {
		b, errShard := set.Shard(shard)
		err = errors.Join(err, errShard, store.Put(shard.Digest(), b))
	}
	if err := errors.Join(err, store.PutManifest(set.Manifest)); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestSeveralLabelsGetAValidationSplit(t *testing.T) {
	for _, c := range []struct {
		train, val      int
		given, recorded job.Validation
	}{{200, 20, 0, job.ValidationUnit / 10}, {200, 0, job.ValidationNone, job.ValidationNone}, {99, 0, 0, 0}} {
		f := job.Default()
		f.Data = job.Source{Dir: importTagged(t, c.train), Validation: c.given}
		set, err := Opener{}.Data(t.Context(), &f)
		if err != nil {
			t.Fatal(err)
		}
		if set.Manifest.Val != c.val || f.Data.Validation != c.recorded || (len(set.Notes) == 1) != (c.val > 0) {
			t.Errorf("%+v: %d validation examples, validation %v, notes %q", c, set.Manifest.Val, f.Data.Validation, set.Notes)
		}
		if again, err := (Opener{}).Data(t.Context(), &f); err != nil || again.Manifest.Digest() != set.Manifest.Digest() {
			t.Errorf("%+v: the completed file opens another set: %v", c, err)
		}
	}
}

func TestTablesAreFoundFromAnyFolder(t *testing.T) {
	here, dir := t.TempDir(), t.TempDir()
	t.Chdir(here)
	if err := errors.Join(os.WriteFile("outside.csv", nil, 0o600), os.WriteFile(filepath.Join(dir, "inside.csv"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{"outside.csv": filepath.Join(here, "outside.csv"), "inside.csv": "inside.csv", job.TableNone: job.TableNone} {
		f := job.Default()
		f.Data = job.Source{Dir: dir, Table: job.Table{Path: path}}
		if got := locateTable(&f); got != want {
			t.Errorf("%s is recorded as %s, want %s", path, got, want)
		}
	}
}

// Only photos are decoded as by Pillow, but the released models must keep their data sets.
func TestSmallImagesArePhotosForDINOv2(t *testing.T) {
	dir := datafiles.Write(t, datafiles.TwoClasses(t))
	for model, want := range map[string]bool{"resnet18": false, "dinov2-small": true} {
		f, err := job.ParseOverrides("model="+model, "data.dir="+dir, "input.resize=224", "input.fit=crop")
		if err != nil {
			t.Fatal(err)
		}
		set, err := Opener{}.Data(t.Context(), &f)
		if err != nil {
			t.Fatal(err)
		}
		if set.Manifest.HasPhotos() != want {
			t.Errorf("%s has photos: %t", model, !want)
		}
	}
}
