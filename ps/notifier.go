package ps

import "sync"

// notifier tells waiting goroutines that something has changed, at most once a tick.
type notifier struct {
	unread bool // only the loop uses it

	mu   sync.Mutex
	next chan struct{} // closed at the next notification
}

func newNotifier() *notifier { return &notifier{next: make(chan struct{})} }

// Changed returns a channel that is closed at the next change of any job, worker or
// member, or of the leadership.
func (n *notifier) Changed() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.next
}

// note says that something has changed. It runs in the loop.
func (n *notifier) note() { n.unread = true }

// pending reports whether a change waits for publish. It runs in the loop.
func (n *notifier) pending() bool { return n.unread }

// publish wakes the waiting goroutines.
func (n *notifier) publish() {
	n.unread = false
	n.mu.Lock()
	defer n.mu.Unlock()
	close(n.next)
	n.next = make(chan struct{})
}
