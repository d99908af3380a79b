package web

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"html/template"
	"net/http"
	"time"

	"convoy/client"
)

const (
	maxStreams = 256

	tick       = 2 * time.Second        // between updates
	slowTick   = 3 * tick               // for a window behind another one
	retry      = 100 * time.Millisecond // after an update that lacked data
	writeLimit = time.Minute
)

// update is a message of a stream. assets/live.js reads it.
type update struct {
	Title string           `json:"title"`
	Parts []*template.HTML `json:"parts"` // null for one that has not changed
	Lost  bool             `json:"lost"`  // this server reaches no leader
	Over  bool             `json:"over"`
	// Elsewhere is as in Visitor. It differs between the streams that share an update.
	Elsewhere []string `json:"elsewhere"`

	pending bool
}

// events sends an update at every tick, so that a browser can tell a hung server from a quiet one.
func (p *Page) events(w http.ResponseWriter, r *http.Request) {
	select {
	case p.streams <- struct{}{}:
		defer func() { <-p.streams }()
	default:
		http.Error(w, "too many open pages: close one", http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // for nginx
	every := tick
	if r.URL.Query().Has("behind") {
		every = slowTick
	}
	var sent update
	for r.Context().Err() == nil {
		last, corrected := p.finished(), *p.corrected.Load()
		u, err := p.update(r)
		if next := p.next.Load(); next != nil { // the cluster may have ended during the update
			next.events(w, next.renamed(r))
			return
		}
		u.Elsewhere = VisitorOf(r.Context()).Elsewhere()
		if err != nil || send(w, u.since(sent)) != nil || last && !u.pending {
			return
		}
		sent = u
		// All streams wake together, so they share one answer of the cluster.
		pause, over := time.Until(time.Now().Truncate(every).Add(every)), p.over
		if u.pending {
			pause, over = retry, nil
		}
		select {
		case <-r.Context().Done():
		case <-over:
		case <-corrected:
		case <-time.After(pause):
		}
	}
}

// update renders a view once for all streams of one visitor, such as a class with one link.
func (p *Page) update(r *http.Request) (update, error) {
	visitor := VisitorOf(r.Context())
	key := fmt.Sprintf("%q %q %t %t %s", visitor.Name, visitor.Role, visitor.WatchOnly, p.finished(), r.URL.RawQuery)
	query := r.URL.Query()
	path := query.Get("view")
	query.Del("view")
	query.Del("behind")
	return p.updates.get(r.Context(), key, p.changes.Load(), func(ctx context.Context, _ update) (update, time.Duration, error) {
		ctx, cancel := context.WithTimeout(ctx, tick/2)
		defer cancel()
		v := p.newVisit(ctx, path, query)
		v.streamed = true
		u, err := v.render(v.collect())
		u.Lost, u.Over, u.pending = isLost(v.Problem), v.Over(), v.Pending
		return u, retry, err
	})
}

// isLost reports whether an error says that the cluster has no leader within reach.
func isLost(err error) bool { return errors.As(err, new(*client.UnreachableError)) }

// since leaves out the parts that an earlier update had too.
func (u update) since(old update) update {
	parts := make([]*template.HTML, len(u.Parts))
	for i, part := range u.Parts {
		if i >= len(old.Parts) || *old.Parts[i] != *part {
			parts[i] = part
		}
	}
	u.Parts = parts
	return u
}

func send(w http.ResponseWriter, u update) error {
	stream, encoder := http.NewResponseController(w), json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	write := func(text string) error {
		_, err := fmt.Fprint(w, text)
		return err
	}
	return errors.Join(stream.SetWriteDeadline(time.Now().Add(writeLimit)), write("data: "), encoder.Encode(u), write("\n"), stream.Flush())
}
