package data

import (
	"bytes"
	"context"
	"fmt"
	"image"
	"image/color"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/data/dataset"
	"convoy/internal/data/store"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

// ramp returns a PNG file whose red is the value, and whose green grows to the right.
func ramp(t testing.TB, height, width int, value byte) []byte {
	m := image.NewNRGBA(image.Rect(0, 0, width, height))
	for i := range height * width {
		m.SetNRGBA(i%width, i/width, color.NRGBA{value, byte(255 * (i % width) / width), 90, 255})
	}
	return datafiles.PNG(t, m)
}

// album returns a folder with three splits of photos. They are reduced to a side of 16.
func album(t testing.TB) map[string][]byte {
	files := map[string][]byte{
		"train/a/0 wide.png": ramp(t, 32, 48, 10), "train/a/1 small.png": ramp(t, 5, 7, 40), "train/a/2 long.png": ramp(t, 384, 32, 70),
		"train/b/0 grey\u00e9.png": datafiles.Grey(t, 20, 20, 100), "train/b/1 clear.png": datafiles.Colour(t, color.NRGBA{}),
	}
	for _, name := range []string{"val/a/1", "val/b/1", "test/a/1", "test/b/1", "test/b/2"} {
		files[name+".png"] = ramp(t, 24, 16, byte(20*len(files)))
	}
	return files
}

const albumManifest = "deb39801d3df68e80d3f3fe11130d56348a218fd5bacb8a89f54e6dd1e30a199"

var albumOptions = Options{KeepAspect: true, FitHeight: 14, FitWidth: 14}

func mustStream(t testing.TB, dir string, o Options) *Set {
	t.Helper()
	set, err := Stream(t.Context(), "album", dir, o)
	if err != nil {
		t.Fatal(err)
	}
	return set
}

func mustImport(t *testing.T, dir string, o Options) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), "set")
	if _, err := ImportFiles(t.Context(), "album", dir, to, o); err != nil {
		t.Fatal(err)
	}
	return to
}

func TestPhotosKeepTheirShape(t *testing.T) {
	set := mustStream(t, datafiles.Write(t, album(t)), albumOptions)
	m := set.Manifest
	if m.Photos != (job.Reduction{Side: 16, Background: "white"}) || m.Train != 5 || m.Val != 2 || m.Test != 3 || m.ImageBytes() != 3*14*14 {
		t.Fatalf("manifest %+v", m)
	}
	if got := m.Digest().String(); got != albumManifest {
		t.Errorf("manifest %s, want %s: the stored bytes are part of recipes", got, albumManifest)
	}
	var p core.Photo
	for i, want := range []struct{ height, width, label, red int }{{16, 24, 0, 10}, {5, 7, 0, 40}, {96, 8, 0, 70}, {16, 16, 1, 100}, {1, 1, 1, 255}} {
		label := set.Train.(core.Photos).Photo(i, &p)
		if red := int(p.Pixels[p.Width*p.Height/2]); p.Height != want.height || p.Width != want.width || label != want.label ||
			len(p.Pixels) != 3*p.Height*p.Width || max(red-want.red, want.red-red) > 8 {
			t.Errorf("photo %d is %d×%d in %d bytes, class %d, red %d: want %+v", i, p.Height, p.Width, len(p.Pixels), label, red, want)
		}
	}
	pixels := make([]byte, m.ImageBytes())
	set.Train.Example(0, pixels)
	if left, right := pixels[14*14], pixels[14*14+13]; left < 35 || right > 220 || right < left+120 {
		t.Errorf("green from %d to %d: want the middle two thirds of the ramp", left, right)
	}
}

// TestPhotosLoseNothingIfSmall: a job's fit does not change a set that needs no reduction.
func TestPhotosLoseNothingIfSmall(t *testing.T) {
	dir := datafiles.Write(t, datafiles.TwoClasses(t))
	if with, without := mustStream(t, dir, albumOptions).Manifest, mustStream(t, dir, Options{}).Manifest; with.Digest() != without.Digest() {
		t.Errorf("manifest %+v, want %+v", with, without)
	}
}

// samePhotos compares all splits, the training examples twice and backwards.
func samePhotos(t *testing.T, got, want *Set) {
	t.Helper()
	if got.Manifest.Digest() != want.Manifest.Digest() {
		t.Fatalf("manifest %+v, want %+v", got.Manifest, want.Manifest)
	}
	var a, b core.Photo
	for _, split := range []string{Train, Val, Test, Train} {
		for i := want.Manifest.Len(split) - 1; i >= 0; i-- {
			if got.Split(split).(core.Photos).Photo(i, &a) != want.Split(split).(core.Photos).Photo(i, &b) || a.Width != b.Width || !bytes.Equal(a.Pixels, b.Pixels) {
				t.Errorf("%s example %d differs", split, i)
			}
		}
	}
	for _, s := range want.Manifest.Shards {
		if b, err := got.Shard(s); err != nil || digest.Of(b) != s.Digest() {
			t.Errorf("shard %+v: %v", s, err)
		}
	}
}

// wholeShards counts the shards that are read from an imported set.
type wholeShards struct {
	store *core.Store
	gets  int
}

func (w *wholeShards) ReadExample(_ context.Context, s Shard, i int, pixels []byte) error {
	return w.store.ReadAt(s.Digest(), pixels, s.Offset(i))
}

func (w *wholeShards) Trouble(err error) { panic(err) }

func (w *wholeShards) Get(_ context.Context, sha digest.Sum) ([]byte, error) {
	w.gets++
	return w.store.Get(sha)
}

// TestPhotosEveryWay: a folder and its import are one set, in memory or not.
func TestPhotosEveryWay(t *testing.T) {
	dir := datafiles.Write(t, album(t))
	want, imported := mustStream(t, dir, albumOptions), mustImport(t, dir, Options{KeepAspect: true, Height: 14, Width: 14})
	var last *Set
	for _, from := range []string{dir, imported} {
		for _, memory := range []int64{1 << 20, 0} {
			var err error
			if last, err = open(t.Context(), "album", from, albumOptions, memory); err != nil {
				t.Fatal(err)
			}
			samePhotos(t, last, want)
			if files, err := last.Files(Train); err != nil || len(files) != 5 || files[3] != "train/b/0 grey\u00e9.png" {
				t.Errorf("files %q, %v", files, err)
			}
		}
	}
	counted := &wholeShards{store: storeIn(t, imported)}
	lazy, err := core.Lazily(t.Context(), want.Manifest, want.Manifest.IndexBytes(), counted)
	if err != nil {
		t.Fatal(err)
	}
	var p core.Photo
	for _, split := range []string{Train, Test, Train, Test, Train} {
		lazy.Set().Split(split).(core.Photos).Photo(2, &p)
	}
	if counted.gets != 2 || p.Height != 96 {
		t.Errorf("%d shards were read for a photo of height %d: want 2, and then single photos", counted.gets, p.Height)
	}
	samePhotos(t, lazy.Set(), want)
}

func TestNamesAreOutsideTheDigest(t *testing.T) {
	files := datafiles.TwoClasses(t)
	before := mustStream(t, datafiles.Write(t, files), Options{})
	files["train/dog/z.png"] = files["train/dog/a.png"]
	delete(files, "train/dog/a.png")
	dir := mustImport(t, datafiles.Write(t, files), Options{})
	after := mustStream(t, dir, Options{})
	if names, err := after.Files(Train); err != nil || !slices.Contains(names, "train/dog/z.png") || after.Manifest.Digest() != before.Manifest.Digest() {
		t.Errorf("files %q, %v, manifest %+v", names, err, after.Manifest)
	}
	list := filepath.Join(dir, store.Names, after.Manifest.Digest().String())
	if err := os.Truncate(list, 60); err != nil {
		t.Fatal(err)
	}
	_, err := Verify(t.Context(), dir, nil, func(int, Shard, error) { t.Error("a shard is damaged") })
	datafiles.CheckError(t, err, []string{"list of file names", "remove it"})
	if err := os.Remove(list); err != nil {
		t.Fatal(err)
	}
	if names, err := mustStream(t, dir, Options{}).Files(Train); names != nil || err != nil {
		t.Errorf("without the list: files %q, %v", names, err)
	}
}

// TestValidationIsSetAside: a folder and its import give the same three splits, in both formats.
func TestValidationIsSetAside(t *testing.T) {
	files := map[string][]byte{}
	for i := range 30 {
		files[fmt.Sprintf("%d/%02d.png", i/20, i)] = ramp(t, 17, 17, byte(8*i))
	}
	dir := datafiles.Write(t, files)
	for _, o := range []Options{{}, albumOptions} {
		whole := mustStream(t, mustImport(t, dir, o), Options{})
		o.Val = 2_500
		set := mustStream(t, dir, o)
		divided, err := whole.WithValidation(t.Context(), o.Val, nil)
		if m := set.Manifest; err != nil || divided.Manifest.Digest() != m.Digest() || m.Train != 20 || m.Val != 5+2 || m.Test != 2+1 || m.HasPhotos() != o.KeepAspect {
			t.Fatalf("manifest %+v, %v", m, err)
		}
		datafiles.SameExamples(t, divided.Test, whole.Test, whole.Manifest.ImageBytes())
		var all []string
		for _, split := range dataset.Splits {
			names, _ := divided.Files(split)
			all = append(all, names...)
		}
		if slices.Sort(all); len(all) != 30 || len(slices.Compact(all)) != 30 {
			t.Errorf("files %q: want each in one split", all)
		}
		_, err = divided.WithValidation(t.Context(), 1_000, nil)
		datafiles.CheckError(t, err, []string{"already has a validation split"})
	}
}

func TestMultiLabelPhotos(t *testing.T) {
	folders := readerOf(t.Context(), "album", datafiles.Write(t, album(t)))
	set, err := core.FromFiles(t.Context(), "album", func(o dataset.Options) (dataset.Set, error) {
		files, err := folders(o)
		files.Targets.Kind, files.Targets.Sets, files.Val = job.TargetSeveral, [][]int32{{}, {0, 1}}, dataset.Examples{}
		return files, err
	}, albumOptions, 1<<20)
	if err == nil {
		set, err = set.WithValidation(t.Context(), 1_000, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	m, err := core.ParseManifest(set.Manifest.Canonical())
	labels, _ := set.Labels(t.Context(), Val)
	if err != nil || !slices.Equal(labels, []int32{0, 1}) || len(m.ClassesOf(set.Val.(core.Photos).Photo(1, &core.Photo{}))) != 2 {
		t.Errorf("validation labels %v, %v", labels, err)
	}
}

func storeIn(t *testing.T, dir string) *core.Store {
	t.Helper()
	s, err := core.OpenStore(dir)
	if err != nil {
		t.Fatal(err)
	}
	return s
}
