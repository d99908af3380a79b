package cli

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"net/http/pprof"
	"sync"
	"time"

	"convoy/cmd/internal/cli/help"
	"convoy/internal/system/failure"
	"convoy/internal/system/lobby"
	"convoy/internal/system/platform"

	"github.com/spf13/pflag"
	"go.uber.org/zap"
)

// Probes holds the addresses of the metrics and pprof endpoints. Both are off by default, and
// neither requires authentication.
type Probes struct{ Metrics, Pprof string }

// Flags adds --metrics-listen and --pprof-listen.
func (p *Probes) Flags(flags *pflag.FlagSet) {
	flags.StringVar(&p.Metrics, "metrics-listen", "", "address to serve Prometheus metrics on, at http://host:port/metrics (default: none)")
	flags.StringVar(&p.Pprof, "pprof-listen", "", "loopback address to serve Go profiles on, at http://host:port/debug/pprof/ (default: none)")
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
	host, _, err := HostPort(flag, address)
	if err == nil && !s.insecure && !loopback(host) {
		return failure.Usagef("%s %s is not on this machine's loopback, and has no authentication: use 127.0.0.1 and an SSH tunnel, or --insecure in a network that you trust", flag, platform.Quote(address))
	}
	return err
}

// Serve listens until stop is called, and tells listening each URL.
func (p Probes) Serve(metrics http.Handler, listening func(url string)) (stop func(), err error) {
	var servers []*http.Server
	var serving sync.WaitGroup
	stop = func() {
		for _, s := range servers {
			_ = s.Close() // the process ends
		}
		serving.Wait()
	}
	for _, probe := range []struct {
		name, address, path string
		handler             http.Handler
	}{{"metrics", p.Metrics, "/metrics", metrics}, {"pprof", p.Pprof, "/debug/pprof/", profiles()}} {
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
		s := &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second, WriteTimeout: 30 * time.Second, MaxHeaderBytes: 1 << 16}
		servers = append(servers, s)
		serving.Go(func() { _ = s.Serve(lobby.Listener(l)) }) // a failed probe must not stop training
		listening("http://" + l.Addr().String() + probe.path)
	}
	return stop, nil
}

// LogURL returns a function for Serve that writes to a log.
func LogURL(log *zap.Logger) func(string) {
	return func(url string) { log.Info("listening", zap.String("url", url)) }
}

// profiles leaves out pprof's cmdline, because URLs among the arguments may have secrets.
func profiles() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	return mux
}
