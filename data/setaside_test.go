package data

import (
	"context"
	"fmt"
	"testing"

	"convoy/internal/data/core"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

// manyFiles is a folder without a split: 20 images of one class, 5 of another
// and 1 of a third; each image's pixel is its number.
func manyFiles(t testing.TB) string {
	files := map[string][]byte{"c/only.png": datafiles.Grey(t, 1, 1, 200)}
	for i := range 20 {
		files[fmt.Sprintf("a/%02d.png", i)] = datafiles.Grey(t, 1, 1, byte(i))
	}
	for i := range 5 {
		files[fmt.Sprintf("b/%02d.png", i)] = datafiles.Grey(t, 1, 1, byte(100+i))
	}
	return datafiles.Write(t, files)
}

func TestSetAside(t *testing.T) {
	dir := manyFiles(t)
	seen := map[string]bool{}
	for _, c := range []struct {
		o    Options
		want [3]int // of each class
	}{
		{Options{}, [3]int{2, 1, 0}}, // 0.5 is rounded up, and a class keeps one
		{Options{Seed: 1}, [3]int{2, 1, 0}},
		{Options{Validation: 1}, [3]int{1, 1, 0}}, // at least one
		{Options{Validation: 2_500}, [3]int{5, 1, 0}},
		{Options{Validation: 9_999}, [3]int{19, 4, 0}}, // never all
		{Options{Shuffle: true}, [3]int{2, 1, 0}},
	} {
		c.o.Layout.Exclude = job.TableNone // the single image is a class
		set, err := OpenWith(t.Context(), "x", dir, c.o)
		if err != nil {
			t.Fatal(err)
		}
		if again, err := OpenWith(t.Context(), "x", dir, c.o); err != nil || again.Manifest.Digest() != set.Manifest.Digest() {
			t.Errorf("%+v: another digest the second time, or %v", c.o, err)
		}
		var counts [3]int
		all := map[byte]int{}
		pixel := make([]byte, 1)
		for i := range set.Test.Len() {
			counts[set.Test.Example(i, pixel)]++
			all[pixel[0]]++
		}
		for i := range set.Train.Len() {
			set.Train.Example(i, pixel)
			all[pixel[0]]++
		}
		if counts != c.want || len(all) != 26 || set.Train.Len()+set.Test.Len() != 26 {
			t.Errorf("%+v: %v set aside, %d different examples in all, want %v and 26", c.o, counts, len(all), c.want)
		}
		seen[set.Manifest.Digest().String()] = true
		if v := set.Manifest.Validation; v == nil || v.Seed != c.o.Seed {
			t.Errorf("manifest says %+v", v)
		}
	}
	if len(seen) != 6 {
		t.Errorf("%d digests of 6 sets", len(seen))
	}
}

func TestWhole(t *testing.T) {
	set, err := OpenWith(context.Background(), "x", manyFiles(t), Options{Whole: true})
	if err != nil {
		t.Fatal(err)
	}
	if files, _ := set.Files(Test); set.Train.Len() != 0 || set.Test.Len() != 26 || len(files) != 26 {
		t.Errorf("%d training and %d test examples", set.Train.Len(), set.Test.Len())
	}
	_, err = core.ParseManifest(set.Manifest.Canonical())
	datafiles.CheckError(t, err, []string{"train is 0"})
}
