package data

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"convoy/internal/job/reading"
	"convoy/internal/test/datafiles"
	"convoy/internal/test/fakeconverter"
	"convoy/job"
)

// deepImages returns 16-bit images of 4×4 pixels.
func deepImages(format string, from, to int) map[string][]byte {
	files := map[string][]byte{}
	for i := from; i < to; i++ {
		files[fmt.Sprintf(format, i)] = append([]byte("P5 4 4 65535\n"), bytes.Repeat([]byte{byte(i), 0, byte(2 * i), 7}, 8)...)
	}
	return files
}

func TestDamagedFilesHaveNoSay(t *testing.T) {
	fakeconverter.Install(t, "magick")
	plain := joined(numbered(t, "cat/%d.png", 0, 10), numbered(t, "dog/%d.png", 10, 20))
	deep := joined(deepImages("cat/%d.pgm", 0, 10), deepImages("dog/%d.pgm", 10, 20))
	flat := joined(numbered(t, "%d.png", 0, 20), tableOf("labels.csv", "file,label", 0, 20, "%d.png,cat", "%d.png,dog", "%d.png,dog;fox"))
	large := datafiles.PNG(t, scene(1, 40, 30))
	cut, cutDeep := map[string][]byte{"cat/cut (1).png": large[:len(large)/2]}, map[string][]byte{"cat/cut.pgm": []byte("P5 4 4 65535\nab")}
	moreRows := func(rows string) map[string][]byte {
		return map[string][]byte{"labels.csv": slices.Concat(flat["labels.csv"], []byte(rows))}
	}
	several := Options{Table: job.Table{Separator: ";"}}
	lists := joined(plain, tableOf("a.txt", "cat/0.png", 10, 18, "dog/%d.png"), tableOf("b.txt", "cat/1.png", 18, 20, "dog/%d.png"))
	for name, c := range map[string]struct {
		intact, broken map[string][]byte
		o              Options
		want           string
	}{
		"empty, and text":         {plain, map[string][]byte{"cat/a.jpg": nil, "dog/b.png": []byte("<html>")}, Options{}, "unreadable 2 cat/a.jpg, dog/b.png"},
		"another size":            {plain, cut, Options{}, "unreadable 1 cat/cut (1).png"},
		"another size, resized":   {plain, cut, Options{FitHeight: 4, FitWidth: 4}, "unreadable 1 cat/cut (1).png"},
		"another size, as photos": {plain, cut, Options{FitHeight: 8, FitWidth: 8, KeepAspect: true}, "unreadable 1 cat/cut (1).png"},
		"another depth":           {plain, cutDeep, Options{FitHeight: 4, FitWidth: 4}, "unreadable 1 cat/cut.pgm"},
		"another depth, to score": {plain, cutDeep, Options{FitHeight: 4, FitWidth: 4, Whole: true}, "unreadable 1 cat/cut.pgm"},
		"among deep ones":         {deep, joined(cut, cutDeep), Options{FitHeight: 2, FitWidth: 2}, "unreadable 2 cat/cut (1).png, cat/cut.pgm"},
		"the converter fails":     {plain, map[string][]byte{"dog/x.heic": fakeconverter.HEIC(3, 30, 40, fakeconverter.Fail)}, Options{}, "unreadable 1 dog/x.heic"},
		"its own labels":          {flat, joined(moreRows("x.png,cat;dog\n"), map[string][]byte{"x.png": nil}), several, "unreadable 1 x.png"},
		"missing rows":            {flat, moreRows("x.png,cat\ny (2).png,owl\n"), several, "missing_file 2 x.png, y (2).png; they include all of class owl"},
		"missing lines": {
			lists, tableOf("b.txt", "cat/1.png", 18, 21, "dog/%d.png"),
			Options{Layout: job.Layout{TrainFrom: "a.txt", TestFrom: "b.txt", Exclude: "cat/[2-9].png"}},
			"missing_file 1 dog/20.png",
		},
		"most": {
			plain, emptied(numbered(t, "cat/%d.png", 30, 60)),
			Options{},
			"unreadable 30 cat/30.png, cat/31.png, cat/32.png and 27 more; that is most of the set, and only 20 remain; they include 30 of 40 in class cat",
		},
	} {
		t.Run(name, func(t *testing.T) {
			want, dir := mustStream(t, datafiles.Write(t, c.intact), c.o), datafiles.Write(t, joined(c.intact, c.broken))
			if _, err := Stream(t.Context(), "album", dir, c.o); err == nil {
				t.Error("the set opens without the option")
			}
			c.o.SkipDamaged = true
			if got := mustStream(t, dir, c.o); got.Manifest.Digest() != want.Manifest.Digest() || leftOutOf(got) != c.want {
				t.Errorf("left out %q, want %q\n got %+v\nwant %+v", leftOutOf(got), c.want, got.Manifest, want.Manifest)
			}
		})
	}
}

func emptied(files map[string][]byte) map[string][]byte {
	for name := range files {
		files[name] = nil
	}
	return files
}

func TestIntactFilesAreNotLeftOut(t *testing.T) {
	plain := joined(numbered(t, "cat/%d.png", 0, 10), numbered(t, "dog/%d.png", 10, 20))
	o := Options{SkipDamaged: true, FitHeight: 4, FitWidth: 4}
	_, err := Stream(t.Context(), "album", datafiles.Write(t, joined(plain, deepImages("cat/%d.pgm", 0, 2))), o)
	if !errors.As(err, new(*reading.Ambiguity)) {
		t.Errorf("another depth gives %v", err)
	}
	if runtime.GOOS == "windows" || os.Getuid() == 0 { // every file can be read
		return
	}
	dir := datafiles.Write(t, plain)
	if err := os.Chmod(filepath.Join(dir, "cat", "3.png"), 0); err != nil {
		t.Fatal(err)
	}
	for _, o.SkipDamaged = range []bool{false, true} {
		if _, err := Stream(t.Context(), "album", dir, o); err == nil || !strings.Contains(err.Error(), "may be intact") {
			t.Errorf("a missing permission gives %v", err)
		}
	}
}
