package worker

import (
	"fmt"
	"sync"
	"sync/atomic"
)

// gradientSubscription manages the bus subscription to a job's gradients. The
// event loop sets wantUnsubscribed, and a background task calls reconcile.
// Subscribing and unsubscribing may wait for the event loop, so the event loop
// must not do either itself.
type gradientSubscription struct {
	subscribe        func() (unsubscribe func(), err error)
	wantUnsubscribed atomic.Bool

	mu sync.Mutex
	// unsubscribe cancels the subscription to the job's gradients. It is nil
	// while the worker is not subscribed. mu guards it.
	unsubscribe func()
}

// reconcile subscribes or unsubscribes, so that the subscription matches wantUnsubscribed.
func (s *gradientSubscription) reconcile() (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch unwanted := s.wantUnsubscribed.Load(); {
	case unwanted && s.unsubscribe != nil:
		s.unsubscribe()
		s.unsubscribe = nil
	case !unwanted && s.unsubscribe == nil:
		s.unsubscribe, err = s.subscribe()
		if err != nil {
			return fmt.Errorf("subscribe to the gradients: %w", err)
		}
	}
	return nil
}

// close ends the subscription to the job's gradients.
func (s *gradientSubscription) close() {
	s.wantUnsubscribed.Store(true)
	_ = s.reconcile() // the error is always nil, because unsubscribing cannot fail
}
