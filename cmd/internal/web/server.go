// Package web shows jobs in a browser, live or as one file. It reads and changes a cluster only
// through a client, so roles and the audit log apply as they do to commands.
package web

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"time"

	"convoy/api"
)

const maxStreams = 64

// Page serves the page at "/". Its links and redirects are relative, so any prefix may be stripped.
type Page struct {
	http.Handler
	// OpenOnRun makes "/" lead to the cluster's only run or sweep. Set it before the first request.
	OpenOnRun bool

	finish sync.Once
	over   chan struct{}
	source
	streams chan struct{} // an element for each open stream

	drawing sync.Mutex
	drawn   *network
}

// New returns the page of a cluster.
func New(c Cluster) *Page {
	s := &Page{source: source{cluster: c}, over: make(chan struct{}), streams: make(chan struct{}, maxStreams)}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", s.page)
	mux.HandleFunc("GET /events", s.events)
	mux.HandleFunc("GET /network", s.network)
	mux.HandleFunc("GET /log", paged(s.log))
	mux.HandleFunc("GET /ledger", paged(s.ledger))
	mux.HandleFunc("GET /submit", form)
	mux.HandleFunc("POST /submit", s.submit)
	mux.HandleFunc("POST /pause", s.action(c.Pause))
	mux.HandleFunc("POST /resume", s.action(c.Resume))
	mux.HandleFunc("POST /cancel", s.action(c.Cancel))
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Security-Policy", policy+"; frame-ancestors 'none'")
		w.Header().Set("Referrer-Policy", "same-origin")
		w.Header().Set("Cache-Control", "no-store")
		mux.ServeHTTP(w, r)
	})
	return s
}

// Finish makes every stream send a last update and return. It does not wait: call it while the
// cluster still answers, then wait for the streams with http.Server.Shutdown.
func (s *Page) Finish() { s.finish.Do(func() { close(s.over) }) }

func redirect(w http.ResponseWriter, to string) {
	w.Header().Set("Location", to)
	w.WriteHeader(http.StatusSeeOther)
}

func (s *Page) page(w http.ResponseWriter, r *http.Request) {
	v, code := s.view(r.Context(), r.URL.Query())
	respond(w, v, code)
}

func respond(w http.ResponseWriter, v view, code int) {
	content, err := render("page", v)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(code)
	_, _ = w.Write(content) // the browser may have left
}

func (s *Page) action(do func(context.Context, string) (*api.JobStatus, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		job := r.URL.Query().Get("job")
		if _, err := do(r.Context(), job); err != nil {
			respond(w, view{Served: true, Problem: err.Error()}, http.StatusConflict)
			return
		}
		s.expire()
		redirect(w, "./?job="+url.QueryEscape(job))
	}
}

// events sends the page's content whenever it has changed.
func (s *Page) events(w http.ResponseWriter, r *http.Request) {
	select {
	case s.streams <- struct{}{}:
		defer func() { <-s.streams }()
	default:
		http.Error(w, "too many open pages: close one", http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	stream := http.NewResponseController(w)
	for last := ""; ; {
		v, _ := s.view(r.Context(), r.URL.Query())
		content, err := render("main", v)
		if err == nil && string(content) != last {
			last = string(content)
			line, _ := json.Marshal(last) // one line, whatever a note contains
			deadline := stream.SetWriteDeadline(time.Now().Add(time.Minute))
			_, err = fmt.Fprintf(w, "data: %s\n\n", line)
			err = errors.Join(deadline, err, stream.Flush())
		}
		if err != nil {
			return
		}
		select {
		case <-r.Context().Done():
			return
		case <-s.over:
			return
		case <-time.After(refresh):
		}
	}
}
