package auth

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"convoy/api"
	"convoy/internal/web"
)

const (
	// Visitors share the cluster's status for these times, because it asks all members.
	aliveAge, pagesAge = time.Second, 5 * time.Second

	statusLimit = 3 * time.Second
)

// alivePath is where a page asks whether a coordinator would serve it.
const alivePath = "/alive"

// allowProbe lets the page of another coordinator read the answer, which at most says why its own link is refused.
func allowProbe(w http.ResponseWriter) { w.Header().Set("Access-Control-Allow-Origin", "*") }

// WithFailover tells the visitors of coordinator id which other coordinators serve the web UI, and
// answers the probes of pages that have lost their coordinator. It admits everyone, like the API of a
// cluster without keys, unless ForPasses wraps it.
func WithFailover(id string, status func(context.Context) (*api.ClusterStatus, error), page http.Handler) http.Handler {
	n := &neighbours{id: id, status: status}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == alivePath {
			allowProbe(w)
			if _, led := n.get(r.Context(), aliveAge); !led {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
			return
		}
		v := web.VisitorOf(r.Context())
		prefix, _ := r.Context().Value(prefixKey{}).(string)
		v.FindElsewhere = func() (bases []string) {
			pages, _ := n.get(r.Context(), pagesAge)
			for _, u := range pages {
				if suits(u, r) {
					bases = append(bases, u.String()+prefix)
				}
			}
			slices.Sort(bases)
			return bases
		}
		page.ServeHTTP(w, r.WithContext(web.WithVisitor(r.Context(), v)))
	})
}

// suits reports whether the browser of r can reach a page, and keeps its pass encrypted.
func suits(page *url.URL, r *http.Request) bool {
	if Loopback(page.Hostname()) {
		return Loopback(hostOf(r)) && r.Header.Get("X-Forwarded-For") == ""
	}
	return r.TLS == nil || page.Scheme == "https"
}

// neighbours knows the pages of the other coordinators.
type neighbours struct {
	id     string
	status func(context.Context) (*api.ClusterStatus, error)

	mu    sync.Mutex
	asked time.Time
	pages map[string]*url.URL // by coordinator; replaced as a whole
	led   bool                // whether a leader answered
}

func (n *neighbours) get(ctx context.Context, age time.Duration) (pages map[string]*url.URL, led bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if time.Since(n.asked) >= age {
		n.ask(context.WithoutCancel(ctx)) // other visitors wait for the same answer
		n.asked = time.Now()
	}
	return n.pages, n.led
}

func (n *neighbours) ask(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, statusLimit)
	defer cancel()
	n.led = false
	s, err := n.status(ctx)
	if err != nil {
		return
	}
	pages := map[string]*url.URL{}
	for _, r := range s.GetReplicas() {
		u := n.pages[r.GetId()] // a coordinator that is down may return
		if r.GetReachable() {
			u = Reachable(ctx, r)
			n.led = n.led || r.GetId() == s.GetLeader()
		}
		if u != nil && r.GetId() != n.id {
			pages[r.GetId()] = u
		}
	}
	n.pages = pages
}
