package web

import (
	"net/http"
	"net/url"
	"strings"
)

// serveProbe serves the web worker by which a page asks the other coordinators whether they would serve it. A
// document's Content-Security-Policy cannot change, but a worker has its own. So a page starts a new worker when the
// coordinators change, and can reach no host but theirs.
func serveProbe(w http.ResponseWriter, r *http.Request) {
	allowed := "default-src 'none'; connect-src 'self'"
	for _, base := range VisitorOf(r.Context()).Elsewhere() {
		if u, err := url.Parse(base); err == nil {
			allowed += " " + u.Scheme + "://" + hostSource(u)
		}
	}
	w.Header().Set("Content-Security-Policy", allowed)
	w.Header().Set("Content-Type", "text/javascript; charset=utf-8")
	http.ServeFileFS(w, r, files, "assets/worker/probe.js")
}

// hostSource returns a URL's host and port for a policy, whose grammar has no IPv6 addresses.
func hostSource(u *url.URL) string {
	if _, port, isIPv6 := strings.Cut(u.Host, "]"); isIPv6 {
		return "*" + port
	}
	return u.Host
}
