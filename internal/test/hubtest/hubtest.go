// Package hubtest stands in for Hugging Face, on loopback.
package hubtest

import (
	"bytes"
	"crypto/sha1"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"convoy/internal/test/testenv"
)

// Commit is that of the branch main, until a test changes Server.Commit.
const Commit = "0123456789abcdef0123456789abcdef01234567"

// ResNet18 is a config.json of timm, with other values than Convoy's defaults.
const ResNet18 = `{"architecture": "resnet18", "pretrained_cfg": {"input_size": [3, 32, 32], "interpolation": "bicubic",
"crop_pct": 0.9, "crop_mode": "center", "mean": [0.5, 0.5, 0.5], "std": [0.25, 0.25, 0.25]}}`

// Server has one repository. As the real one does, it redirects to another server for weights.
// Change its fields only between requests.
type Server struct {
	*httptest.Server
	Storage    *httptest.Server
	Repository string
	Commit     string
	Files      map[string][]byte
	// Meddle sees each request to both servers first, and reports whether it has answered it.
	Meddle func(w http.ResponseWriter, r *http.Request) bool

	lock     sync.Mutex
	requests []string
}

// Start starts a server, and points the environment to it and to an empty cache.
func Start(t *testing.T, repository string, files map[string][]byte) *Server {
	s := &Server{Repository: repository, Commit: Commit, Files: files}
	s.Server, s.Storage = s.start(t, s.describe), s.start(t, s.send)
	for _, name := range []string{"HF_HUB_CACHE", "HUGGINGFACE_HUB_CACHE", "HF_HUB_OFFLINE", "TRANSFORMERS_OFFLINE", "HF_TOKEN", "HF_TOKEN_PATH", "HUGGING_FACE_HUB_TOKEN", "HF_HUB_DISABLE_IMPLICIT_TOKEN"} {
		t.Setenv(name, "")
	}
	t.Setenv("HF_ENDPOINT", s.URL)
	t.Setenv("HF_HOME", t.TempDir())
	return s
}

func (s *Server) start(t *testing.T, answer http.HandlerFunc) *httptest.Server {
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.lock.Lock()
		s.requests = append(s.requests, strings.TrimSpace(r.Method+" "+path.Base(r.URL.Path)+" "+r.Header.Get("Range")))
		s.lock.Unlock()
		if s.Meddle == nil || !s.Meddle(w, r) {
			answer(w, r)
		}
	})
	// The port is reserved, so that it refuses connections after a test has closed the server.
	server := &httptest.Server{Listener: testenv.ListenReserved(t), Config: &http.Server{Handler: handler}}
	server.Start()
	t.Cleanup(server.Close)
	return server
}

// Requests returns the requests since the last call, one in a line, such as "GET config.json".
func (s *Server) Requests() string {
	s.lock.Lock()
	defer s.lock.Unlock()
	all := strings.Join(s.requests, "\n")
	s.requests = nil
	return all
}

func (s *Server) describe(w http.ResponseWriter, r *http.Request) {
	repository, rest, _ := strings.Cut(r.URL.EscapedPath()[1:], "/resolve/")
	revision, name, _ := strings.Cut(rest, "/")
	content, ok := s.Files[name]
	refuse := func(status int, code string) {
		w.Header().Set("X-Error-Code", code)
		w.WriteHeader(status)
	}
	switch {
	case repository != s.Repository:
		refuse(http.StatusUnauthorized, "RepoNotFound")
		return
	case revision != "main" && revision != "refs%2Fpr%2F1" && revision != s.Commit:
		refuse(http.StatusNotFound, "RevisionNotFound")
		return
	}
	w.Header().Set("X-Repo-Commit", s.Commit)
	switch ending := path.Ext(name); {
	case !ok:
		refuse(http.StatusNotFound, "EntryNotFound")
	case ending == ".json" || ending == ".md":
		w.Header().Set("ETag", fmt.Sprintf(`W/"%x"`, sha1.Sum(fmt.Appendf(nil, "blob %d\x00%s", len(content), content))))
		s.send(w, r)
	default:
		w.Header().Set("X-Linked-Etag", fmt.Sprintf(`"%x"`, sha256.Sum256(content)))
		w.Header().Set("X-Linked-Size", strconv.Itoa(len(content)))
		http.Redirect(w, r, s.Storage.URL+"/"+name, http.StatusFound)
	}
}

func (s *Server) send(w http.ResponseWriter, r *http.Request) {
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(s.Files[path.Base(r.URL.Path)]))
}
