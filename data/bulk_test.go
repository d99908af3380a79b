package data

import (
	"bytes"
	"errors"
	"image/color"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/internal/system/host"
)

func fileOf(b []byte) *io.SectionReader {
	return io.NewSectionReader(bytes.NewReader(b), 0, int64(len(b)))
}

// replace gives a function that returns bytes another result until the test ends.
func replace(t *testing.T, f *func() int64, bytes int64) {
	before := *f
	*f = func() int64 { return bytes }
	t.Cleanup(func() { *f = before })
}

// everyFormat returns the folder of a small set in each form that has its own way to its pixels.
func everyFormat(t *testing.T) map[string]string {
	packed, pickled, pictures := tinyIDX(), map[string][]byte{}, twoClasses(t)
	for name, b := range packed {
		packed[name] = zipped(t, b)
	}
	for _, b := range pickles(t) {
		for name := range tinyCIFAR10() {
			pickled[strings.TrimSuffix(name, ".bin")] = b
		}
	}
	for _, class := range []string{"cat", "dog"} {
		pictures["train/"+class+"/colour.png"] = colourFile(t, color.NRGBA{10, 20, 30, 255})
	}
	x, y := noise(7*2*4*3), npy("|u1", false, []byte{0, 1, 0, 1, 0, 1, 0}, 7)
	return map[string]string{
		"idx":      writeFiles(t, tinyIDX()),
		"idx.gz":   writeFiles(t, packed),
		"cifar":    writeFiles(t, tinyCIFAR10()),
		"pickles":  writeFiles(t, pickled),
		"npy":      writeFiles(t, map[string][]byte{"x.npy": npy("|u1", false, x, 7, 2, 4, 3), "y.npy": y}),
		"fortran":  writeFiles(t, map[string][]byte{"x.npy": npy("|u1", true, x, 7, 2, 4, 3), "y.npy": y}),
		"npz":      writeFiles(t, map[string][]byte{"a.npz": npz(t, map[string][]byte{"x": npy("<i8", true, wide(x, int64s), 7, 2, 4, 3), "y": y})}),
		"table":    writeFiles(t, map[string][]byte{"train.csv": []byte(sortedColumns(tableHeader + tableOf([]int{0, 1, 0, 1}, labelFirst)))}),
		"pictures": writeTree(t, pictures),
	}
}

// TestStream: with almost no memory, every format gives the set that it gives in memory.
func TestStream(t *testing.T) {
	for name, dir := range everyFormat(t) {
		t.Run(name, func(t *testing.T) {
			o := Options{FitHeight: 4, FitWidth: 4, Scratch: t.TempDir()}
			want, err := OpenWith(t.Context(), "some", dir, o)
			if err != nil {
				t.Fatal(err)
			}
			replace(t, &smallBytes, min(100, int64(want.Manifest.ImageBytes())))
			got, err := Stream(t.Context(), "some", dir, o)
			if err != nil {
				t.Fatal(err)
			}
			if got.source == nil || got.Manifest.Digest() != want.Manifest.Digest() {
				t.Fatalf("lazy %t, manifest %+v, want %+v", got.source != nil, got.Manifest, want.Manifest)
			}
			for range 2 { // whole shards, then single examples
				sameExamples(t, want.Train, got.Train, want.Manifest.ImageBytes())
				sameExamples(t, want.Test, got.Test, want.Manifest.ImageBytes())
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
	replace(t, &smallBytes, 1)
	dir := writeFiles(t, tinyCIFAR10())
	set, err := Stream(t.Context(), "some", dir, Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "test_batch.bin"), cifarFile(77, "\x01"), 0o644); err != nil {
		t.Fatal(err)
	}
	set.Test.Example(0, make([]byte, cifarImage))
	if err := errors.Join(set.Err(), set.Close()); !errors.Is(err, errChanged) {
		t.Errorf("%v, want %v", err, errChanged)
	}
}

// TestWithoutScratch: without a folder for temporary files, a set is read if it fits.
func TestWithoutScratch(t *testing.T) {
	dirs, o := everyFormat(t), Options{FitHeight: 4, FitWidth: 4, Scratch: filepath.Join(t.TempDir(), "missing")}
	replace(t, &smallBytes, 1)
	for name, dir := range dirs {
		if _, err := OpenWith(t.Context(), "some", dir, o); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	replace(t, &host.Memory, 1)
	_, err := OpenWith(t.Context(), "some", dirs["npz"], o)
	checkError(t, err, []string{"temporary file in " + o.Scratch, "make room"})
}

// TestShortage: what must be in memory whole is refused if it does not fit.
func TestShortage(t *testing.T) {
	dirs := everyFormat(t)
	dirs["row"] = writeFiles(t, map[string][]byte{"a.csv": bytes.Repeat([]byte("1,"), 1<<18)}) + "/a.csv"
	replace(t, &host.Memory, 32<<20+64)
	for name, want := range map[string]string{"pickles": "binary version", "pictures": "make it smaller", "npy": "list of 7 examples", "row": "a row of this table"} {
		_, err := OpenWith(t.Context(), "some", dirs[name], Options{SkipBroken: name == "pictures", FitHeight: 4, FitWidth: 4})
		checkError(t, err, []string{want, "of memory, and this process has"})
	}
}
