package ps

import (
	"context"
	"errors"
	"sync"
	"time"

	"convoy/internal/system/sleep"
	"convoy/ps/wire"
)

// eventLoop runs a replica's event handlers one at a time on a single
// goroutine. That goroutine owns the Raft role, the worker registry and the
// jobs' state machines, so none of them needs a lock. Slow work runs in a
// background task, which posts its result back to the event loop.
type eventLoop struct {
	inbox chan func()
	// done is closed when the event loop has stopped, that is, when
	// eventLoop.run has returned.
	done chan struct{}

	// tasksCtx is the context of the replica's background tasks. It is cancelled
	// when the replica stops.
	tasksCtx    context.Context
	cancelTasks context.CancelCauseFunc
	tasks       sync.WaitGroup
}

// maxQueuedLoopFuncs is the capacity of the event loop's inbox, in functions.
// Senders block while the inbox is full. The message bus then drops messages,
// and the training protocol recovers from that loss.
const maxQueuedLoopFuncs = 4096

// errReplicaStopping is the error for calls that arrive while the replica shuts
// down.
var errReplicaStopping = errors.New("the replica is stopping; ask another one")

func newEventLoop() *eventLoop {
	l := &eventLoop{inbox: make(chan func(), maxQueuedLoopFuncs), done: make(chan struct{})}
	l.tasksCtx, l.cancelTasks = context.WithCancelCause(context.Background())
	return l
}

// run executes the posted functions until ctx ends, and then calls onExit. It
// also calls tick every wire.TickInterval. If tick reports that the replica is
// idle, the next tick comes only after wire.IdleTickInterval, or as soon as
// hasChanges returns true after a posted function.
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
		// Handle the queued messages before the tick. Otherwise, after a busy
		// period, a state machine would see the current time first, and would
		// time out peers whose messages are waiting in the inbox.
		for range len(l.inbox) {
			(<-l.inbox)()
		}
		wasIdle := idle
		idle = tick()
		if idle {
			ticker.Reset(sleep.UntilTick(time.Now(), wire.IdleTickInterval))
		} else if wasIdle {
			ticker.Reset(wire.TickInterval)
		}
	}
}

// post queues f to run on the event loop's goroutine. It blocks while the inbox
// is full, and drops f if the event loop has stopped.
func (l *eventLoop) post(f func()) {
	select {
	case l.inbox <- f:
	case <-l.done:
	}
}

// postAndWait runs f on the event loop's goroutine and waits until f has returned. It
// returns an error if the event loop stops or ctx ends first.
func (l *eventLoop) postAndWait(ctx context.Context, f func()) error {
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

// goTask runs f in a new goroutine, with a context that is cancelled when the
// replica stops. Replica.Run waits for all such goroutines before it returns.
func (l *eventLoop) goTask(f func(ctx context.Context)) { l.tasks.Go(func() { f(l.tasksCtx) }) }
