package ps

import (
	"context"
	"errors"
	"sync"
	"time"

	"convoy/internal/system/coalesce"
	"convoy/ps/wire"
)

// eventLoop is the replica's event loop. It runs functions one after the other in one
// goroutine. That goroutine owns the role, the fleet and the jobs' machines, so that none
// of them needs a lock. Slow work runs in a background task, which posts its result.
type eventLoop struct {
	inbox chan func()
	done  chan struct{} // closed when run has returned

	ctx         context.Context // passed to tasks; ends when the replica stops
	cancelTasks context.CancelCauseFunc
	tasks       sync.WaitGroup
}

// maxQueuedLoopFuncs limits how many functions wait. Senders wait while the inbox is full. The bus
// then drops messages, and the protocol repairs that.
const maxQueuedLoopFuncs = 4096

// errReplicaStopping answers calls that arrive while a replica stops.
var errReplicaStopping = errors.New("the replica is stopping; ask another one")

func newEventLoop() *eventLoop {
	l := &eventLoop{inbox: make(chan func(), maxQueuedLoopFuncs), done: make(chan struct{})}
	l.ctx, l.cancelTasks = context.WithCancelCause(context.Background())
	return l
}

// run calls tick every wire.TickInterval until ctx ends, and end after the last function. After a
// tick that reports an idle replica, the next one follows after wire.IdleTickInterval, or as soon
// as news reports a change.
func (l *eventLoop) run(ctx context.Context, tick func() (idle bool), hasChanges func() bool, onExit func()) {
	defer close(l.done)
	defer onExit()
	ticker := time.NewTicker(wire.TickInterval)
	defer ticker.Stop()
	for idle := false; ; {
		select {
		case <-ctx.Done():
			return
		case f := <-l.inbox:
			f()
			if !idle || !hasChanges() {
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
		idle = tick()
		if idle {
			ticker.Reset(coalesce.Until(time.Now(), wire.IdleTickInterval))
		} else if wasIdle {
			ticker.Reset(wire.TickInterval)
		}
	}
}

// post hands f to the loop. It waits while the inbox is full, and drops f once the loop
// has ended.
func (l *eventLoop) post(f func()) {
	select {
	case l.inbox <- f:
	case <-l.done:
	}
}

// call runs f in the loop and waits for it.
func (l *eventLoop) call(ctx context.Context, f func()) error {
	ran := make(chan struct{})
	l.post(func() { f(); close(ran) })
	select {
	case <-ran:
		return nil
	case <-l.done:
		return errReplicaStopping
	case <-ctx.Done():
		return ctx.Err()
	}
}

// goTask runs f in the background. ctx ends when the replica stops.
func (l *eventLoop) goTask(f func(ctx context.Context)) { l.tasks.Go(func() { f(l.ctx) }) }
