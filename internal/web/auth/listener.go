// Package auth provides the listeners and the authentication of the web UI and the inference
// server.
//
// A visitor's secret is the first part of the path. A cookie would not do, because browsers send
// it to every port of a host, and to no other coordinator. So nothing here logs a path.
package auth

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"golang.org/x/net/netutil"
	"golang.org/x/sync/errgroup"

	"convoy/api"
	"convoy/internal/system/budget"
	"convoy/internal/system/lobby"
	"convoy/internal/system/logs"
	"convoy/keys"
)

const (
	maxConnections = 1024 // besides those in the lobby
	maxHeaderBytes = 64 << 10

	headerLimit   = 10 * time.Second // also for the TLS handshake
	requestLimit  = time.Minute      // to read one, and between two
	farewellLimit = 10 * time.Second // for the last updates
)

// AnswerLimit is the time from a request's header to the end of its answer. A stream extends it with
// each update.
const AnswerLimit = 5 * time.Minute

// Config says how browsers reach a listener.
type Config struct {
	URL  *url.URL // from ParseURL; nil means Host and the listener's port
	Host string   // "" means the listener's address, or one of this machine if it listens on all

	Site     *keys.Site // for HTTPS; may be nil
	SelfSign bool       // without Site, still use HTTPS, except on loopback
	Dir      string     // may have the self-signed certificate of an earlier start

	// Callers, if not nil, makes the listener ask for a key of that authority, for Callers.Check. Without
	// Site it also shows the ring's own certificate.
	Callers *keys.Ring
	AnyHost bool // a browser gains nothing by DNS rebinding, so the listener has any name
	API     bool // the callers are programs, so refusals are JSON

	Log *zap.Logger // nil means no log
}

// Listener accepts and authenticates the connections of a web server.
type Listener struct {
	Site *keys.Site // nil for plain HTTP

	socket  net.Listener
	callers *keys.Ring
	anyHost bool
	api     bool
	url     *url.URL
	local   bool // url works only on this machine
	log     *zap.Logger
	stale   atomic.Bool // the certificate's files were unreadable at the last handshake

	budget         *budget.Budget
	rateLimitedLog *zap.Logger
}

// New takes over a TCP listener, also if it fails. It writes no file.
func New(socket net.Listener, cfg Config) (_ *Listener, err error) {
	at := socket.Addr().(*net.TCPAddr)
	l := &Listener{Site: cfg.Site, socket: socket, callers: cfg.Callers, anyHost: cfg.AnyHost, api: cfg.API, url: cfg.URL, log: cmp.Or(cfg.Log, zap.NewNop())}
	l.budget, l.rateLimitedLog = budget.Process(), logs.Seldom(l.log, 10*time.Second)
	selfSign := cfg.SelfSign && cfg.Site == nil && !at.IP.IsLoopback()
	if l.url == nil {
		host := cmp.Or(cfg.Host, specific(at.IP).String())
		l.url = &url.URL{Scheme: "http", Host: net.JoinHostPort(host, strconv.Itoa(at.Port)), Path: "/"}
		l.local = at.IP.IsLoopback() || Loopback(host)
		if selfSign || l.Site != nil || l.callers != nil {
			l.url.Scheme = "https"
		}
	}
	if selfSign {
		if l.Site, err = keys.SelfSignedSite(cfg.Dir, l.url.Hostname()); err != nil {
			return nil, errors.Join(err, socket.Close())
		}
	}
	return l, nil
}

// Page returns the web UI's address. A nil Listener has none.
func (l *Listener) Page() *api.WebPage {
	if l == nil {
		return nil
	}
	return &api.WebPage{Url: l.url.String(), Local: l.local, Fingerprint: l.Site.Fingerprint()}
}

// Close stops listening, if Beside has not. d may be nil.
func (l *Listener) Close() {
	if l != nil {
		_ = l.socket.Close()
	}
}

// Beside serves h until run returns. If finish is not nil, Beside then calls it, and waits for the
// open requests unless ctx has ended.
func (l *Listener) Beside(ctx context.Context, h http.Handler, run func(context.Context) error, finish func()) error {
	group, ctx := errgroup.WithContext(ctx)
	s := l.server(ctx, h)
	group.Go(func() error { return l.accept(s) })
	group.Go(func() error {
		defer func() { _ = s.Close() }()
		err := run(ctx)
		if finish != nil {
			finish()
			ctx, cancel := context.WithTimeout(ctx, farewellLimit)
			defer cancel()
			_ = s.Shutdown(ctx) // a slow browser misses the last update
		}
		return err
	})
	return group.Wait()
}

// Serve serves h until ctx ends. Then it stops accepting, and waits for the open requests.
func (l *Listener) Serve(ctx context.Context, h http.Handler) error {
	lasting := context.WithoutCancel(ctx)
	group, ctx := errgroup.WithContext(ctx)
	s := l.server(lasting, h)
	group.Go(func() error { return l.accept(s) })
	group.Go(func() error {
		<-ctx.Done()
		return s.Shutdown(lasting) // the server's timeouts limit it
	})
	return group.Wait()
}

// server returns a server whose requests end with ctx.
func (l *Listener) server(ctx context.Context, h http.Handler) *http.Server {
	return &http.Server{
		Handler: outsideLobby(l.ownSiteOnly(l.withinBudget(h))), MaxHeaderBytes: maxHeaderBytes,
		ReadHeaderTimeout: headerLimit, ReadTimeout: requestLimit, WriteTimeout: AnswerLimit,
		BaseContext: func(net.Listener) context.Context { return ctx },
		ConnContext: func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, connKey{}, c) },
		ConnState: func(c net.Conn, state http.ConnState) {
			if state == http.StateClosed {
				lobby.Leave(c)
			}
		},
		ErrorLog: log.New(serverLog{l.log}, "", 0),
	}
}

type connKey struct{}

// outsideLobby takes a connection out of the lobby during each request. Callers without a secret get
// their answer immediately, so only others stay outside for long.
func outsideLobby(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn := r.Context().Value(connKey{}).(net.Conn)
		if secure, is := conn.(*tls.Conn); is { // its Close may block
			conn = secure.NetConn()
		}
		lobby.Leave(conn)
		defer lobby.Enter(conn)
		next.ServeHTTP(w, r)
	})
}

// accept returns when s is closed.
func (l *Listener) accept(s *http.Server) error {
	socket := lobby.Listener(netutil.LimitListener(l.socket, maxConnections+lobby.Most()))
	if cfg := l.tlsConfig(); cfg != nil { // HTTP/1.1, so that the limit on connections holds for requests too
		socket = tls.NewListener(socket, cfg)
	}
	if err := s.Serve(socket); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve the page: %w", err)
	}
	return nil
}

// tlsConfig returns nil for plain HTTP.
func (l *Listener) tlsConfig() *tls.Config {
	cfg := &tls.Config{GetCertificate: l.certificate}
	if l.callers != nil {
		cfg.ClientAuth = tls.RequestClientCert // a health check has no key, so each request is checked
		if l.Site == nil {
			cfg.GetCertificate = l.callers.Config().GetCertificate
		}
	} else if l.Site == nil {
		return nil
	}
	return cfg
}

func (l *Listener) certificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	pair, err := l.Site.Certificate()
	if told := l.stale.Swap(err != nil); err != nil && !told {
		l.log.Warn("the page keeps its previous certificate", zap.Error(err))
	}
	return pair, nil
}

// ownSiteOnly refuses the requests that other sites can make a browser send: their forms (CSRF),
// and requests to a name of theirs that resolves to this machine (DNS rebinding).
func (l *Listener) ownSiteOnly(next http.Handler) http.Handler {
	forms := http.NewCrossOriginProtection()
	_ = forms.AddTrustedOrigin(l.url.Scheme + "://" + l.url.Host) // a proxy may change Host; the URL is valid
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Referrer-Policy", "strict-origin") // with no-referrer, forms would have no Origin
		w.Header().Set("Cache-Control", "no-store")
		preflight := r.Method == http.MethodOptions && r.Header.Get("Access-Control-Request-Method") != ""
		switch host := hostOf(r); {
		case !l.anyHost && net.ParseIP(host) == nil && !Loopback(host) && !strings.EqualFold(host, l.url.Hostname()):
			l.forbid(w, "The server does not know this host name. Use its IP address, or give it the name with --http-url.")
		case preflight || forms.Check(r) != nil:
			l.forbid(w, "The server refuses cross-origin requests from browsers. Call it from your backend, or through your site's own proxy.")
		default:
			next.ServeHTTP(w, r)
		}
	})
}

func (l *Listener) forbid(w http.ResponseWriter, why string) {
	if l.api {
		refuseCaller(w, http.StatusForbidden, why)
	} else {
		refuse(w, why)
	}
}

func refuse(w http.ResponseWriter, why string) {
	w.Header().Set("Connection", "close")
	http.Error(w, why, http.StatusForbidden)
}

// serverLog takes the lines of net/http. Anybody can cause a failed handshake.
type serverLog struct{ *zap.Logger }

func (l serverLog) Write(line []byte) (int, error) {
	text, level := strings.TrimSpace(string(line)), zap.ErrorLevel
	if strings.HasPrefix(text, "http: TLS handshake error") {
		level = zap.DebugLevel
	}
	l.Log(level, "a connection to the page failed", zap.String("error", text))
	return len(line), nil
}
