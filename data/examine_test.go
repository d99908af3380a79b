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
	"strings"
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

// findingsIn returns the findings about some files by their kinds.
func findingsIn(t *testing.T, files map[string][]byte) map[string]core.Finding {
	t.Helper()
	found, err := Examine(t.Context(), "x", datafiles.Write(t, files), Options{})
	if err != nil {
		t.Fatal(err)
	}
	byKind := map[string]core.Finding{}
	for _, f := range found.Findings {
		byKind[f.Kind] = f
	}
	return byKind
}

// A job counts the test images of a fixed camera, except exact duplicates. The check must say the same.
func TestExamineTellsAlikeImagesFromCopies(t *testing.T) {
	files := map[string][]byte{}
	for i := range 60 {
		m := scene(1, 48, 64)
		m.Pix[i] ^= 1
		files[fmt.Sprintf("%s/%c/%02d.png", []string{"train", "train", "test"}[i%3], 'a'+i%2, i)] = datafiles.PNG(t, m)
	}
	files["test/a/equal.png"] = files["train/a/00.png"]
	found := findingsIn(t, files)
	if f := found[check.LookAlike]; f.Serious || len(f.Cases) != 1 || len(f.Cases[0].Images) != 60 {
		t.Errorf("alike: %+v", f)
	}
	if f := found[check.AcrossSplits]; !strings.HasSuffix(f.Summary, ": 1 of 21 test images") || len(found) != 2 {
		t.Errorf("found %+v", found)
	}
}

func TestExamineFindsThatNoPatientCanBeHeldOut(t *testing.T) {
	files, table := map[string][]byte{}, "file,patient_id,label\n"
	for i := range uint64(40) {
		files[fmt.Sprintf("%02d.png", i)] = datafiles.PNG(t, scene(i, 48, 64))
		table += fmt.Sprintf("%02d.png,P%d,%s\n", i, i%2, []string{"ill", "well"}[i%2])
	}
	files["labels.csv"] = []byte(table)
	if f := findingsIn(t, files)[check.SharedGroups]; !f.Serious || !strings.Contains(f.Remedy, "add images of other groups; `--group-column none`") {
		t.Errorf("found %+v", f)
	}
}
