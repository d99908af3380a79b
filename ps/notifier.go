package ps

import "sync"

// changeNotifier tells waiting goroutines that something has changed, at most once a tick.
type changeNotifier struct {
	changePending bool // only the loop uses it

	mu         sync.Mutex
	nextChange chan struct{} // closed at the next notification
}

func newChangeNotifier() *changeNotifier { return &changeNotifier{nextChange: make(chan struct{})} }

// Changed returns a channel that is closed at the next change of any job, worker or
// member, or of the leadership.
func (n *changeNotifier) Changed() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.nextChange
}

// markChanged says that something has changed. It runs in the loop.
func (n *changeNotifier) markChanged() { n.changePending = true }

// hasPendingChange reports whether a change waits for publish. It runs in the loop.
func (n *changeNotifier) hasPendingChange() bool { return n.changePending }

// wakeWaiters wakes the waiting goroutines.
func (n *changeNotifier) wakeWaiters() {
	n.changePending = false
	n.mu.Lock()
	defer n.mu.Unlock()
	close(n.nextChange)
	n.nextChange = make(chan struct{})
}
