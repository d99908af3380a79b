package web

import (
	"crypto/rand"
	"errors"
	"html/template"
	"io"
	"mime"
	"net/http"
	"os"
	"strconv"
	"sync"
	"time"

	"convoy/internal/system/failure"
	"convoy/internal/system/host"
)

const (
	maxFiles  = 8           // that wait for their turn, are written, wait for their browser, or are sent
	claimTime = time.Minute // in which a browser must begin its download
)

// A fileServer gives visitors the files of jobs, in two requests. A POST writes the file to a temporary one, and
// answers with its remarks and a link, or with a refusal. Other sites cannot make a browser send a POST, so they
// cannot start that work. A GET of the link then streams the file, once. assets/files.js sends both.
type fileServer struct {
	page    *Page
	slots   chan struct{} // an element for each of maxFiles that is in use
	writing sync.Mutex    // so that one thread serves all visitors
	ready   sync.Map      // *readyFile by its Token
}

// A readyFile is a temporary file that waits for its download. It holds a slot.
type readyFile struct {
	Token, Name string
	Size        int64
	remarks

	file *os.File
}

// serveFiles adds the routes that give visitors a job's model, its exports and its report.
func (p *Page) serveFiles() {
	s := &fileServer{page: p, slots: make(chan struct{}, maxFiles)}
	p.mux.HandleFunc("POST /files", s.prepare)
	p.mux.HandleFunc("GET /files/{token}", s.send)
}

var errTooManyFiles = errors.New("other downloads are running: try again in a moment")

// prepare answers with a part of the view, or with an error as plain text.
func (s *fileServer) prepare(w http.ResponseWriter, r *http.Request) {
	f, err := s.write(s.page.newVisit(r.Context(), "", r.URL.Query()))
	var part template.HTML
	if err == nil {
		s.ready.Store(f.Token, f)
		time.AfterFunc(claimTime, func() {
			if s.ready.CompareAndDelete(f.Token, f) {
				s.discard(f.file)
			}
		})
		part, err = fragment("ready file", f)
	}
	switch w := (patientWriter{w}); {
	case errors.Is(err, errResting):
		http.Error(w, "exports and reports may take only a small share of this machine's time: try again in a minute, or use the command", http.StatusTooManyRequests)
	case errors.Is(err, errTooManyFiles):
		http.Error(w, err.Error(), http.StatusTooManyRequests)
	case errors.Is(err, failure.ErrUsage) || errors.As(err, new(host.Shortage)):
		http.Error(w, err.Error(), http.StatusConflict)
	case err != nil:
		http.Error(w, err.Error(), httpStatus(err))
	default:
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		_, _ = io.WriteString(w, string(part)) // the browser may have left
	}
}

// write writes the file that a visit asks for.
func (s *fileServer) write(v *visit) (*readyFile, error) {
	asked, err := v.fileRequest()
	if err != nil {
		return nil, err
	}
	select {
	case s.slots <- struct{}{}:
	default:
		return nil, errTooManyFiles
	}
	f, complete := &readyFile{Token: rand.Text(), Name: asked.name()}, false
	defer func() {
		if !complete {
			s.discard(f.file)
		}
	}()
	s.writing.Lock()
	defer s.writing.Unlock()
	if f.file, err = os.CreateTemp("", "convoy-page-*"); err != nil {
		return nil, err
	}
	if f.remarks, err = asked.write(f.file); err != nil {
		return nil, err
	}
	_ = os.Remove(f.file.Name()) // in case the process is killed; Windows cannot remove an open file, so discard tries again
	f.Size, err = f.file.Seek(0, io.SeekEnd)
	complete = err == nil
	return f, err
}

// discard removes a file, which may be nil, and frees its slot.
func (s *fileServer) discard(f *os.File) {
	if f != nil {
		_, _ = f.Close(), os.Remove(f.Name()) // it is only a temporary copy
	}
	<-s.slots
}

// send needs no check of the visitor, because only the one who has asked for a file knows its token.
func (s *fileServer) send(w http.ResponseWriter, r *http.Request) {
	found, _ := s.ready.LoadAndDelete(r.PathValue("token"))
	f, ok := found.(*readyFile)
	if !ok {
		http.Error(w, "The link of a file works once, within a minute. Ask for the file again on the job's page.", http.StatusNotFound)
		return
	}
	defer s.discard(f.file)
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": f.Name}))
	w.Header().Set("Content-Length", strconv.FormatInt(f.Size, 10))
	_, _ = io.Copy(patientWriter{w}, io.NewSectionReader(f.file, 0, f.Size)) // the browser notices a file that is too short
}

// A patientWriter gives each write its own deadline. So a large file arrives over a slow link, and a browser that
// stops reading loses its slot.
type patientWriter struct{ http.ResponseWriter }

func (w patientWriter) Write(p []byte) (int, error) {
	_ = http.NewResponseController(w.ResponseWriter).SetWriteDeadline(time.Now().Add(writeLimit)) // otherwise the server's own limit holds
	return w.ResponseWriter.Write(p)
}
