package data

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"convoy/internal/test/datafiles"
	"convoy/internal/test/property"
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
func shared(a, b Split) (n int) {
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

func TestCopiesStayTogether(t *testing.T) {
	dir := datafiles.Write(t, twice(t))
	set := mustStream(t, dir, Options{Val: 2_000, Shuffle: true})
	if m := set.Manifest; m.Test != 12 || m.Val != 20 || !set.Regrouped || set.Copies != (Copies{}) ||
		shared(set.Train, set.Test)+shared(set.Train, set.Val)+shared(set.Val, set.Test) != 0 {
		t.Errorf("%d test and %d validation examples, copies %+v, notes %q", m.Test, m.Val, set.Copies, set.Notes)
	}
	later, err := mustStream(t, dir, Options{Shuffle: true}).WithValidation(t.Context(), 2_000, nil)
	if err != nil || later.Manifest.Digest() != set.Manifest.Digest() || !slices.Equal(later.Notes, set.Notes) {
		t.Fatalf("divided later: %v, or another set, or other notes than %q", err, set.Notes)
	}
	old := mustStream(t, dir, Options{Val: 2_000, IgnoreCopies: true})
	if want := (Copies{shared(old.Train, old.Val), shared(old.Train, old.Test)}); old.Copies != want || want.Val == 0 || want.Test == 0 || old.Regrouped {
		t.Errorf("copies %+v, want %+v and some", old.Copies, want)
	}
}

func TestCopiesOnOneSideKeepTheDigest(t *testing.T) {
	files := twice(t)
	maps.DeleteFunc(files, func(name string, _ []byte) bool { return strings.Contains(name, "(1)") })
	names, err := mustStream(t, datafiles.Write(t, files), Options{}).Files(Train)
	if err != nil {
		t.Fatal(err)
	}
	files[names[1]] = files[names[0]]
	dir := datafiles.Write(t, files)
	if set := mustStream(t, dir, Options{}); set.Regrouped || set.Manifest.Digest() != mustStream(t, dir, Options{IgnoreCopies: true}).Manifest.Digest() {
		t.Error("copies among the training examples changed the split")
	}
}

func TestOnlyCopies(t *testing.T) {
	a, b := datafiles.Grey(t, 1, 1, 1), datafiles.Grey(t, 1, 1, 2)
	set := mustStream(t, datafiles.Write(t, map[string][]byte{"a/1.png": a, "a/2.png": a, "b/1.png": b, "b/2.png": b}), Options{})
	if set.Regrouped || set.Copies.Test != 2 {
		t.Errorf("regrouped %t with copies %+v, want both test images to count as copies", set.Regrouped, set.Copies)
	}
}

func TestCopiesAreNoted(t *testing.T) {
	grey := func(value byte) []byte { return datafiles.Grey(t, 1, 1, value) }
	dir := datafiles.Write(t, map[string][]byte{
		"train/a/1.png": grey(1), "train/a/2.png": grey(2), "train/b/3.png": grey(3), "train/b/4.png": grey(2),
		"test/a/5.png": grey(1), "test/b/6.png": grey(3), "test/b/7.png": grey(7),
	})
	want := []string{
		"2 of 3 test images are copies of training images (test/a/5.png = train/a/1.png)" + seeCheck,
		"1 image occurs with different labels (train/a/2.png = train/b/4.png)" + seeCheck,
	}
	for _, dir := range []string{dir, mustImport(t, dir, Options{})} {
		for _, memory := range []int64{1, 1 << 20} {
			set, err := open(context.Background(), "album", dir, Options{}, memory)
			if err != nil {
				t.Fatal(err)
			}
			if set.Copies != (Copies{Test: 2}) || !slices.Equal(set.Notes, want) || set.Close() != nil {
				t.Errorf("%s in %d bytes: %+v, notes %q", dir, memory, set.Copies, set.Notes)
			}
		}
	}
}

func TestRegroup(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		images := rapid.SliceOfN(rapid.IntRange(0, 20), 2, 60).Draw(t, "images")
		labels, first := make([]int32, len(images)), make([]int32, len(images))
		for i, image := range images {
			labels[i], first[i] = int32(image%3), int32(slices.Index(images, image))
		}
		a, s := Aside{rapid.IntRange(1, 9_999).Draw(t, "share"), rapid.Uint64().Draw(t, "seed")}, newStrata(labels, 3, nil)
		aside := a.choose(s, Test)
		a.regroup(aside, s, first, 0)
		var distinct, taken [3]int
		for i, f := range first {
			if aside[i] != aside[f] {
				t.Fatalf("examples %d and %d are equal and on both sides", f, i)
			}
			if int(f) == i {
				if distinct[labels[i]]++; aside[i] {
					taken[labels[i]]++
				}
			}
		}
		for class, n := range distinct {
			if n > 0 && taken[class] == n || n > 1 && taken[class] == 0 {
				t.Fatalf("class %d has %d of %d different images aside", class, taken[class], n)
			}
		}
	})
}
