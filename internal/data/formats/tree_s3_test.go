package formats_test

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"convoy/data"
	"convoy/internal/data/dataset"
	"convoy/internal/system/objects"
	"convoy/internal/test/datafiles"
	"convoy/internal/test/s3test"
	"convoy/internal/test/skip"
	"convoy/job"
)

func TestS3GivesTheFoldersDigest(t *testing.T) {
	dirs, images := everyFormat(t), datafiles.TwoClasses(t)
	parquet, err := os.ReadFile("testdata/parquet/snappy.parquet")
	if err != nil {
		t.Fatal(err)
	}
	files := petFiles{
		"Some.zip": asZIP(t, images), "some.tar.gz": datafiles.Gzip(t, asTar(t, images)), "train.parquet": parquet,
	}
	for name, b := range files {
		dirs[name] = datafiles.Write(t, petFiles{name: b})
	}
	s, o := s3test.Start(t), data.Options{FitHeight: 4, FitWidth: 4}
	for name, dir := range dirs {
		places := map[string]string{dir: s.PutFolder(name+"/"+filepath.Base(dir), dir) + "/"}
		if files[name] != nil {
			places[filepath.Join(dir, name)] = places[dir] + name
		}
		for path, address := range places {
			got, want := mustOpen(t, address, o), mustOpen(t, path, o)
			if got.Manifest.Digest() != want.Manifest.Digest() {
				t.Errorf("%s is another set", address)
			}
			if got, want := nameOfSet(t, address, ""), nameOfSet(t, path, ""); got != want {
				t.Errorf("%s is called %s, want %s", address, got, want)
			}
		}
	}
}

func TestTablesInAndBesideS3(t *testing.T) {
	files, table := petFiles{}, "file,label\n"
	for i := range 20 {
		files[fmt.Sprintf("images/%d.png", i)] = datafiles.Grey(t, 2, 2, byte(i))
		table += fmt.Sprintf("%d.png,%s\n", i, []string{"cat", "dog"}[i%2])
	}
	files["labels.csv"] = []byte(table)
	dir := datafiles.Write(t, files)
	top, want := s3test.Start(t).PutFolder("pets", dir), mustOpen(t, dir, data.Options{}).Manifest.Digest()
	for _, c := range [][2]string{
		{top + "/labels.csv", ""},
		{top, top + "/labels.csv"},
		{top + "/images", top + "/labels.csv"},
		{top + "/images", filepath.Join(dir, "labels.csv")},
		{filepath.Join(dir, "images"), top + "/labels.csv"},
	} {
		if mustOpen(t, c[0], data.Options{Table: job.Table{Path: c[1]}}).Manifest.Digest() != want {
			t.Errorf("%s with the labels %q is another set", c[0], c[1])
		}
	}
}

func manyImages(t *testing.T, n int) string {
	files := petFiles{}
	for i := range n {
		files[fmt.Sprintf("%s/%04d.png", []string{"größe 猫", "a+b%20"}[i%2], i)] = datafiles.Grey(t, 2, 2, byte(i))
	}
	return datafiles.Write(t, files)
}

func isImageRequest(r *http.Request) bool { return strings.HasSuffix(r.URL.Path, ".png") }

// TestManyObjectsInParallel answers only when 16 requests wait, and restarts the server later. The first
// image is read alone, because it says which channels the others have.
func TestManyObjectsInParallel(t *testing.T) {
	skip.Long(t)
	s, dir := s3test.Start(t), manyImages(t, 1100)
	var requests atomic.Int32
	var restart sync.WaitGroup
	crowded := make(chan struct{})
	s.Meddle(func(_ http.ResponseWriter, r *http.Request) bool {
		if isImageRequest(r) {
			switch requests.Add(1) {
			case 1:
				return false
			case 1 + 16:
				close(crowded)
			case 500:
				restart.Go(s.Restart)
			}
			select {
			case <-crowded:
			case <-r.Context().Done():
			}
		}
		return false
	})
	got := mustOpen(t, s.PutFolder("many", dir), data.Options{})
	restart.Wait()
	if got.Manifest.Digest() != mustOpen(t, dir, data.Options{}).Manifest.Digest() {
		t.Error("another set")
	}
	if n := requests.Load(); n > 1100+200 {
		t.Errorf("%d requests for 1,100 images: want one each, and those that the restart cut", n)
	}
}

// TestS3ErrorsAreNotBrokenFiles: leaving out such an image would silently give another set.
func TestS3ErrorsAreNotBrokenFiles(t *testing.T) {
	dir := manyImages(t, 20)
	const key = "x/a+b%20/0007.png"
	for kind, meddle := range map[error]func(*s3test.Server, http.ResponseWriter, *http.Request){
		objects.ErrChanged: func(s *s3test.Server, _ http.ResponseWriter, _ *http.Request) {
			s.Put(key, datafiles.Grey(t, 2, 2, 99))
		},
		objects.ErrNoObject: func(s *s3test.Server, _ http.ResponseWriter, _ *http.Request) { s.Delete(key) },
		objects.ErrCredentials: func(_ *s3test.Server, w http.ResponseWriter, r *http.Request) {
			s3test.Refuse(w, r, http.StatusForbidden, "AccessDenied")
		},
	} {
		s := s3test.Start(t)
		s.Meddle(func(w http.ResponseWriter, r *http.Request) bool {
			hit := strings.HasSuffix(r.URL.Path, key)
			if hit {
				meddle(s, w, r)
			}
			return hit && kind == objects.ErrCredentials
		})
		_, err := data.OpenWith(t.Context(), "some", s.PutFolder("x", dir), data.Options{SkipBroken: true})
		if !errors.Is(err, kind) || !strings.Contains(err.Error(), "s3://sets/"+key) {
			t.Errorf("got %v, want %v", err, kind)
		}
	}
}

func TestS3MessagesShowAddresses(t *testing.T) {
	s := s3test.Start(t)
	s.PutFolder("x", manyImages(t, 20))
	s.Put("x/a+b%20/bad.png", bytes.Repeat([]byte("?"), 100))
	for address, want := range map[string]string{
		"s3://sets/x":      "files in s3://sets/x cannot be read",
		"s3://sets/y":      "there is no object at or below s3://sets/y",
		"s3://other/x":     `has no bucket "other"`,
		"s3://sets/y/../x": "s3://sets/y/../x has // or a folder called . or ..",
	} {
		_, err := data.OpenWith(t.Context(), "some", address, data.Options{})
		datafiles.CheckError(t, err, []string{want})
	}
}

func TestLargeArraysAreDownloadedOnce(t *testing.T) {
	const n, side = 700, 100
	dir := datafiles.Write(t, petFiles{
		"x.npy": datafiles.NPY("|u1", false, datafiles.Noise(n*side*side), n, side, side), "y.npy": datafiles.NPY("|u1", false, bytes.Repeat([]byte{0, 1}, n/2), n),
	})
	s, want := s3test.Start(t), mustOpen(t, dir, data.Options{})
	replace(t, &dataset.SmallBytes, 2<<20)
	got, err := data.Stream(t.Context(), "some", s.PutFolder("x", dir), data.Options{Scratch: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	s.Stop() // each block was downloaded once, and is in the scratch file
	datafiles.SameExamples(t, want.Train, got.Train, side*side)
	if err := errors.Join(got.Err(), got.Close()); err != nil {
		t.Error(err)
	}
}
