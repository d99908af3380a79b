package ps

import "sync"

// changeNotifier wakes the goroutines that watch for changes of jobs, workers,
// members or leadership. The event loop marks changes as they happen, and wakes
// the watchers at most once for each tick.
type changeNotifier struct {
	// changePending is true if a change has been marked since the watchers were
	// last woken. Only the event loop may access it.
	changePending bool

	mu sync.Mutex
	// nextChange is the channel on which watchers wait. wakeWaiters closes and
	// replaces it. mu guards it.
	nextChange chan struct{}
}

func newChangeNotifier() *changeNotifier { return &changeNotifier{nextChange: make(chan struct{})} }

// Changed returns a channel that is closed after the next change of any job,
// worker or cluster member, or of the Raft leader.
func (n *changeNotifier) Changed() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.nextChange
}

// markChanged records that a job, a worker, the membership or the leader has
// changed, so that the next tick wakes the watchers. It runs on the event loop.
func (n *changeNotifier) markChanged() { n.changePending = true }

// hasPendingChange reports whether markChanged has been called since the
// watchers were last woken. It runs on the event loop.
func (n *changeNotifier) hasPendingChange() bool { return n.changePending }

// wakeWaiters wakes all goroutines that wait on a channel from Changed, and
// clears the pending change. It runs on the event loop.
func (n *changeNotifier) wakeWaiters() {
	n.changePending = false
	n.mu.Lock()
	defer n.mu.Unlock()
	close(n.nextChange)
	n.nextChange = make(chan struct{})
}
