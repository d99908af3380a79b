package data_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"convoy/internal/data/fetch"
	"convoy/internal/system/download"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
)

func sum(b []byte) string {
	s := sha256.Sum256(b)
	return hex.EncodeToString(s[:])
}

func packed(t testing.TB, b []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	w, _ := gzip.NewWriterLevel(&out, gzip.BestSpeed) // the level is valid
	if _, err := w.Write(b); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// archive is a .tar.gz of files, in the order of their names.
func archive(t testing.TB, files map[string]string) []byte {
	t.Helper()
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	var names []string
	for name := range files {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		if err := w.WriteHeader(&tar.Header{Name: name, Typeflag: tar.TypeReg, Mode: 0o600, Size: int64(len(files[name]))}); err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write([]byte(files[name])); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return packed(t, out.Bytes())
}

// noise is content that packing does not make smaller.
func noise(n int) []byte {
	b := make([]byte, 0, n+32)
	for i := 0; len(b) < n; i++ {
		s := sha256.Sum256([]byte{byte(i), byte(i >> 8), byte(i >> 16)})
		b = append(b, s[:]...)
	}
	return b[:n]
}

// site serves files as a publisher does, and misbehaves on demand.
type site struct {
	*httptest.Server
	files  map[string][]byte
	before func(w http.ResponseWriter, r *http.Request, file []byte) (done bool)
	asked  []string // path and range of every request
}

func newSite(t testing.TB, files map[string][]byte) *site {
	t.Helper()
	s := &site{files: files}
	var asking sync.Mutex // a retry can overtake a request that timed out
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asking.Lock()
		s.asked = append(s.asked, strings.TrimSpace(r.URL.Path+" "+r.Header.Get("Range")))
		asking.Unlock()
		file, found := s.files[strings.TrimPrefix(r.URL.Path, "/sets/")]
		if s.before != nil && s.before(w, r, file) {
			return
		}
		if !found {
			http.NotFound(w, r)
			return
		}
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(file))
	}))
	t.Cleanup(s.Close)
	return s
}

func (s *site) address() string { return s.URL + "/sets/" }

// quick are options for tests: no wait between tries.
func quick() fetch.Options { return fetch.Options{Pause: time.Nanosecond, Stall: time.Minute} }

// oneFile is a set of one packed file with the given content.
func oneFile(t testing.TB, s *site, content []byte) fetch.Set {
	t.Helper()
	b := packed(t, content)
	s.files["a.gz"] = b
	return fetch.Set{Name: "one", Hosts: []string{s.address()}, Files: []fetch.File{{Name: "a.gz", Bytes: int64(len(b)), SHA256: sum(content)}}}
}

func TestFetch(t *testing.T) {
	s := newSite(t, map[string][]byte{})
	set := oneFile(t, s, []byte("content"))
	box := archive(t, map[string]string{"box/b.bin": "bbb", "box/c.bin": "cc", "box/readme.txt": "not wanted"})
	s.files["box.tar.gz"] = box
	set.Files = append(set.Files, fetch.File{Name: "box.tar.gz", Bytes: int64(len(box)), SHA256: sum(box), Holds: []string{"b.bin", "c.bin"}})

	dir := filepath.Join(t.TempDir(), "new", "folder")
	if set.Have(dir) {
		t.Error("a folder that does not exist has the set")
	}
	got, err := set.Fetch(t.Context(), dir, quick())
	if err != nil || !set.Have(dir) {
		t.Fatalf("%v, have %v", err, set.Have(dir))
	}
	if want := []string{"a.gz", "b.bin", "c.bin"}; !slices.Equal(got.Downloaded, want) || !slices.Equal(listed(t, dir), want) {
		t.Errorf("downloaded %v, in the folder are %v, want %v", got.Downloaded, listed(t, dir), want)
	}
	if b, err := os.ReadFile(filepath.Join(dir, "b.bin")); err != nil || string(b) != "bbb" {
		t.Errorf("b.bin holds %q, %v", b, err)
	}
	s.asked = nil
	if got, err := set.Fetch(t.Context(), dir, quick()); err != nil || len(got.Downloaded) != 0 || len(s.asked) != 0 {
		t.Errorf("the second time: %+v, %v, requests %v", got, err, s.asked)
	}
}

func listed(t testing.TB, dir string) (names []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// TestFetchBroken: a connection that breaks again and again is taken up where it broke,
// whether or not the server can send a part.
func TestFetchBroken(t *testing.T) {
	skip.Under(t, skip.Emulation, "pins no bits")
	content := noise(6 << 20)
	for name, ranges := range map[string]bool{"ranges": true, "no ranges": false} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, map[string][]byte{})
			set := oneFile(t, s, content)
			left := 7 // more breaks than tries without getting further
			s.before = func(w http.ResponseWriter, r *http.Request, file []byte) bool {
				if !ranges {
					r.Header.Del("Range")
				}
				if left--; left < 0 {
					return false
				}
				at := 0
				if _, err := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-", &at); err == nil {
					w.Header().Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", at, len(file)-1, len(file)))
				}
				w.Header().Set("Content-Length", fmt.Sprint(len(file)-at))
				if at > 0 {
					w.WriteHeader(http.StatusPartialContent)
				}
				end := min(len(file)-1, at+11<<17)
				if !ranges {
					end = min(len(file)-1, (7-left)*11<<17)
				}
				_, _ = w.Write(file[at:end])
				panic(http.ErrAbortHandler)
			}
			o, troubles := quick(), 0
			o.Trouble = func(error) { troubles++ }
			dir := t.TempDir()
			if _, err := set.Fetch(t.Context(), dir, o); err != nil {
				t.Fatalf("%v after %d requests", err, len(s.asked))
			}
			if troubles == 0 || (ranges && !strings.Contains(s.asked[1], "bytes=")) {
				t.Errorf("%d troubles, requests %v", troubles, s.asked)
			}
			if got := listed(t, dir); !slices.Equal(got, []string{"a.gz"}) {
				t.Errorf("the folder holds %v", got)
			}
		})
	}
}

// TestFetchResume: what an interrupted call left is used by the next one, and thrown away
// if it does not fit.
func TestFetchResume(t *testing.T) {
	content := noise(1 << 20)
	s := newSite(t, map[string][]byte{})
	set := oneFile(t, s, content)
	dir := t.TempDir()

	ctx, cancel := context.WithCancel(t.Context())
	o := quick()
	o.Progress = func(string, int64, int64) { cancel() }
	if _, err := set.Fetch(ctx, dir, o); err == nil || set.Have(dir) {
		t.Fatalf("interrupted: %v", err)
	}
	if _, err := set.Fetch(t.Context(), dir, quick()); err != nil {
		t.Fatal(err)
	}
	if len(s.asked) != 2 || !strings.Contains(s.asked[1], "bytes=") {
		t.Errorf("requests %v: want the second for the rest", s.asked)
	}

	for name, start := range map[string][]byte{"of another file": noise(5000)[77:], "longer": noise(3 << 20), "whole": s.files["a.gz"]} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, ".a.gz.part"), start, 0o644); err != nil {
			t.Fatal(err)
		}
		if _, err := set.Fetch(t.Context(), dir, quick()); err != nil || !set.Have(dir) {
			t.Errorf("begun with what is %s: %v", name, err)
		}
	}
}

// countingTransport counts requests at the client. One that times out may never reach the server.
type countingTransport struct{ requests int }

func (c *countingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	c.requests++
	return http.DefaultTransport.RoundTrip(r)
}

func TestFetchErrors(t *testing.T) {
	for name, c := range map[string]struct {
		before func(http.ResponseWriter, *http.Request, []byte) bool
		want   string
		asks   int
	}{
		"not there": {func(w http.ResponseWriter, r *http.Request, _ []byte) bool { http.NotFound(w, r); return true }, "404 Not Found", 1},
		"busy":      {func(w http.ResponseWriter, _ *http.Request, _ []byte) bool { w.WriteHeader(503); return true }, "503", download.MaxTries},
		"login page": {func(w http.ResponseWriter, _ *http.Request, _ []byte) bool {
			_, _ = w.Write([]byte("<html>Welcome to our network"))
			return true
		}, "want you to log in", 1},
		"another file": {func(w http.ResponseWriter, _ *http.Request, b []byte) bool {
			_, _ = w.Write(b[:len(b)-1])
			return true
		}, "not the published file", 1},
		"endless": {func(w http.ResponseWriter, _ *http.Request, _ []byte) bool {
			for range 40 {
				_, _ = w.Write(make([]byte, 1<<16))
			}
			return true
		}, "sends more than", 1},
		"silent": {func(_ http.ResponseWriter, r *http.Request, _ []byte) bool { <-r.Context().Done(); return true }, "no answer for 50ms", download.MaxTries},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, map[string][]byte{})
			set := oneFile(t, s, noise(1000))
			s.before = c.before
			dir, o := t.TempDir(), quick()
			var sent countingTransport
			o.Client = &http.Client{Transport: &sent}
			if name == "silent" {
				o.Stall = 50 * time.Millisecond
			}
			_, err := set.Fetch(t.Context(), dir, o)
			if err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), s.URL) || set.Have(dir) {
				t.Errorf("error %v, want %q and the address", err, c.want)
			}
			if sent.requests != c.asks {
				t.Errorf("%d requests, want %d", sent.requests, c.asks)
			}
			if left := listed(t, dir); len(left) > 0 {
				t.Errorf("the failure leaves %v", left)
			}
		})
	}
}

// TestSecondHost: where one host does not have a file, the next is asked.
func TestSecondHost(t *testing.T) {
	s := newSite(t, map[string][]byte{})
	set := oneFile(t, s, []byte("content"))
	gone := "http://" + testenv.ReserveAddress(t)
	set.Hosts = []string{gone, s.URL + "/elsewhere", s.address()}
	if _, err := set.Fetch(t.Context(), t.TempDir(), quick()); err != nil {
		t.Error(err)
	}
	if _, err := set.Fetch(t.Context(), t.TempDir(), fetch.Options{Mirror: gone}); err == nil || !strings.Contains(err.Error(), "refused") {
		t.Errorf("a mirror that is gone: %v", err)
	}
	for _, mirror := range []string{"/srv/mnist", "example.org", "ftp://example.org/"} {
		if _, err := set.Fetch(t.Context(), t.TempDir(), fetch.Options{Mirror: mirror}); err == nil || !strings.Contains(err.Error(), "want the address of a folder") {
			t.Errorf("mirror %q: %v", mirror, err)
		}
	}
}

// TestForeignFile: a file of that name with other content is the user's.
func TestForeignFile(t *testing.T) {
	s := newSite(t, map[string][]byte{})
	set := oneFile(t, s, []byte("content"))
	dir := t.TempDir()
	path := filepath.Join(dir, "a.gz")
	if err := os.WriteFile(path, []byte("mine"), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := set.Fetch(t.Context(), dir, quick()); err == nil || !strings.Contains(err.Error(), "move it away") {
		t.Errorf("error %v", err)
	}
	if b, err := os.ReadFile(path); err != nil || string(b) != "mine" {
		t.Errorf("the file holds %q, %v", b, err)
	}
}

// TestUnpackStays: no path in an archive leads out of the folder, nor do links.
func TestUnpackStays(t *testing.T) {
	box := archive(t, map[string]string{"../../b.bin": "bbb", "/etc/c.bin": "cc", "../outside": "x"})
	s := newSite(t, map[string][]byte{"box.tar.gz": box})
	set := fetch.Set{Name: "box", Hosts: []string{s.address()}, Files: []fetch.File{{Name: "box.tar.gz", Bytes: int64(len(box)), SHA256: sum(box), Holds: []string{"b.bin", "c.bin"}}}}
	top := t.TempDir()
	if _, err := set.Fetch(t.Context(), filepath.Join(top, "a", "b"), quick()); err != nil {
		t.Fatal(err)
	}
	if got := listed(t, top); !slices.Equal(got, []string{"a"}) {
		t.Errorf("beside the folder appeared %v", got)
	}
}

func TestUnpackReplacesNoOtherFile(t *testing.T) {
	box := archive(t, map[string]string{"b.bin": "bbb", "c.bin": "cc"})
	s := newSite(t, map[string][]byte{"box.tar.gz": box})
	set := fetch.Set{Name: "box", Hosts: []string{s.address()}, Files: []fetch.File{{Name: "box.tar.gz", Bytes: int64(len(box)), SHA256: sum(box), Holds: []string{"b.bin", "c.bin"}}}}
	for _, content := range []string{"mine", "bbb"} {
		path := filepath.Join(t.TempDir(), "b.bin")
		if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
		_, err := set.Fetch(t.Context(), filepath.Dir(path), quick())
		if after, _ := os.ReadFile(path); string(after) != content || (err == nil) != (content == "bbb") {
			t.Errorf("%q became %q: %v", content, after, err)
		}
	}
}

func TestFetchFind(t *testing.T) {
	for name, want := range map[string]string{"mnist": "mnist", "FashionMNIST": "fashion-mnist", "fashion_mnist": "fashion-mnist", "CIFAR-10": "cifar10", "cifar": ""} {
		if got, found := fetch.Find(fetch.Sets(), name); got.Name != want || found != (want != "") {
			t.Errorf("%q is found as %q", name, got.Name)
		}
	}
}
