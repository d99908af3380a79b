package clustertest

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"

	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/metrics"
	"convoy/internal/coordinator"
)

// Process is a replica or a worker.
type Process struct {
	Ended   chan struct{} // closed once it has ended, with Err
	Err     error
	Metrics *metrics.Process

	kill      context.CancelCauseFunc
	transport bus.Transport // a worker's own, to close; nil otherwise
	server    *coordinator.Server
}

func run(f func(context.Context) error) *Process {
	ctx, kill := context.WithCancelCause(context.Background())
	p := &Process{kill: kill, Ended: make(chan struct{})}
	go func() {
		defer close(p.Ended)
		p.Err = f(ctx)
	}()
	return p
}

func (p *Process) stop(cause error) {
	p.kill(cause)
	<-p.Ended
	if p.transport != nil {
		p.Err = errors.Join(p.Err, p.transport.Close())
	}
}

// Scrape returns the process's page of metrics.
func (p *Process) Scrape() string {
	page := httptest.NewRecorder()
	p.Metrics.HTTPHandler().ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	return page.Body.String()
}

// HasEnded reports whether the process has ended. Then Err says why.
func (p *Process) HasEnded() bool {
	select {
	case <-p.Ended:
		return true
	default:
		return false
	}
}
