package page

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/internal/runs"
	"convoy/internal/system/sleep"
	"convoy/internal/web"
	"convoy/internal/web/auth"
)

// OfRun is the web UI of a run or a sweep that this process trains.
type OfRun struct {
	Preparation *web.Preparation // is shown until ShowCluster

	page    *web.Page
	cluster *web.Page // nil before ShowCluster
	stop    func() error
}

// ServeRun serves the web UI of a run that is being prepared. Before its cluster ends, call Stop or Stay.
func (p *Personal) ServeRun(ctx context.Context) *OfRun {
	preparation, page := web.NewPreparation()
	stopped, served := make(chan struct{}), make(chan error, 1)
	go func() {
		served <- p.Beside(context.WithoutCancel(ctx), auth.ForSecrets(p.Secrets, p.Person, page), func(context.Context) error {
			<-stopped
			return nil
		}, page.Finish)
	}()
	return &OfRun{Preparation: preparation, page: page, stop: sync.OnceValue(func() error {
		close(stopped)
		return <-served
	})}
}

// ShowCluster makes the page show the run's cluster, which has its job or its sweep.
func (r *OfRun) ShowCluster(cl *client.Client) {
	r.cluster = web.New(cl)
	r.cluster.OpenOnRun, r.cluster.Local = true, true
	r.page.HandOver(r.cluster, nil)
}

// Stop sends the final state to open browser tabs, and ends the server. If the run has not started, they show
// result, unless that is nil. Stop may be called again.
func (r *OfRun) Stop(result error) error {
	if result != nil {
		r.Preparation.Fail(result)
	}
	return r.stop()
}

// Wanted reports whether a person has typed the command and has the page open. Nothing else may keep a finished
// command from ending.
func (r *OfRun) Wanted(c *cobra.Command) bool {
	return r.page.Watched() && cli.CanAsk(c) && !cli.HasParent() && startedByPrompt()
}

// Stay makes the page show the run's folder, like `job web`. folders is as in web.Page.HandOver.
func (r *OfRun) Stay(dir string, folders map[string]string) {
	next := web.ReadOnly(runs.NewFolders(dir))
	next.OpenOnRun, next.Local = true, true
	next.Dedicate()
	cmp.Or(r.cluster, r.page).HandOver(next, folders)
}

// Wait returns when ctx ends, or when no browser has had the page open for some seconds. Following a link takes less.
func (r *OfRun) Wait(ctx context.Context) {
	const patience = 10 // seconds
	for unwatched := 0; unwatched < patience && sleep.For(ctx, time.Second); unwatched++ {
		if r.page.Watched() {
			unwatched = -1
		}
	}
}
