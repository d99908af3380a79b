package data

import (
	"bytes"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"convoy/internal/data/store"
	"convoy/internal/system/objects"
	"convoy/internal/test/datafiles"
	"convoy/internal/test/s3test"
)

// importable has a set that is stored in shards, and one in packs.
func importable(t *testing.T) map[string]string {
	return map[string]string{
		store.Shards: datafiles.Write(t, datafiles.TwoClasses(t)), store.Packs: datafiles.Write(t, datafiles.NoisyPhotos(60)),
	}
}

func importTo(t *testing.T, from, to string) Manifest {
	t.Helper()
	done, err := ImportFiles(t.Context(), "some", from, to, Options{})
	if err != nil {
		t.Fatal(err)
	}
	return done.Manifest
}

func objectsBelow(s *s3test.Server, prefix string) map[string][]byte {
	found := map[string][]byte{}
	for key, content := range s.Objects() {
		if name, is := strings.CutPrefix(key, prefix+"/"); is {
			found[name] = content
		}
	}
	return found
}

func TestImportToS3(t *testing.T) {
	for kind, from := range importable(t) {
		t.Run(kind, func(t *testing.T) {
			s, dir := s3test.Start(t), t.TempDir()
			m := importTo(t, s.PutFolder("raw", from), "s3://sets/set/")
			importTo(t, from, dir)
			s.PutFolder("copy", dir)
			if !maps.EqualFunc(objectsBelow(s, "set"), objectsBelow(s, "copy"), bytes.Equal) {
				t.Error("the objects differ from the files of an imported folder")
			}
			_, err := ImportFiles(t.Context(), "some", from, "s3://sets/set", Options{})
			datafiles.CheckError(t, err, []string{"s3://sets/set is not empty"})

			want, err := Open("some", dir)
			if err != nil {
				t.Fatal(err)
			}
			wantFiles, _ := want.Files(Train)
			for _, memory := range []int64{1, 1 << 20} {
				got, err := open(t.Context(), "some", "s3://sets/set", Options{}, memory)
				if err != nil {
					t.Fatal(err)
				}
				for range 2 { // whole shards, then single examples
					datafiles.SameExamples(t, want.Train, got.Train, m.ImageBytes())
					datafiles.SameExamples(t, want.Test, got.Test, m.ImageBytes())
				}
				files, err := got.Files(Train)
				if err = errors.Join(err, got.Err(), got.Close()); err != nil || len(files) == 0 || !slices.Equal(files, wantFiles) {
					t.Errorf("files %q, %v", files, err)
				}
			}
		})
	}
}

func TestInterruptedImportToS3(t *testing.T) {
	s, files := s3test.Start(t), datafiles.NoisyPhotos(200)
	s.Meddle(func(w http.ResponseWriter, r *http.Request) bool {
		last := r.Method == http.MethodPut && strings.Contains(r.URL.Path, store.Manifests)
		if last {
			s3test.Refuse(w, r, http.StatusForbidden, "AccessDenied")
		}
		return last
	})
	_, err := ImportFiles(t.Context(), "some", datafiles.Write(t, files), "s3://sets/set", Options{})
	datafiles.CheckError(t, err, []string{"may not write"})
	_, err = Open("some", "s3://sets/set")
	datafiles.CheckError(t, err, []string{"without its manifest"})

	var packs atomic.Int32
	s.Meddle(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/packs/") {
			packs.Add(1)
		}
		return false
	})
	grown := datafiles.Write(t, datafiles.NoisyPhotos(201))
	importTo(t, grown, "s3://sets/set")
	again := packs.Swap(0)
	importTo(t, grown, "s3://sets/fresh")
	if again == 0 || 2*again > packs.Load() {
		t.Errorf("%d of %d packs were written again", again, packs.Load())
	}
	if !maps.EqualFunc(objectsBelow(s, "set"), objectsBelow(s, "fresh"), bytes.Equal) {
		t.Error("the repeated import differs from a fresh one")
	}

	s.Put("mine/shards/notes.txt", []byte("keep"))
	_, err = ImportFiles(t.Context(), "some", grown, "s3://sets/mine", Options{})
	datafiles.CheckError(t, err, []string{"is not empty"})
}

func TestDamagedSetInS3(t *testing.T) {
	for kind, from := range importable(t) {
		t.Run(kind, func(t *testing.T) {
			s := s3test.Start(t)
			m := importTo(t, from, "s3://sets/set")
			var downloads atomic.Int32
			s.Meddle(func(_ http.ResponseWriter, r *http.Request) bool {
				if strings.Contains(r.URL.Path, "/"+kind+"/") {
					downloads.Add(1)
				}
				return false
			})
			large, err := open(t.Context(), "some", "s3://sets/set", Options{}, 1)
			if err != nil || downloads.Load() > 0 {
				t.Fatalf("opening a large set has downloaded %d objects: %v", downloads.Load(), err)
			}
			for name, content := range objectsBelow(s, "set/"+kind) {
				s.Put("set/"+kind+"/"+name, bytes.Repeat([]byte{7}, len(content)))
			}
			if _, err := large.Shard(m.Shards[0]); err == nil || kind == store.Shards && !errors.Is(err, objects.ErrChanged) {
				t.Errorf("a changed shard gives %v", err)
			}
			if err := large.Close(); err != nil {
				t.Error(err)
			}
			_, err = Open("some", "s3://sets/set")
			datafiles.CheckError(t, err, []string{"`coordinator data verify s3://sets/set`"})
			damaged := 0
			if _, err := Verify(t.Context(), "s3://sets/set", nil, func(int, Shard, error) { damaged++ }); err != nil || damaged != len(m.Shards) {
				t.Errorf("%d of %d shards are damaged, %v", damaged, len(m.Shards), err)
			}
			t.Setenv("AWS_ACCESS_KEY_ID", "wrong")
			if _, err := Verify(t.Context(), "s3://sets/set", nil, nil); !errors.Is(err, objects.ErrCredentials) {
				t.Errorf("with wrong credentials: %v", err)
			}
		})
	}
}
