package formats_test

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"errors"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/data/dataset"
	"convoy/internal/test/datafiles"
)

// backwards returns the names in an order that no reader may keep.
func backwards(files petFiles) []string {
	names := slices.Sorted(maps.Keys(files))
	slices.Reverse(names)
	return names
}

func zipWith(t *testing.T, method uint16, files petFiles) []byte {
	t.Helper()
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for _, name := range backwards(files) {
		f, err := w.CreateHeader(&zip.FileHeader{Name: name, Method: method})
		if err == nil {
			_, err = f.Write(files[name])
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func asZIP(t *testing.T, files petFiles) []byte { return zipWith(t, zip.Deflate, files) }

func asTar(t testing.TB, files petFiles, links ...*tar.Header) []byte {
	t.Helper()
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	var err error
	for _, name := range backwards(files) {
		err = errors.Join(err, w.WriteHeader(&tar.Header{Name: name, Size: int64(len(files[name]))}))
		_, failed := io.Copy(w, bytes.NewReader(files[name]))
		err = errors.Join(err, failed)
	}
	for _, h := range links {
		err = errors.Join(err, w.WriteHeader(h))
	}
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// moved returns the files whose names begin with from, with to in its place.
func moved(files petFiles, from, to string) petFiles {
	renamed := petFiles{}
	for name, b := range files {
		if rest, found := strings.CutPrefix(name, from); found {
			renamed[to+rest] = b
		}
	}
	return renamed
}

func mustOpen(t *testing.T, path string, o data.Options) *data.Set {
	t.Helper()
	set, err := data.OpenWith(t.Context(), "some", path, o)
	if err != nil {
		t.Fatal(err)
	}
	return set
}

// TestArchivesGiveOneDigest: each format is the same set in a folder, a ZIP and a tar.
func TestArchivesGiveOneDigest(t *testing.T) {
	replace(t, &dataset.SmallBytes, 1000) // so that the scratch file is used
	for name, files := range map[string]petFiles{
		"images": datafiles.TwoClasses(t), "idx": datafiles.TinyIDX(), "cifar": datafiles.TinyCIFAR10(),
		"csv": {"train.csv": []byte(datafiles.TableOf([]int{0, 1, 0, 1}, datafiles.LabelFirst))},
		"npz": {"set.npz": asZIP(t, petFiles{
			"x.npy": datafiles.NPY("|u1", false, datafiles.Noise(16), 4, 2, 2), "y.npy": datafiles.NPY("|u1", false, []byte{0, 1, 0, 1}, 4),
		})},
	} {
		want := mustOpen(t, datafiles.Write(t, files), data.Options{}).Manifest.Digest()
		plain := asTar(t, moved(files, "", "./set/"))
		for file, b := range (petFiles{"a.zip": asZIP(t, files), "b.ZIP": zipWith(t, zip.Store, files), "c.tar": plain, "d.tar.gz": datafiles.Gzip(t, plain)}) {
			dir := datafiles.Write(t, petFiles{file: b})
			for _, path := range []string{dir, filepath.Join(dir, file)} {
				if got := mustOpen(t, path, data.Options{}).Manifest.Digest(); got != want {
					t.Errorf("%s in %s: another set", name, path)
				}
			}
		}
	}
}

func TestArchivesAsFolders(t *testing.T) {
	files := datafiles.TwoClasses(t)
	want := mustOpen(t, datafiles.Write(t, files), data.Options{})
	splits := petFiles{"train.zip": asZIP(t, moved(files, "train/", "train/")), "test.tgz": datafiles.Gzip(t, asTar(t, moved(files, "test/", "")))}
	splits["preview.png"] = files["test/cat/a.png"]
	with := func(more petFiles) petFiles {
		maps.Copy(more, files)
		return more
	}
	for name, c := range map[string]struct {
		files petFiles
		note  string
	}{
		"one for each split": {files: splits},
		"in another":         {files: petFiles{"all.zip": asZIP(t, splits), "docs/readme.txt": nil}},
		"packed on a Mac":    {files: petFiles{"a.zip": asZIP(t, with(petFiles{"__MACOSX/train/cat/._a.png": {0}, "train/cat/._a.png": {0}}))}},
		"already unpacked":   {with(petFiles{"more.zip": []byte("broken")}), "more.zip is not used"},
		"a link back":        {petFiles{"a.tar": asTar(t, files, &tar.Header{Typeflag: tar.TypeSymlink, Name: "train/cat/up", Linkname: ".."})}, "leads back"},
	} {
		got := mustOpen(t, datafiles.Write(t, c.files), data.Options{})
		if got.Manifest.Digest() != want.Manifest.Digest() || !strings.Contains(strings.Join(got.Notes, "\n"), c.note) {
			t.Errorf("%s: another set, or notes %q", name, got.Notes)
		}
	}
	if names, err := mustOpen(t, datafiles.Write(t, splits), data.Options{}).Files(data.Train); err != nil || names[0] != "train/cat/B.PNG" {
		t.Errorf("files %q, %v", names, err)
	}
}

func TestTablesInArchives(t *testing.T) {
	rows := func(first, end int) []byte { return petRows("id,breed", "{n},{pet}", first, end) }
	images := pets(t, "{split}/{n}.png", 12, nil)
	kaggle := petFiles{
		"train.zip": asZIP(t, moved(images, "train/", "train/")), "test.zip": asZIP(t, moved(images, "test/", "")),
		"train.csv.zip": asZIP(t, petFiles{"train.csv": rows(0, 8)}), "test.csv": rows(8, 12),
	}
	hub := petFiles{"data/train.parquet": parquetFile(t, "zstd"), "data/test.parquet": parquetFile(t, "test")}
	unpacked := maps.Clone(hub)
	unpacked["download.zip"] = asZIP(t, hub)
	named := petFiles{"images.zip": asZIP(t, images), "all.csv": petRows("file,label,split", "{split}/{n}.png,{pet},{split}", 0, 12)}
	sameAsFolders(t, "{split}/{pet}/{nn}.png", 12, map[string]petCase{
		"Kaggle":               {files: kaggle},
		"Kaggle's download":    {files: petFiles{"pets.zip": asZIP(t, kaggle)}, named: "pets.zip"},
		"a named table":        {files: named, named: "all.csv"},
		"a table in a tar":     {files: petFiles{"pets.tar": asTar(t, pets(t, "{split}/{n}.png", 12, petFiles{"all.csv": named["all.csv"]}))}},
		"Parquet in a ZIP":     {files: petFiles{"pets.zip": asZIP(t, hub)}, named: "pets.zip"},
		"Parquet in a tar":     {files: petFiles{"pets.tgz": datafiles.Gzip(t, asTar(t, hub))}},
		"Parquet and its copy": {files: unpacked, says: []string{"download.zip is not used"}},
	})
}

func TestArchiveErrors(t *testing.T) {
	files := datafiles.TwoClasses(t)
	whole, changed := asZIP(t, files), zipWith(t, zip.Store, files)
	changed[bytes.Index(changed, files["train/dog/a.png"])+len(files["train/dog/a.png"])-1]++
	in := func(b []byte) []byte { return asZIP(t, petFiles{"inner.zip": b}) }
	for want, files := range map[string]petFiles{
		"a.zip: is cut off":                        {"a.zip": whole[:len(whole)/2]},
		"a.png (is damaged (zip: checksum error)":  {"a.zip": changed},
		"may both be meant":                        {"a.zip": whole, "a.tar": asTar(t, files)},
		"lies in 2 archives":                       {"a.zip": in(in(whole))},
		"which is HDF5: unpack the archive":        {"a.zip": asZIP(t, petFiles{"set/train.h5": {0}})},
		"a.zip, unpack it first":                   {"a.zip": asZIP(t, petFiles{"train/1.png": files["test/cat/a.png"], "test/1.png": files["test/cat/a.png"]})},
		"a link leads out of the archive: pack th": {"a.tar": asTar(t, files, &tar.Header{Typeflag: tar.TypeSymlink, Name: "train/cat/c.png", Linkname: "../../../c.png"})},
	} {
		_, err := data.Open("some", datafiles.Write(t, files))
		datafiles.CheckError(t, err, []string{want})
	}
}

func TestNameOfArchive(t *testing.T) {
	dir := datafiles.Write(t, petFiles{"My Pets.TAR.GZ": {0}, "cifar-10-binary.tar.gz": datafiles.Gzip(t, asTar(t, moved(datafiles.TinyCIFAR10(), "", "batches/")))})
	for file, want := range map[string]string{"My Pets.TAR.GZ": "my-pets", "cifar-10-binary.tar.gz": "cifar10"} {
		if got := nameOfSet(t, filepath.Join(dir, file), data.FormatAuto); got != want {
			t.Errorf("%s is called %s, want %s", file, got, want)
		}
	}
}

// TestWhole: a set that is only evaluated needs neither two classes nor training examples.
func TestWhole(t *testing.T) {
	for want, names := range map[string][]string{
		"cat/1.png":      {"cat/1.png"},
		"val/cat/1.png":  {"val/cat/1.png", "test/2.png"},
		"test/dog/2.png": {"val/cat/1.png", "val/dog/1.png", "test/dog/2.png"},
	} {
		files := petFiles{}
		for _, name := range names {
			files[name] = datafiles.Grey(t, 2, 3, 1)
		}
		got, err := mustOpen(t, datafiles.Write(t, files), data.Options{Whole: true}).Files(data.Test)
		if err != nil || !slices.Equal(got, []string{want}) {
			t.Errorf("%q: test files %q, %v", names, got, err)
		}
	}
}
