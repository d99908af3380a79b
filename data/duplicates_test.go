package data

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"convoy/internal/data/check"
	"convoy/internal/data/core"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

// twice is a folder without splits, with 30 images in each of two classes and a copy of each.
func twice(t *testing.T) map[string][]byte {
	files := map[string][]byte{}
	for i := range 60 {
		name, image := fmt.Sprintf("%c/%02d", 'a'+i%2, i), datafiles.Grey(t, 1, 1, byte(i))
		files[name+".png"], files[name+" (1).png"] = image, image
	}
	return files
}

// shared returns how many images of two splits are equal.
func shared(a, b core.Split) (n int) {
	seen, pixel := map[byte]bool{}, make([]byte, 1)
	for i := range a.Len() {
		a.Example(i, pixel)
		seen[pixel[0]] = true
	}
	for i := range b.Len() {
		if b.Example(i, pixel); seen[pixel[0]] {
			n++
		}
	}
	return n
}

func TestDuplicatesStayTogether(t *testing.T) {
	dir := datafiles.Write(t, twice(t))
	set := mustStream(t, dir, Options{Val: 2_000, Shuffle: true})
	if m := set.Manifest; m.Test != 12 || m.Val != 20 || !set.Regrouped || set.Duplicates != (core.Duplicates{}) ||
		shared(set.Train, set.Test)+shared(set.Train, set.Val)+shared(set.Val, set.Test) != 0 {
		t.Errorf("%d test and %d validation examples, copies %+v, notes %q", m.Test, m.Val, set.Duplicates, set.Notes)
	}
	later, err := mustStream(t, dir, Options{Shuffle: true}).WithValidation(t.Context(), 2_000, nil)
	if err != nil || later.Manifest.Digest() != set.Manifest.Digest() || !slices.Equal(later.Notes, set.Notes) {
		t.Fatalf("divided later: %v, or another set, or other notes than %q", err, set.Notes)
	}
	old := mustStream(t, dir, Options{Val: 2_000, IgnoreDuplicates: true, Table: job.Table{GroupColumn: job.TableNone}})
	if want := (core.Duplicates{Val: shared(old.Train, old.Val), Test: shared(old.Train, old.Test)}); old.Duplicates != want || want.Val == 0 || want.Test == 0 || old.Regrouped {
		t.Errorf("duplicates %+v, want %+v and some", old.Duplicates, want)
	}
}

func TestDuplicatesOnOneSideKeepTheDigest(t *testing.T) {
	files := twice(t)
	maps.DeleteFunc(files, func(name string, _ []byte) bool { return strings.Contains(name, "(1)") })
	names, err := mustStream(t, datafiles.Write(t, files), Options{}).Files(Train)
	if err != nil {
		t.Fatal(err)
	}
	files[names[1]] = files[names[0]]
	dir := datafiles.Write(t, files)
	if set := mustStream(t, dir, Options{}); set.Regrouped || set.Manifest.Digest() != mustStream(t, dir, Options{IgnoreDuplicates: true}).Manifest.Digest() {
		t.Error("copies among the training examples changed the split")
	}
}

// whyUntestable returns why a job cannot use a set, or nil.
func whyUntestable(t *testing.T, set *Set) error {
	_, err := core.ForJob(t.Context(), set, nil)
	return err
}

func TestOnlyDuplicates(t *testing.T) {
	a, b := datafiles.Grey(t, 1, 1, 1), datafiles.Grey(t, 1, 1, 2)
	dir := datafiles.Write(t, map[string][]byte{"a/1.png": a, "a/2.png": a, "b/1.png": b, "b/2.png": b})
	datafiles.CheckError(t, whyUntestable(t, mustStream(t, dir, Options{})), []string{"copies of 2 pictures", "data.copies=ignore"})
	for _, o := range []Options{{IgnoreDuplicates: true}, {Rules: job.FirstDataRules}} {
		if set := mustStream(t, dir, o); set.Regrouped || set.Duplicates.Test != 2 || whyUntestable(t, set) != nil {
			t.Errorf("regrouped %t with copies %+v, want both test images to count as copies", set.Regrouped, set.Duplicates)
		}
	}
}

func TestDuplicatesAreNoted(t *testing.T) {
	grey := func(value byte) []byte { return datafiles.Grey(t, 1, 1, value) }
	dir := datafiles.Write(t, map[string][]byte{
		"train/a/1.png": grey(1), "train/a/2.png": grey(2), "train/b/3.png": grey(3), "train/b/4.png": grey(2),
		"test/a/5.png": grey(1), "test/b/6.png": grey(3), "test/b/7.png": grey(7),
	})
	want := []string{
		"2 of 3 test images are duplicates of training images (test/a/5.png = train/a/1.png): " + check.SeeCheck,
		"1 image occurs with different labels (train/a/2.png = train/b/4.png): " + check.SeeCheck,
	}
	ignoring := Options{IgnoreDuplicates: true}
	for _, dir := range []string{dir, mustImport(t, dir, ignoring)} {
		for _, memory := range []int64{1, 1 << 20} {
			set, err := open(context.Background(), "album", dir, ignoring, memory)
			if err != nil {
				t.Fatal(err)
			}
			if set.Duplicates != (core.Duplicates{Test: 2}) || !slices.Equal(set.Notes, want) || set.Close() != nil {
				t.Errorf("%s in %d bytes: %+v, notes %q", dir, memory, set.Duplicates, set.Notes)
			}
		}
	}
}
