package cli

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"net/http/pprof"
	"net/netip"
	"sync"
	"time"

	"convoy/cmd/internal/cli/help"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/internal/system/lobby"
	"convoy/internal/system/platform"

	"github.com/spf13/pflag"
	"go.uber.org/zap"
)

// Probes holds the addresses of the metrics and pprof endpoints. Both are off by default. Anyone
// may read the metrics. Without --insecure, only this account and root may read the profiles.
type Probes struct{ Metrics, Pprof string }

// Flags adds --metrics-listen and --pprof-listen.
func (p *Probes) Flags(flags *pflag.FlagSet) {
	flags.StringVar(&p.Metrics, "metrics-listen", "", "address to serve Prometheus metrics on, at http://host:port/metrics (default: none)")
	flags.StringVar(&p.Pprof, "pprof-listen", "", "loopback address on which to serve Go profiles to your account, at http://host:port/debug/pprof/ (default: none)")
	help.Monitoring.Add(flags, "metrics-listen", "pprof-listen")
}

// Check refuses malformed addresses, and profiles beyond loopback without --insecure.
func (p Probes) Check(s Security) error {
	return cmp.Or(CheckAddress("--metrics-listen", p.Metrics), s.CheckLocal("--pprof-listen", p.Pprof))
}

// CheckLocal refuses an address beyond loopback without --insecure, for a port that no key protects.
func (s Security) CheckLocal(flag, address string) error {
	if address == "" {
		return nil
	}
	name, _, err := HostPort(flag, address)
	if err == nil && !s.insecure && !loopback(name) {
		return failure.Usagef("%s %s is not on this machine's loopback, and no key protects it: use 127.0.0.1 and an SSH tunnel, or --insecure in a network that you trust", flag, platform.Quote(address))
	}
	return err
}

// Serve listens until stop is called, and tells listening each URL.
func (p Probes) Serve(s Security, metrics http.Handler, listening func(url string)) (stop func(), err error) {
	profiler := profiles()
	if !s.insecure {
		profiler = ownAccountOnly(profiler)
	}
	var servers []*http.Server
	var serving sync.WaitGroup
	stop = func() {
		for _, server := range servers {
			_ = server.Close() // the process ends
		}
		serving.Wait()
	}
	for _, probe := range []struct {
		name, address, path string
		handler             http.Handler
	}{{"metrics", p.Metrics, "/metrics", metrics}, {"pprof", p.Pprof, "/debug/pprof/", profiler}} {
		if probe.address == "" {
			continue
		}
		l, err := net.Listen("tcp", probe.address)
		if err != nil {
			stop()
			return nil, fmt.Errorf("%s: %w; give a free host:port of this machine", probe.name, err)
		}
		mux := http.NewServeMux()
		mux.Handle("GET "+probe.path, probe.handler)
		server := &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second, WriteTimeout: 30 * time.Second, MaxHeaderBytes: 1 << 16}
		servers = append(servers, server)
		serving.Go(func() { _ = server.Serve(lobby.Listener(l)) }) // a failed probe must not stop training
		listening("http://" + l.Addr().String() + probe.path)
	}
	return stop, nil
}

// LogURL returns a function for Serve that writes to a log.
func LogURL(log *zap.Logger) func(string) {
	return func(url string) { log.Info("listening", zap.String("url", url)) }
}

// ownAccountOnly serves the callers on this machine that run as this account or as root.
func ownAccountOnly(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if caller, err := netip.ParseAddrPort(r.RemoteAddr); err != nil || !host.IsOwnSocket(caller) {
			http.Error(w, "Profiles are only for the account that runs this process, and for root.", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// profiles leaves out pprof's cmdline, because URLs among the arguments may have secrets.
func profiles() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	return mux
}
