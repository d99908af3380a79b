package formats_test

import (
	"bytes"
	"errors"
	"image/color"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/data/dataset"
	"convoy/internal/system/host"
	"convoy/internal/test/datafiles"
)

// replace gives a function that returns bytes another result until the test ends.
func replace(t *testing.T, f *func() int64, bytes int64) {
	before := *f
	*f = func() int64 { return bytes }
	t.Cleanup(func() { *f = before })
}

// everyFormat returns the folder of a small set in each form that has its own way to its pixels.
func everyFormat(t *testing.T) map[string]string {
	packed, pickled, images := datafiles.TinyIDX(), map[string][]byte{}, datafiles.TwoClasses(t)
	for name, b := range packed {
		packed[name] = datafiles.Gzip(t, b)
	}
	for _, b := range datafiles.Pickles(t) {
		for name := range datafiles.TinyCIFAR10() {
			pickled[strings.TrimSuffix(name, ".bin")] = b
		}
	}
	for _, class := range []string{"cat", "dog"} {
		images["train/"+class+"/colour.png"] = datafiles.Colour(t, color.NRGBA{10, 20, 30, 255})
	}
	x, y := datafiles.Noise(7*2*4*3), datafiles.NPY("|u1", false, []byte{0, 1, 0, 1, 0, 1, 0}, 7)
	return map[string]string{
		"idx":     datafiles.Write(t, datafiles.TinyIDX()),
		"idx.gz":  datafiles.Write(t, packed),
		"cifar":   datafiles.Write(t, datafiles.TinyCIFAR10()),
		"pickles": datafiles.Write(t, pickled),
		"npy":     datafiles.Write(t, map[string][]byte{"x.npy": datafiles.NPY("|u1", false, x, 7, 2, 4, 3), "y.npy": y}),
		"fortran": datafiles.Write(t, map[string][]byte{"x.npy": datafiles.NPY("|u1", true, x, 7, 2, 4, 3), "y.npy": y}),
		"npz":     datafiles.Write(t, map[string][]byte{"a.npz": npz(t, map[string][]byte{"x": datafiles.NPY("<i8", true, wide(x, int64s), 7, 2, 4, 3), "y": y})}),
		"table":   datafiles.Write(t, map[string][]byte{"train.csv": []byte(sortedColumns(datafiles.TableHeader + datafiles.TableOf([]int{0, 1, 0, 1}, datafiles.LabelFirst)))}),
		"images":  datafiles.Write(t, images),
	}
}

// TestStream: with almost no memory, every format gives the set that it gives in memory.
func TestStream(t *testing.T) {
	for name, dir := range everyFormat(t) {
		t.Run(name, func(t *testing.T) {
			o := data.Options{FitHeight: 4, FitWidth: 4, Scratch: t.TempDir()}
			want, err := data.OpenWith(t.Context(), "some", dir, o)
			if err != nil {
				t.Fatal(err)
			}
			replace(t, &dataset.SmallBytes, min(100, int64(want.Manifest.ImageBytes())))
			got, err := data.Stream(t.Context(), "some", dir, o)
			if err != nil {
				t.Fatal(err)
			}
			cached := func(s *data.Set) bool { return !reflect.ValueOf(s.Train).Elem().FieldByName("cache").IsNil() }
			lazy := cached(got) && !cached(want)
			if !lazy || got.Manifest.Digest() != want.Manifest.Digest() {
				t.Fatalf("lazy %t, manifest %+v, want %+v", lazy, got.Manifest, want.Manifest)
			}
			for range 2 { // whole shards, then single examples
				datafiles.SameExamples(t, want.Train, got.Train, want.Manifest.ImageBytes())
				datafiles.SameExamples(t, want.Test, got.Test, want.Manifest.ImageBytes())
			}
			if err := errors.Join(got.Err(), got.Close()); err != nil {
				t.Error(err)
			}
			if left, err := os.ReadDir(o.Scratch); err != nil || len(left) > 0 {
				t.Errorf("%v is left, %v", left, err)
			}
		})
	}
}

// TestStreamOfChangedFiles: pixels that are not those of the manifest are an error.
func TestStreamOfChangedFiles(t *testing.T) {
	replace(t, &dataset.SmallBytes, 1)
	dir := datafiles.Write(t, datafiles.TinyCIFAR10())
	set, err := data.Stream(t.Context(), "some", dir, data.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "test_batch.bin"), datafiles.CIFAR(77, "\x01"), 0o644); err != nil {
		t.Fatal(err)
	}
	set.Test.Example(0, make([]byte, datafiles.CIFARImage))
	if err := errors.Join(set.Err(), set.Close()); !errors.Is(err, dataset.ErrChanged) {
		t.Errorf("%v, want %v", err, dataset.ErrChanged)
	}
}

// TestWithoutScratch: without a folder for temporary files, a set is read if it fits.
func TestWithoutScratch(t *testing.T) {
	dirs, o := everyFormat(t), data.Options{FitHeight: 4, FitWidth: 4, Scratch: filepath.Join(t.TempDir(), "missing")}
	replace(t, &dataset.SmallBytes, 1)
	for name, dir := range dirs {
		if _, err := data.OpenWith(t.Context(), "some", dir, o); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	replace(t, &host.Memory, 1)
	_, err := data.OpenWith(t.Context(), "some", dirs["npz"], o)
	datafiles.CheckError(t, err, []string{"temporary file in " + o.Scratch, "make room"})
}

// TestShortage: what must be in memory whole is refused if it does not fit.
func TestShortage(t *testing.T) {
	dirs := everyFormat(t)
	dirs["row"] = datafiles.Write(t, map[string][]byte{"a.csv": bytes.Repeat([]byte("1,"), 1<<18)}) + "/a.csv"
	replace(t, &host.Memory, 32<<20+64)
	for name, want := range map[string]string{"pickles": "binary version", "images": "make it smaller", "npy": "list of 7 examples", "row": "a row of this table"} {
		_, err := data.OpenWith(t.Context(), "some", dirs[name], data.Options{SkipBroken: name == "images", FitHeight: 4, FitWidth: 4})
		datafiles.CheckError(t, err, []string{want, "of memory, and this process has"})
	}
}
