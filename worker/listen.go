package worker

import (
	"fmt"
	"sync"
	"sync/atomic"
)

// subscription is that to a job's gradients. The loop says whether it is wanted. Subscribing and
// unsubscribing may wait for the loop, so they run beside it.
type subscription struct {
	subscribe func() (unsubscribe func(), err error)
	unwanted  atomic.Bool

	mu          sync.Mutex
	unsubscribe func() // nil without a subscription
}

// settle subscribes or unsubscribes as is wanted now.
func (s *subscription) settle() (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch unwanted := s.unwanted.Load(); {
	case unwanted && s.unsubscribe != nil:
		s.unsubscribe()
		s.unsubscribe = nil
	case !unwanted && s.unsubscribe == nil:
		if s.unsubscribe, err = s.subscribe(); err != nil {
			return fmt.Errorf("subscribe to the gradients: %w", err)
		}
	}
	return nil
}

// end unsubscribes.
func (s *subscription) end() {
	s.unwanted.Store(true)
	_ = s.settle() // only subscribing fails
}
