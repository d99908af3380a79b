package hub

import (
	"bytes"
	"crypto/md5"
	"crypto/sha1"
	"fmt"
	"net/http"
	"os"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"convoy/internal/test/hubtest"
)

func status(code int) func(http.ResponseWriter) {
	return func(w http.ResponseWriter) { w.WriteHeader(code) }
}

// mirror answers without redirects and error codes, and with ETags of its own.
func mirror(s *hubtest.Server, w http.ResponseWriter, r *http.Request, tagOf func([]byte) string) bool {
	content, ok := s.Files[path.Base(r.URL.Path)]
	if !ok {
		http.NotFound(w, r)
		return true
	}
	w.Header().Set("X-Repo-Commit", s.Commit)
	w.Header().Set("ETag", tagOf(content))
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
	return true
}

func opaque([]byte) string { return `W/"../5f-1a"` }

// whole is get, and fails the test if a job would go on without its config.json.
func whole(t *testing.T, h *Hub) error {
	t.Helper()
	m, err := h.Open(t.Context(), name)
	if err != nil {
		return err
	}
	c, err := m.Config(t.Context())
	if err != nil {
		return err
	}
	path, err := m.Weights(t.Context())
	if got, _ := os.ReadFile(path); err == nil && (c.Model != "resnet18" || !bytes.Equal(got, values)) {
		t.Errorf("model %q with %d bytes", c.Model, len(got))
	}
	return err
}

// TestPassingFailures lets each request of a download fail in each way.
func TestPassingFailures(t *testing.T) {
	for kind, c := range map[string]struct {
		fail     func(http.ResponseWriter)
		survived bool // by the same command
	}{
		"429":     {status(429), true},
		"502":     {status(502), true},
		"dropped": {func(http.ResponseWriter) { panic(http.ErrAbortHandler) }, true},
		"403":     {status(403), false},
		"404":     {status(404), false},
		"empty":   {status(200), false},
		"portal":  {func(w http.ResponseWriter) { _, _ = w.Write([]byte("\n<html>Log in")) }, false},
		"cut portal": {func(w http.ResponseWriter) {
			w.Header().Set("Content-Length", "99")
			_, _ = w.Write([]byte("<html>"))
		}, false},
	} {
		for i := range int32(9) { // five requests to Hugging Face, four to a mirror
			t.Run(fmt.Sprint(kind, i), func(t *testing.T) {
				s := start(t)
				var requests atomic.Int32
				s.Meddle = func(w http.ResponseWriter, r *http.Request) bool {
					if requests.Add(1) == 1+i%5 {
						c.fail(w)
						return true
					}
					return i >= 5 && mirror(s, w, r, opaque)
				}
				if err := whole(t, hubOf(t)); err != nil && c.survived || requests.Load() <= i%5 {
					t.Errorf("%v after %d requests", err, requests.Load())
				}
				h := hubOf(t)
				check(t, whole(t, h))
				h.Offline = true
				check(t, whole(t, h))
			})
		}
	}
}

func TestMirrorsTags(t *testing.T) {
	for _, tagOf := range []func([]byte) string{
		opaque,
		func(b []byte) string { return fmt.Sprintf(`"%X"`, md5.Sum(b)) },
		func(b []byte) string { return fmt.Sprintf(`"%x"`, sha1.Sum(b)) },
		func([]byte) string { return strings.Repeat("a", 32) },
	} {
		s, h := start(t), hubOf(t)
		s.Meddle = func(w http.ResponseWriter, r *http.Request) bool { return mirror(s, w, r, tagOf) }
		check(t, os.WriteFile(mustGet(t, h, name), bytes.ToUpper(values), 0o644))
		check(t, whole(t, h))
	}
}

func TestOnlyStatedAbsenceIsMarked(t *testing.T) {
	s, h := start(t), hubOf(t)
	mark := cacheOf(h.Cache, name).absent(s.Commit, configFile)
	delete(s.Files, configFile)
	s.Meddle = func(w http.ResponseWriter, r *http.Request) bool { return mirror(s, w, r, opaque) }
	if mustGet(t, h, name); isFile(mark) {
		t.Error("a plain 404 is marked")
	}
	s.Meddle = nil
	if mustGet(t, h, name); !isFile(mark) {
		t.Error("EntryNotFound is not marked")
	}
	s.Files[configFile] = []byte(hubtest.ResNet18)
	if check(t, whole(t, h)); isFile(mark) {
		t.Error("a wrong mark stays")
	}
}

func TestStorageRefuses(t *testing.T) {
	s, h := start(t), hubOf(t)
	var refusals atomic.Int32
	s.Meddle = func(w http.ResponseWriter, r *http.Request) bool {
		expired := atStorage(s, r) && refusals.Add(1) <= 4
		if expired {
			w.WriteHeader(http.StatusForbidden)
		}
		return expired
	}
	says(t, whole(t, h), "no download from "+s.Storage.Listener.Addr().String())
	check(t, whole(t, h))
}

func TestStaleToken(t *testing.T) {
	s, h := start(t), hubOf(t)
	var notes []string
	h.Token, h.Note = "stale", func(text string) { notes = append(notes, text) }
	s.Meddle = func(w http.ResponseWriter, r *http.Request) bool {
		signed := r.Header.Get("Authorization") != ""
		if signed {
			w.Header().Set("X-Error-Message", "Invalid credentials")
			w.WriteHeader(http.StatusUnauthorized)
		}
		return signed
	}
	_, err := get(t, h, "org/private")
	says(t, err, "Invalid credentials")
	if check(t, whole(t, h)); len(notes) != 2 || !strings.Contains(notes[0], "refuses your token") || !strings.HasPrefix(notes[1], "downloading the weights of") {
		t.Errorf("notes %q", notes)
	}
}

func TestCacheNeedsNoRetry(t *testing.T) {
	s, h := start(t), hubOf(t)
	check(t, whole(t, h))
	s.Requests()
	s.Meddle = func(w http.ResponseWriter, _ *http.Request) bool { w.WriteHeader(429); return true }
	check(t, whole(t, h))
	if asked := s.Requests(); asked != "HEAD config.json" {
		t.Errorf("requests:\n%s", asked)
	}
}
