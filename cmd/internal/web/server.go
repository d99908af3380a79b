// Package web shows jobs in a browser, live or as one file. It reads and changes a cluster only
// through a client, so roles and the audit log apply as they do to commands.
package web

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"

	"convoy/api"
)

// Loopback reports whether a host, with or without a port, can only mean this machine.
func Loopback(address string) bool {
	host := (&url.URL{Host: address}).Hostname()
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// Serve serves the page until ctx ends. root is its path, and ends in a slash.
func Serve(ctx context.Context, l net.Listener, root string, c Cluster) error {
	s := &http.Server{
		Handler: handler(root, c), ReadHeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute, MaxHeaderBytes: 64 << 10,
		BaseContext: func(net.Listener) context.Context { return ctx },
	}
	defer context.AfterFunc(ctx, func() { _ = s.Close() })()
	if err := s.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve the page: %w", err)
	}
	return nil
}

const maxStreams = 64

type server struct {
	source
	root    string
	streams chan struct{} // an element for each open stream

	drawing sync.Mutex
	drawn   *network
}

func handler(root string, c Cluster) http.Handler {
	s := &server{source: source{cluster: c}, root: root, streams: make(chan struct{}, maxStreams)}
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+root+"{$}", s.page)
	mux.HandleFunc("GET "+root+"events", s.events)
	mux.HandleFunc("GET "+root+"network", s.network)
	mux.HandleFunc("GET "+root+"log", paged(s.log))
	mux.HandleFunc("GET "+root+"ledger", paged(s.ledger))
	mux.HandleFunc("GET "+root+"submit", form)
	mux.HandleFunc("POST "+root+"submit", s.submit)
	mux.HandleFunc("POST "+root+"pause", s.action(c.Pause))
	mux.HandleFunc("POST "+root+"resume", s.action(c.Resume))
	mux.HandleFunc("POST "+root+"cancel", s.action(c.Cancel))
	sameOrigin := http.NewCrossOriginProtection().Handler(mux)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !Loopback(r.Host) { // a foreign site can make its own name resolve to this machine
			http.Error(w, "unknown host: open the page at localhost or 127.0.0.1", http.StatusForbidden)
			return
		}
		w.Header().Set("Content-Security-Policy", policy+"; frame-ancestors 'none'")
		w.Header().Set("Referrer-Policy", "same-origin")
		w.Header().Set("Cache-Control", "no-store")
		sameOrigin.ServeHTTP(w, r)
	})
}

func (s *server) page(w http.ResponseWriter, r *http.Request) {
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

func (s *server) action(do func(context.Context, string) (*api.JobStatus, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		job := r.URL.Query().Get("job")
		if _, err := do(r.Context(), job); err != nil {
			respond(w, view{Served: true, Problem: err.Error()}, http.StatusConflict)
			return
		}
		s.expire()
		http.Redirect(w, r, s.root+"?job="+url.QueryEscape(job), http.StatusSeeOther)
	}
}

// events sends the page's content whenever it has changed.
func (s *server) events(w http.ResponseWriter, r *http.Request) {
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
		case <-time.After(refresh):
		}
	}
}
