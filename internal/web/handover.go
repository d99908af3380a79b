package web

import (
	"cmp"
	"net/http"
)

// A successor serves the folder of a run after the run's cluster has ended.
type successor struct {
	*Page
	folders map[string]string // by the IDs that jobs and sweeps had in the cluster
}

// HandOver lets next answer all requests from now on, and continue the open streams. folders has its IDs for those
// of p, so that links stay valid.
func (p *Page) HandOver(next *Page, folders map[string]string) {
	next.undo = p.undo
	p.next.Store(&successor{next, folders})
	p.outdate()
}

// renamed returns a request with the successor's IDs.
func (s *successor) renamed(r *http.Request) *http.Request {
	query := r.URL.Query()
	for _, ids := range [][]string{query["job"], query["sweep"]} {
		for i, id := range ids {
			ids[i] = cmp.Or(s.folders[id], id)
		}
	}
	r = r.Clone(r.Context())
	r.URL.RawQuery = query.Encode()
	return r
}

// Watched reports whether a browser has the page open.
func (p *Page) Watched() bool {
	next := p.next.Load()
	return len(p.streams) > 0 || next != nil && next.Watched()
}
