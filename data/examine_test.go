package data

import (
	"bytes"
	"fmt"
	"image"
	"image/jpeg"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"

	"convoy/internal/data/check"
	"convoy/internal/data/core"
	"convoy/internal/test/datafiles"
)

// scene returns smooth random shapes, the same ones at any size.
func scene(seed uint64, height, width int) *image.Gray {
	var knots [8 * 8]byte
	random := rand.New(rand.NewPCG(seed, 1))
	for i := range knots {
		knots[i] = byte(random.Uint32())
	}
	return &image.Gray{Pix: core.Resize(knots[:], 1, 8, 8, height, width), Stride: width, Rect: image.Rect(0, 0, width, height)}
}

func TestExamine(t *testing.T) {
	png := func(seed uint64, height, width int) []byte { return datafiles.PNG(t, scene(seed, height, width)) }
	files := map[string][]byte{}
	for i := range uint64(20) {
		files[fmt.Sprintf("train/a/%02d.png", i)] = png(i, 48, 64)
	}
	var saved bytes.Buffer
	if err := jpeg.Encode(&saved, scene(1, 48, 64), &jpeg.Options{Quality: 30}); err != nil {
		t.Fatal(err)
	}
	mirrored := scene(3, 48, 64)
	for row := range slices.Chunk(mirrored.Pix, 64) {
		slices.Reverse(row)
	}
	maps.Copy(files, map[string][]byte{
		"test/a/equal.png": png(0, 48, 64), "test/a/saved.jpg": saved.Bytes(), "test/a/small.png": png(2, 12, 16), "test/a/own.png": png(30, 48, 64),
		"train/a/mirrored.png": datafiles.PNG(t, mirrored), "train/b/squashed.png": png(4, 48, 48), "train/b/long.png": png(31, 20, 200),
		"train/a/blank.png": datafiles.Grey(t, 48, 64, 7), "train/a/broken.png": png(5, 48, 64)[:100],
	})
	found, err := Examine(t.Context(), "x", datafiles.Write(t, files), Options{})
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for _, f := range found.Findings {
		for _, c := range f.Cases {
			got[f.Kind] += fmt.Sprintf("[%.19s", filepath.ToSlash(c.Detail))
			for _, m := range c.Images {
				got[f.Kind] += " " + m.File
			}
			got[f.Kind] += "]"
		}
	}
	const squashed = "[nearly equal train/a/04.png train/b/squashed.png]"
	want := map[string]string{
		check.Unreadable:      "[train/a/broken.png ]",
		check.AcrossSplits:    "[equal train/a/00.png test/a/equal.png][nearly equal train/a/01.png test/a/saved.jpg][nearly equal train/a/02.png test/a/small.png]",
		check.DifferentLabels: squashed,
		check.WithinSplit:     "[nearly equal train/a/03.png train/a/mirrored.png]" + squashed,
		check.UntestedClass:   "[b: no test images]",
		check.TinyClass:       "[b: 2 training image]",
		check.Imbalance:       "[b: 2 training image]",
		check.OddSize:         "[odd proportions, 20 train/b/long.png][tiny, 12×16 test/a/small.png]",
		check.Blank:           "[blank train/a/blank.png]",
	}
	if !maps.Equal(got, want) || found.Train != 24 || found.Test != 4 {
		t.Errorf("%d + %d images, found\n%q, want\n%q", found.Train, found.Test, got, want)
	}
}

func TestExamineImportedPhotos(t *testing.T) {
	files := album(t)
	files["test/a/1.png"] = files["train/a/0 wide.png"]
	o := albumOptions
	o.IgnoreDuplicates = true // or the import would leave the copy out
	found, err := Examine(t.Context(), "album", mustImport(t, datafiles.Write(t, files), o), Options{})
	if err != nil {
		t.Fatal(err)
	}
	if f := found.Findings[0]; f.Kind != check.AcrossSplits || !slices.ContainsFunc(f.Cases[0].Images, func(l core.Located) bool { return l.File == "test/a/1.png" }) {
		t.Errorf("found %+v", f)
	}
}
