package data

import (
	"archive/zip"
	"bytes"
	"fmt"
	"image/color"
	"image/jpeg"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/data/dataset"
	"convoy/internal/test/datafiles"
	"convoy/internal/test/s3test"
)

// scenes returns grey files of a set of 8 training, 2 validation and 4 test images, and a folder that has
// them all, 3 new images, and copies of several kinds.
func scenes(t *testing.T) (labelled, all map[string][]byte) {
	png := func(seed uint64, height, width int) []byte { return datafiles.PNG(t, scene(seed, height, width)) }
	labelled = map[string][]byte{}
	for i, split := range strings.Fields("train train train train train train train train val val test test test test") {
		labelled[fmt.Sprintf("%s/%c/%02d.png", split, 'a'+i%2, i)] = png(uint64(i), 48, 64)
	}
	var saved bytes.Buffer
	if err := jpeg.Encode(&saved, scene(10, 48, 64), &jpeg.Options{Quality: 50}); err != nil {
		t.Fatal(err)
	}
	mirrored := scene(8, 48, 64)
	for row := range slices.Chunk(mirrored.Pix, 64) {
		slices.Reverse(row)
	}
	all = maps.Clone(labelled)
	maps.Copy(all, map[string][]byte{
		"more/saved.jpg": saved.Bytes(), "more/mirrored.png": datafiles.PNG(t, mirrored), "more/large.png": png(11, 96, 128),
		"more/turned.png": datafiles.PNG(t, turned(turned(scene(12, 48, 64)))),
		"new/1.png":       png(20, 48, 64), "new/again.png": png(20, 48, 64), "new/deep/2.png": png(21, 90, 50),
		"red.png": datafiles.Colour(t, color.NRGBA{R: 255, A: 255}), "broken.png": png(22, 48, 64)[:100], "labels.csv": []byte("file,label\nred.png,c\n"),
	})
	return labelled, all
}

func mustAdd(t *testing.T, labelled *Set, path string) *Set {
	t.Helper()
	set, unreadable, err := WithUnlabelled(t.Context(), labelled, path, Options{Scratch: t.TempDir(), PhotoCache: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = set.Close() })
	if len(unreadable) != 1 || !strings.HasPrefix(unreadable[0], "broken.png (") {
		t.Errorf("unreadable %q, want broken.png", unreadable)
	}
	return set
}

func TestUnlabelledImagesLeaveOutCopies(t *testing.T) {
	labelled, all := scenes(t)
	for name, o := range map[string]Options{"pixels": {}, "photos": {KeepAspect: true, FitHeight: 14, FitWidth: 14, Side: 40}} {
		t.Run(name, func(t *testing.T) {
			own := mustStream(t, datafiles.Write(t, labelled), o)
			set := mustAdd(t, own, datafiles.Write(t, all))
			m := set.Manifest
			want := "3 unlabelled images are added; kept out: 10 validation or test images or their copies, 8 labelled training images, 1 duplicate"
			if m.Train != 11 || m.Unlabelled != 3 || m.Photos.Side != o.Side || !slices.Contains(set.Notes, want) {
				t.Fatalf("manifest %+v, notes %q", m, set.Notes)
			}
			if files := mustFiles(t, set, Train)[8:]; !slices.Equal(files, []string{"new/1.png", "new/deep/2.png", "red.png"}) {
				t.Errorf("added %q", files)
			}
			stored, err := core.FromShards(m, func(sha digest.Sum) ([]byte, error) {
				return set.Shard(m.Shards[slices.IndexFunc(m.Shards, func(s Shard) bool { return s.Digest() == sha })])
			})
			if err != nil {
				t.Fatal(err)
			}
			pixels := make([]byte, m.ImageBytes())
			if label := stored.Train.Example(10, pixels); label != 0 || pixels[0] != 76 {
				t.Errorf("red has the label %d and the brightness %d, want 0 and 76", label, pixels[0])
			}
			for _, view := range []*Set{core.Labelled(set), core.Labelled(stored)} {
				labels, err := view.Labels(t.Context(), Train)
				if got := view.Manifest.Digest(); got != own.Manifest.Digest() || got.String() != m.ForRecipe().LabelledManifest || len(labels) != 8 || err != nil {
					t.Errorf("without the unlabelled images: %+v, labels %v, %v", view.Manifest, labels, err)
				}
				datafiles.SameExamples(t, view.Train, own.Train, m.ImageBytes())
			}
			if o, err := set.Overview(t.Context()); err != nil || !slices.Equal(o.Counts, []int{7, 7}) {
				t.Errorf("images per class %v, %v", o.Counts, err)
			}
		})
	}
}

func TestUnlabelledImagesAreTheSameEverywhere(t *testing.T) {
	labelled, all := scenes(t)
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	for name, content := range all {
		file, err := w.Create(name)
		if err == nil {
			_, err = file.Write(content)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	s3, own, dir := s3test.Start(t), datafiles.Write(t, labelled), datafiles.Write(t, all)
	s3.Put("packed/more.zip", archive.Bytes())
	want := mustAdd(t, mustStream(t, own, albumOptions), dir)

	usual := dataset.SmallBytes
	t.Cleanup(func() { dataset.SmallBytes = usual })
	dataset.SmallBytes = func() int64 { return 2000 } // so nothing fits into memory
	zipped := filepath.Join(datafiles.Write(t, map[string][]byte{"more.zip": archive.Bytes()}), "more.zip")
	for _, path := range []string{dir, zipped, s3.PutFolder("more", dir), "s3://sets/packed/more.zip"} {
		samePhotos(t, mustAdd(t, mustStream(t, own, albumOptions), path), want)
	}
	samePhotos(t, mustAdd(t, mustStream(t, s3.PutFolder("imported", mustImport(t, own, albumOptions)), Options{}), dir), want)
}

func TestUnlabelledFolderWithoutImages(t *testing.T) {
	labelled, _ := scenes(t)
	set := mustStream(t, datafiles.Write(t, labelled), Options{})
	for file, want := range map[string]string{"notes.txt": "has no images: name a folder", "a.png": "can be read: a.png ("} {
		_, _, err := WithUnlabelled(t.Context(), set, datafiles.Write(t, map[string][]byte{file: []byte("text")}), Options{})
		datafiles.CheckError(t, err, []string{want})
	}
}

func TestDividingDropsUnlabelledImages(t *testing.T) {
	labelled, all := scenes(t)
	maps.DeleteFunc(labelled, func(name string, _ []byte) bool { return strings.HasPrefix(name, "val") })
	set := mustAdd(t, mustStream(t, datafiles.Write(t, labelled), Options{}), datafiles.Write(t, all))
	if same := mustDivide(t, set, Options{}); same != set {
		t.Errorf("the same splits gave %+v", same.Manifest)
	}
	if m := mustDivide(t, set, Options{Val: core.ValidationUnit / 4}).Manifest; m.Train != 6 || m.Val != 2 || m.Unlabelled != 0 {
		t.Errorf("manifest %+v, want only the labelled images", m)
	}
}
