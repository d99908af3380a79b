package train

import (
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/disk"
	"convoy/internal/test/datafiles"
	"convoy/internal/test/s3test"
	"convoy/internal/test/skip"
	"convoy/job"
)

// A run leaves an imported set in S3. It ends if the set cannot be read there, and continues at
// the set's new place.
func TestSetInS3(t *testing.T) {
	for name, o := range map[string]data.Options{"pixels": {}, "photos": {KeepAspect: true, Height: 55, Width: 55}} {
		t.Run(name, func(t *testing.T) {
			skip.Case(t, !o.KeepAspect)
			testSetInS3(t, o)
		})
	}
}

func testSetInS3(t *testing.T, o data.Options) {
	server, set, dir := s3test.Start(t), filepath.Join(t.TempDir(), "set"), t.TempDir()
	imported, err := data.ImportFiles(t.Context(), "noise", datafiles.Write(t, datafiles.NoisyPhotos(100)), set, o)
	if err != nil {
		t.Fatal(err)
	}
	from := func(place string) job.File {
		f, err := job.Parse(fmt.Appendf(nil, "model: {layers: [{type: gap}, {type: linear, out: 2}]}\ndata: {dir: %q}\nepochs: 2\nbatch: 8\n", place), "job.yaml")
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	want, err := Run(t.Context(), from(set), Options{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}

	// The files go once the run has recorded their place, so before a worker reads them.
	server.Meddle(func(w http.ResponseWriter, r *http.Request) bool {
		known, _ := placesOf(dir)
		refuses := len(known) > 0 && strings.Contains(r.URL.Path, "/old/")
		if refuses {
			s3test.Refuse(w, r, http.StatusNotFound, "NoSuchKey")
		}
		return refuses
	})
	old := server.PutFolder("old", set)
	for _, run := range []func() (*Result, error){
		func() (*Result, error) { return Run(t.Context(), from(old), Options{Dir: dir}) },
		func() (*Result, error) { return Resume(t.Context(), dir, Options{}) },
	} {
		if _, err := run(); err == nil || !strings.Contains(err.Error(), old) || !strings.Contains(err.Error(), "is missing") || !strings.Contains(err.Error(), "--resume") {
			t.Fatalf("without its set the run ends with: %v", err)
		}
	}
	if _, err := Resume(t.Context(), dir, Options{}, "data.dir=s3://sets/nothing"); !errors.Is(err, ErrBadInput) {
		t.Errorf("a wrong place: %v", err)
	}
	got, err := Resume(t.Context(), dir, Options{Workers: 2}, "data.name="+server.PutFolder("new", set))
	if err != nil || got.Digest != want.Digest {
		t.Fatalf("at the new place: %+v, %v; want digest %s", got, err, want.Digest)
	}
	store := filepath.Join(dir, rundir.Data)
	if n := disk.Size(filepath.Join(store, "shards")); n > 0 {
		t.Errorf("the run has %d bytes of shards", n)
	}
	if _, err := scoring.ShardsIn(t.Context(), store)(imported.Manifest.Shards[0].Digest()); err != nil {
		t.Errorf("readers of the run do not find its set: %v", err)
	}
}
