package data

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/test/datafiles"
	"convoy/internal/test/fakeconverter"
	"convoy/internal/test/s3test"
	"convoy/internal/test/skip"
	"convoy/job"
)

// phonePhotos returns 20 images in two classes, as HEIC files and as the PNM files that those are converted to.
// The first ones are grey.
func phonePhotos(grey int) (heic, pnm map[string][]byte) {
	heic, pnm = map[string][]byte{}, map[string][]byte{}
	for i := range 20 {
		name, channels := fmt.Sprintf("%c/%02d", 'a'+i%2, i), 3
		if i < grey {
			channels = 1
		}
		pnm[name+".pnm"], heic[name+".heic"] = fakeconverter.Photo(channels, 150, 200, i)
	}
	return heic, pnm
}

func hasNote(notes []string, part string) bool {
	return slices.ContainsFunc(notes, func(note string) bool { return strings.Contains(note, part) })
}

// A set has the digest of the converter's results. Each file is converted once, and with the cache not again.
func TestConverterRunsOnce(t *testing.T) {
	fitted := Options{KeepAspect: true, FitHeight: 14, FitWidth: 14, SmallPhotos: true, FitFor: job.Input{Fit: job.FitCrop}}
	for name, c := range map[string]struct {
		grey int
		o    Options
	}{"whole": {}, "resized": {o: Options{Height: 8, Width: 8}}, "fitted": {0, fitted}, "grey": {20, fitted}, "mixed": {15, fitted}} {
		t.Run(name, func(t *testing.T) {
			skip.Case(t, name == "mixed")
			calls := fakeconverter.Install(t, "magick")
			heic, pnm := phonePhotos(c.grey)
			dir, want := datafiles.Write(t, heic), mustStream(t, datafiles.Write(t, pnm), c.o).Manifest
			if (want.Fitted != "") != (c.o.FitFor.Fit != "") {
				t.Fatalf("fitted to %q", want.Fitted)
			}
			cache := t.TempDir()
			for i, cache := range []string{"", cache, cache} {
				c.o.PhotoCache = cache
				got := mustStream(t, dir, c.o)
				if got.Manifest.Digest() != want.Digest() || !hasNote(got.Notes, "ImageMagick's magick read 20 files") {
					t.Errorf("reading %d: %+v %q, want %+v", i, got.Manifest, got.Notes, want)
				}
				if n := len(calls()); n != min(20*(i+1), 40) {
					t.Errorf("%d calls after reading %d", n, i)
				}
			}
		})
	}
}

func TestConverterRunsOnceForAWindow(t *testing.T) {
	calls := fakeconverter.Install(t, "magick")
	jp2, pnm := map[string][]byte{}, map[string][]byte{}
	for i := range 20 {
		name := fmt.Sprintf("%c/%02d", 'a'+i%2, i)
		pnm[name+".pgm"] = append([]byte("P5 2 2 65535\n"), 1, byte(i), 2, 0, 3, byte(i), 9, 0)
		jp2[name+".jp2"] = fakeconverter.Deep(2, 2, string(pnm[name+".pgm"]))
	}
	dir, o := datafiles.Write(t, jp2), Options{PhotoCache: t.TempDir()}
	want := mustStream(t, datafiles.Write(t, pnm), Options{}).Manifest
	for range 2 {
		if got := mustStream(t, dir, o).Manifest; got.Digest() != want.Digest() || len(calls()) != 20 {
			t.Errorf("%d calls, %+v, want %+v", len(calls()), got, want)
		}
	}
}

func TestConverterInEveryPlace(t *testing.T) {
	skip.Long(t)
	calls := fakeconverter.Install(t, "magick")
	heic, pnm := phonePhotos(0)
	want := mustStream(t, datafiles.Write(t, pnm), Options{}).Manifest
	var archive bytes.Buffer
	packer := zip.NewWriter(&archive)
	if err := errors.Join(packer.AddFS(os.DirFS(datafiles.Write(t, heic))), packer.Close()); err != nil {
		t.Fatal(err)
	}
	table := map[string][]byte{"labels.csv": []byte("file,label\n")}
	for _, name := range slices.Sorted(maps.Keys(heic)) {
		table[name[2:]], table["labels.csv"] = heic[name], fmt.Appendf(table["labels.csv"], "%s,%c\n", name[2:], name[0])
	}
	for _, place := range []string{
		filepath.Join(datafiles.Write(t, map[string][]byte{"set.zip": archive.Bytes()}), "set.zip"),
		s3test.Start(t).PutFolder("set", datafiles.Write(t, heic)), datafiles.Write(t, table),
	} {
		before := len(calls())
		if got := mustStream(t, place, Options{}).Manifest; got.Digest() != want.Digest() || len(calls()) != before+20 {
			t.Errorf("%s: %d calls, %+v, want %+v", place, len(calls())-before, got, want)
		}
	}
}

func TestExamineConvertsOnce(t *testing.T) {
	calls := fakeconverter.Install(t, "magick")
	heic, _ := phonePhotos(0)
	heic["b/copy.heic"] = append(slices.Clone(heic["a/00.heic"]), 0)
	heic["b/crash.heic"] = fakeconverter.HEIC(3, 4, 4, fakeconverter.Crash)
	e, err := Examine(t.Context(), "album", datafiles.Write(t, heic), Options{})
	found := fmt.Sprint(e.Findings)
	if err != nil || len(calls()) != 22 || !strings.Contains(found, "1 image occurs with different labels") || !strings.Contains(found, "it crashed") {
		t.Errorf("%d calls, %s, %v", len(calls()), found, err)
	}
}

func TestUnlabelledImagesAreConverted(t *testing.T) {
	calls := fakeconverter.Install(t, "magick")
	heic, _ := phonePhotos(0)
	labelled := map[string][]byte{}
	for i := range 10 {
		labelled[fmt.Sprintf("%c/%d.pnm", 'a'+i%2, i)], _ = fakeconverter.Photo(3, 15, 20, 100+i)
	}
	with := func() (*Set, []string, error) {
		return WithUnlabelled(t.Context(), mustStream(t, datafiles.Write(t, labelled), Options{}), datafiles.Write(t, heic), Options{})
	}
	set, unreadable, err := with()
	if err != nil || unreadable != nil || set.Manifest.Unlabelled != 20 || len(calls()) != 20 || !hasNote(set.Notes, "magick read 20 files") {
		t.Fatalf("%d calls, %+v, %q, %v", len(calls()), set, unreadable, err)
	}
	fakeconverter.Install(t)
	_, _, err = with()
	datafiles.CheckError(t, err, []string{"no installed converter reads HEIC (20 files, such as", "): install "})
}

// A file without a converter has no say in the size or the depth of its set.
func TestWithoutAConverter(t *testing.T) {
	_, files := phonePhotos(0)
	want := mustStream(t, datafiles.Write(t, files), Options{}).Manifest
	for i := range 3 {
		files[fmt.Sprintf("a/x%d.heic", i)] = fakeconverter.HEIC(3, 3000, 4000, fakeconverter.Lack+"magick")
	}
	files["b/y.jp2"] = fakeconverter.Deep(2, 2, fakeconverter.Lack+"magick")
	dir := datafiles.Write(t, files)
	for _, installed := range [][]string{nil, {"magick"}} {
		fakeconverter.Install(t, installed...)
		_, err := Stream(t.Context(), "album", dir, Options{})
		datafiles.CheckError(t, err, []string{"no installed converter reads HEIC (3 files, such as", "reads JPEG 2000", "install ImageMagick", "*.heic,*.jp2"})
		_, strict := Stream(t.Context(), "album", dir, Options{SkipDamaged: true})
		datafiles.CheckError(t, strict, []string{err.Error()})
		if got := mustStream(t, dir, Options{Layout: job.Layout{Exclude: "*.heic,*.jp2"}}); got.Manifest.Digest() != want.Digest() {
			t.Errorf("the advised flag gives %+v", got.Manifest)
		}
		if strings.Count(err.Error(), "HEIC") != 1 || strings.Contains(err.Error(), "repair") {
			t.Error(err)
		}
		if got := mustStream(t, dir, Options{SkipBroken: true}); got.Manifest.Digest() != want.Digest() || !hasNote(got.Notes, "install ImageMagick") {
			t.Errorf("%+v %q, want %+v", got.Manifest, got.Notes, want)
		}
		e, err := Examine(t.Context(), "album", dir, Options{})
		if err != nil || len(e.Findings[0].Cases) != 4 || !strings.Contains(e.Findings[0].Remedy, "install ImageMagick") {
			t.Errorf("%+v, %v", e.Findings, err)
		}
	}
}

func TestDecodeImageStartsNoConverter(t *testing.T) {
	calls := fakeconverter.Install(t, "magick")
	_, file := fakeconverter.Photo(3, 4, 4, 1)
	if _, _, _, _, err := DecodeImage(file); err == nil || !strings.Contains(err.Error(), "this is HEIC") || len(calls()) > 0 {
		t.Error(err, calls())
	}
}
