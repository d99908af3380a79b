package page

import (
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
	page *web.Page
	// Stop sends the final state to open browser tabs, and ends the server. It may be called again.
	Stop func() error
}

// ServeRun serves the web UI of a run's cluster. Before the cluster ends, call Stop or Stay.
func (p *Personal) ServeRun(ctx context.Context, cl *client.Client) *OfRun {
	page := web.New(cl)
	page.OpenOnRun, page.Local = true, true
	stopped, served := make(chan struct{}), make(chan error, 1)
	go func() {
		served <- p.Beside(context.WithoutCancel(ctx), auth.ForSecrets(p.Secrets, p.Person, page), func(context.Context) error {
			<-stopped
			return nil
		}, page.Finish)
	}()
	return &OfRun{page, sync.OnceValue(func() error {
		close(stopped)
		return <-served
	})}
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
	r.page.HandOver(next, folders)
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
