package distributed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"convoy/cmd/internal/cli/launcher"
	"convoy/internal/system/failure"
)

// follow does what the owner asks, until it says how the run has ended. Without an outcome the owner
// is lost, and the workers and the replica go on.
func (p *process) follow(ctx context.Context, l *link, owner launcher.Task) (*launcher.Outcome, error) {
	if owner.Node != p.Task.Node {
		p.route = hostOf(l.LocalAddr())
	}
	if !p.Task.OneOutput {
		p.Say(fmt.Sprintf("%v works for %v, which prints the progress", p.Task, owner))
	}
	notices, stop := listen(l)
	defer stop()
	g, signalled := &p.guest, ctx.Done()
	for said := (report{}); ; {
		now := report{Task: p.Task, Replica: g.replica.name, Unfit: g.unfit, Leaving: signalled == nil}
		if now != said {
			said, _ = now, l.send(now) // the notices end too
		}
		select {
		case n, open := <-notices:
			switch {
			case !open:
				return nil, nil
			case n.End != nil:
				g.stop()
				return n.End, nil
			case n.Dismissed:
				return nil, failure.Interruptedf("interrupted: the run goes on without this task")
			}
			if n.Address != "" { // the owner trains, so the folder has the run's record
				if err := p.checkRun(ctx); err != nil {
					return nil, err
				}
			}
			if err := g.obey(n, l, owner); err != nil {
				return nil, err
			}
		case <-g.replica.ended():
			g.stopReplica()
		case <-g.workers.ended():
			return nil, cmp.Or(g.workers.err, errors.New("its workers have ended before the run: see its log in the run's folder tasks"))
		case <-signalled:
			signalled = nil
		}
	}
}

// listen returns the notices of a link. stop closes the link.
func listen(l *link) (_ <-chan notice, stop func()) {
	notices := make(chan notice)
	var reading sync.WaitGroup
	reading.Go(func() {
		defer close(notices)
		for {
			var n notice
			if l.in.Decode(&n) != nil {
				return
			}
			notices <- n
		}
	})
	return notices, func() {
		l.close()
		for range notices { // the reader may be sending one
		}
		reading.Wait()
	}
}
