package ps

import (
	"context"
	"errors"
	"sync"
	"time"

	"convoy/internal/system/coalesce"
	"convoy/ps/wire"
)

// loop is the replica's event loop. It runs functions one after the other in one
// goroutine. That goroutine owns the role, the fleet and the jobs' machines, so that none
// of them needs a lock. Slow work runs in a background task, which posts its result.
type loop struct {
	inbox chan func()
	ended chan struct{} // closed when run has returned

	ctx   context.Context // passed to tasks; ends when the replica stops
	stop  context.CancelCauseFunc
	tasks sync.WaitGroup
}

// inboxLen limits how many functions wait. Senders wait while the inbox is full. The bus
// then drops messages, and the protocol repairs that.
const inboxLen = 4096

// errStopping answers calls that arrive while a replica stops.
var errStopping = errors.New("the replica is stopping; ask another one")

func newLoop() *loop {
	l := &loop{inbox: make(chan func(), inboxLen), ended: make(chan struct{})}
	l.ctx, l.stop = context.WithCancelCause(context.Background())
	return l
}

// run calls tick every wire.TickInterval until ctx ends, and end after the last function. After a
// tick that reports an idle replica, the next one follows after wire.IdleTickInterval, or as soon
// as news reports a change.
func (l *loop) run(ctx context.Context, tick func() (idle bool), news func() bool, end func()) {
	defer close(l.ended)
	defer end()
	ticker := time.NewTicker(wire.TickInterval)
	defer ticker.Stop()
	for idle := false; ; {
		select {
		case <-ctx.Done():
			return
		case f := <-l.inbox:
			if f(); !idle || !news() {
				continue
			}
		case <-ticker.C:
		}
		// Messages that came while the loop was busy are as new as the tick. A
		// machine that got the tick first would take their senders for silent.
		for range len(l.inbox) {
			(<-l.inbox)()
		}
		wasIdle := idle
		if idle = tick(); idle {
			ticker.Reset(coalesce.Until(time.Now(), wire.IdleTickInterval))
		} else if wasIdle {
			ticker.Reset(wire.TickInterval)
		}
	}
}

// post hands f to the loop. It waits while the inbox is full, and drops f once the loop
// has ended.
func (l *loop) post(f func()) {
	select {
	case l.inbox <- f:
	case <-l.ended:
	}
}

// call runs f in the loop and waits for it.
func (l *loop) call(ctx context.Context, f func()) error {
	ran := make(chan struct{})
	l.post(func() { f(); close(ran) })
	select {
	case <-ran:
		return nil
	case <-l.ended:
		return errStopping
	case <-ctx.Done():
		return ctx.Err()
	}
}

// task runs f in the background. ctx ends when the replica stops.
func (l *loop) task(f func(ctx context.Context)) { l.tasks.Go(func() { f(l.ctx) }) }
