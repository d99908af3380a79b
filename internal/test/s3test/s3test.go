// Package s3test stands in for S3, on loopback and in memory. It adds to gofakes3 a check of
// signatures, Google's transcoding, and restarts.
package s3test

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"convoy/internal/test/testenv"
)

// The server has one bucket, and accepts one key.
const (
	Bucket    = "sets"
	AccessKey = "TESTACCESSKEY"
	SecretKey = "test-secret-key"
)

// Server is an S3 server. Its methods are safe for concurrent use.
type Server struct {
	t       testing.TB
	address string
	backend *s3mem.Backend
	fake    http.Handler
	meddle  atomic.Pointer[func(http.ResponseWriter, *http.Request) bool]
	plain   sync.Map // by path, the content of the objects that are transcoded

	lock    sync.Mutex
	running *httptest.Server
}

// Start starts a server, and points the environment to it and away from the user's settings and from
// instance metadata. To have credentials rejected, set AWS_ACCESS_KEY_ID afterwards.
func Start(t testing.TB) *Server {
	s := &Server{t: t, address: testenv.ReserveAddress(t), backend: s3mem.New()}
	s.fake = gofakes3.New(s.backend).Server()
	s.check(s.backend.CreateBucket(Bucket))
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	absent := filepath.Join(t.TempDir(), "absent")
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL": "http://" + s.address, "AWS_ACCESS_KEY_ID": AccessKey, "AWS_SECRET_ACCESS_KEY": SecretKey,
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": absent, "AWS_SHARED_CREDENTIALS_FILE": absent,
	} {
		t.Setenv(name, value)
	}
	s.Restart()
	t.Cleanup(s.Stop)
	return s
}

func (s *Server) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Error(err)
	}
}

// Stop cuts all connections, and refuses new ones.
func (s *Server) Stop() {
	s.lock.Lock()
	defer s.lock.Unlock()
	if s.running != nil {
		s.running.CloseClientConnections()
		s.running.Close()
		s.running = nil
	}
}

// Restart stops the server if it runs, and starts it with the same address and objects.
func (s *Server) Restart() {
	s.Stop()
	s.lock.Lock()
	defer s.lock.Unlock()
	listener, err := net.Listen("tcp", s.address)
	if s.check(err); err == nil {
		s.running = &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(s.serve)}}
		s.running.Start()
	}
}

// Meddle lets f see each request first. It reports whether it has answered. nil ends this.
func (s *Server) Meddle(f func(w http.ResponseWriter, r *http.Request) bool) { s.meddle.Store(&f) }

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	if f := s.meddle.Load(); f != nil && *f != nil && (*f)(w, r) {
		return
	}
	if code := refusalOf(r); code != "" {
		Refuse(w, r, http.StatusForbidden, code)
	} else if !s.transcode(w, r) {
		s.fake.ServeHTTP(w, r)
	}
}

// Refuse answers with an error. Like Amazon's, it quotes the request's credentials.
func Refuse(w http.ResponseWriter, r *http.Request, status int, code string) {
	w.WriteHeader(status)
	_, _ = fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, r.Header.Get("Authorization")) // the client may be gone
}

// Put creates or replaces an object of Bucket.
func (s *Server) Put(key string, content []byte) {
	s.t.Helper()
	s.put(key, content, map[string]string{})
}

func (s *Server) put(key string, content []byte, headers map[string]string) {
	s.t.Helper()
	s.plain.Delete("/" + Bucket + "/" + key)
	_, err := s.backend.PutObject(Bucket, key, headers, bytes.NewReader(content), int64(len(content)), nil)
	s.check(err)
}

// PutFolder copies the files of dir to Bucket, and returns the address of the copy.
func (s *Server) PutFolder(prefix, dir string) string {
	s.t.Helper()
	files := os.DirFS(dir)
	s.check(fs.WalkDir(files, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := fs.ReadFile(files, name)
		s.Put(path.Join(prefix, name), content)
		return err
	}))
	return "s3://" + path.Join(Bucket, prefix)
}

// Delete removes an object of Bucket.
func (s *Server) Delete(key string) {
	s.t.Helper()
	_, err := s.backend.DeleteObject(Bucket, key)
	s.check(err)
}

// Objects returns the contents of Bucket, by key.
func (s *Server) Objects() map[string][]byte {
	s.t.Helper()
	list, err := s.backend.ListBucket(Bucket, nil, gofakes3.ListBucketPage{})
	if s.check(err); err != nil {
		return nil
	}
	all := map[string][]byte{}
	for _, listed := range list.Contents {
		o, err := s.backend.GetObject(Bucket, listed.Key, nil)
		if err == nil {
			all[listed.Key], err = io.ReadAll(o.Contents)
		}
		s.check(err)
	}
	return all
}
