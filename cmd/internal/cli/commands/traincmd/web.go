package traincmd

import (
	"cmp"
	"context"
	"fmt"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/page"
	"convoy/internal/system/platform"
	"convoy/train"
)

// runPage is the web UI of `train --web`. It shows the preparation, then the cluster, and at last the run's folder.
type runPage struct {
	listener *page.Personal
	served   *page.OfRun // nil until there is something to show
	stays    bool        // it outlasts the cluster
}

// openPage starts the server and prints its links, unless it has done so. So a command that fails at once prints none.
func (m *monitoring) openPage() *page.OfRun {
	if m.page.served == nil {
		m.meter.Close()
		m.page.listener.Announce(m.c)
		m.page.served = m.page.listener.ServeRun(m.c.Context())
	}
	return m.page.served
}

// showOnPage shows the progress of the preparation, and turns to the cluster when that has the job or the sweep.
func (m *monitoring) showOnPage(event train.Event) {
	switch e := event.(type) {
	case train.Progress:
		m.openPage().Preparation.Report(e.What, e.Unit, e.Done, e.Total)
	case train.Started, train.SweepStarted:
		m.openPage().ShowCluster(m.client)
	}
}

// aroundWithPage is monitoring.around. It ends the page before the cluster, unless a person is looking at it.
func (m *monitoring) aroundWithPage(ctx context.Context, cl *client.Client, train func(context.Context) error) error {
	m.showing.Lock()
	served := m.openPage()
	m.showing.Unlock()
	err := m.around(ctx, cl, train)
	if err == nil && served.Wanted(m.c) {
		served.Stay(m.dir, m.folders)
		m.page.stays = true
		return nil
	}
	if m.dir != "" {
		cli.Note(m.c, fmt.Sprintf("the page has ended with the training: open it again with `%s`", platform.Coordinator("job", "web", platform.Operand(m.dir))))
	}
	return cmp.Or(err, served.Stop(err))
}

// closePage takes the result of the command. It keeps the page open if a person is looking at it.
func (m *monitoring) closePage(ctx context.Context, result error) {
	if m.page.stays && result == nil {
		cli.Note(m.c, "the page stays open until you close it in the browser, or press Ctrl-C")
		m.page.served.Wait(ctx)
	}
	if m.page.served != nil {
		_ = m.page.served.Stop(result) // the command has its result
	}
	m.page.listener.Close()
}
