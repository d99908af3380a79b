//go:build long

package auth

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"convoy/api"
	"convoy/internal/system/lobby"
	"convoy/internal/test/skip"
	"convoy/internal/web"
	"convoy/keys"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

var echo = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
	v := web.VisitorOf(r.Context())
	_, _ = fmt.Fprint(w, r.URL.Path, " ", v.WatchOnly, v.Elsewhere())
})

// expect serves a request "METHOD URL [HEADER VALUE]" in memory, and checks how the answer begins.
func expect(t *testing.T, h http.Handler, request, want string) {
	t.Helper()
	words := strings.Fields(request)
	w, r := httptest.NewRecorder(), httptest.NewRequest(words[0], words[1], nil)
	if len(words) > 2 {
		r.Header.Set(words[2], words[3])
	}
	h.ServeHTTP(w, r)
	if got := fmt.Sprint(w.Code, " ", w.Header().Get("Location"), w.Body); !strings.HasPrefix(got, want) {
		t.Errorf("%s: %q, want %q", request, got, want)
	}
}

func TestHostsOriginsAndSecrets(t *testing.T) {
	d := &Listener{url: must(ParseURL("https://lab.test"))}
	h := d.ownSiteOnly(ForSecrets(Secrets{"full", "watch"}, keys.Identity{}, echo))
	for request, want := range map[string]string{
		"GET http://localhost:1/full/log":                       "200 /log false",
		"GET http://[::1]:1/watch/":                             "200 / true",
		"GET http://LAB.test/watch?job=a":                       "303 watch/?job=a",
		"GET http://other.test/full/":                           "403",
		"GET http://lab.test/":                                  "403",
		"GET http://lab.test/fuller/":                           "403",
		"POST http://lab.test/watch/cancel":                     "403",
		"POST http://lab.test/watch/../full/cancel":             "403",
		"POST http://192.0.2.1/full/ Origin http://192.0.2.1":   "200",
		"POST http://127.0.0.1/full/ Origin https://lab.test":   "200",
		"POST http://127.0.0.1/full/ Origin http://127.0.0.1:8": "403",
		"POST http://lab.test/full/ Sec-Fetch-Site same-site":   "403",
	} {
		expect(t, h, request, want)
	}
}

func TestElsewhereHasOnlyReachablePages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &api.ClusterStatus{Leader: "secure"}
		add := func(id, address string, page *api.WebPage) {
			s.Replicas = append(s.Replicas, &api.ReplicaStatus{Id: id, Address: address + ":1", Reachable: true, Page: page})
		}
		const far = "203.0.113.77"
		add("secure", far, &api.WebPage{Url: "https://s.test/"})
		add("plain", far, &api.WebPage{Url: "http://p.test/"})
		add("self", far, &api.WebPage{Url: "https://self.test/"})
		add("beside", "127.0.0.2", &api.WebPage{Url: "http://127.0.0.1:1/", Local: true})
		add("container", far, &api.WebPage{Url: "http://127.0.0.1:2/"})
		add("far", far, &api.WebPage{Url: "http://127.0.0.1:3/", Local: true})
		add("malformed", far, &api.WebPage{Url: "https://a;b/"})
		add("released", far, nil)
		status := func(context.Context) (*api.ClusterStatus, error) { return s, nil }
		h := ForSecrets(Secrets{"f", "w"}, keys.Identity{}, WithFailover("self", status, echo))
		expect(t, h, "GET http://localhost/w/", "200 / true [http://127.0.0.1:1/w/ http://127.0.0.1:2/w/ http://p.test/w/ https://s.test/w/]")
		expect(t, h, "GET http://localhost/w/ X-Forwarded-For "+far, "200 / true [http://p.test/w/ https://s.test/w/]")
		expect(t, h, "GET https://self.test/f/alive", "200")

		s.Replicas[0] = &api.ReplicaStatus{Id: "secure"}
		time.Sleep(pagesAge)
		expect(t, h, "GET https://self.test/f/alive", "503")
		expect(t, h, "GET https://self.test/f/", "200 / false [https://s.test/f/]")
	})
}

// outside is a listener on loopback that claims to be on all interfaces.
type outside struct{ net.Listener }

func (outside) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4zero, Port: 1} }

// serveOutside also returns a function for the fingerprint that a browser gets.
func serveOutside(t *testing.T, cfg Config) (*Listener, func() string) {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	d := must(New(outside{l}, cfg))
	ended := make(chan error)
	go func() {
		ended <- d.Beside(t.Context(), echo, func(ctx context.Context) error { <-ctx.Done(); return nil }, nil)
	}()
	t.Cleanup(func() { must(0, <-ended) })
	return d, func() string {
		c := must(tls.Dial("tcp", l.Addr().String(), &tls.Config{InsecureSkipVerify: true}))
		defer func() { _ = c.Close() }()
		return fmt.Sprintf("%x", sha256.Sum256(c.ConnectionState().PeerCertificates[0].Raw))
	}
}

func TestCertificates(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, keys.SiteFile)
	start := func(host string) string {
		d, shown := serveOutside(t, Config{Host: host, SelfSign: true, Dir: dir})
		must(0, d.Site.Save(dir))
		if p := d.Page(); p.Url != "https://"+host+":1/" || p.Local || p.Fingerprint != shown() {
			t.Errorf("page %v with the certificate %s", p, shown())
		}
		return shown()
	}
	first := start("a.test")
	if start("a.test") != first {
		t.Error("a restart changed the certificate")
	}
	_, given := serveOutside(t, Config{Site: must(keys.OpenSite(file, file))})
	second := start("b.test")
	if second == first || given() != second {
		t.Error("the certificate does not follow the host, or a given one its file")
	}
	must(0, os.WriteFile(file, []byte("half written"), 0o600))
	if given() != second || start("b.test") == second {
		t.Error("with a damaged file, a given certificate must stay and a self-signed one be made again")
	}
}

func TestIdleConnectionsLockNobodyOut(t *testing.T) {
	skip.Long(t)
	d, _ := serveOutside(t, Config{})
	address := d.socket.(outside).Listener.Addr().String()
	for range maxConnections + lobby.Most() {
		idle := must(net.Dial("tcp", address))
		t.Cleanup(func() { _ = idle.Close() })
	}
	browser := http.Client{Timeout: headerLimit / 2, Transport: &http.Transport{DisableKeepAlives: true}}
	must(0, must(browser.Get("http://"+address)).Body.Close())
}
