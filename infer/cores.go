package infer

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
)

// cores shares a Model's threads among its calls. Whatever computes holds a core for each of its
// goroutines. Calls that wait get one in the order of their arrival.
type cores struct {
	free      chan struct{}
	computing atomic.Int64 // goroutines that run the network, or wait to
}

func newCores(n int) *cores {
	c := &cores{free: make(chan struct{}, n)}
	c.give(n)
	return c
}

func (c *cores) all() int { return cap(c.free) }

func (c *cores) give(n int) {
	for range n {
		c.free <- struct{}{}
	}
}

func (c *cores) takeOne(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	select {
	case <-c.free:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// takeShare waits for one core, and adds free ones up to an equal share among the running calls. It
// takes all cores, a half, a quarter and so on, because each number needs buffers of its own.
func (c *cores) takeShare(ctx context.Context) (int, error) {
	if err := c.takeOne(ctx); err != nil {
		return 0, err
	}
	taken, share := 1, c.all()/int(max(1, c.computing.Load()))
	for taken < share && c.takeFree() {
		taken++
	}
	n := c.all()
	for n > taken {
		n /= 2
	}
	c.give(taken - n)
	return n, nil
}

func (c *cores) takeFree() bool {
	select {
	case <-c.free:
		return true
	default:
		return false
	}
}

// spares keeps buffers that are not in use. Unlike sync.Pool it never has more than were in use at the
// same time, and the collector does not take them.
type spares[T any] struct {
	lock sync.Mutex
	list []T
}

// take returns the most recently used spare that fits, or a new one. If fits is nil, all do.
func (s *spares[T]) take(fits func(T) bool, create func() T) T {
	s.lock.Lock()
	for i, v := range slices.Backward(s.list) {
		if fits == nil || fits(v) {
			s.list = slices.Delete(s.list, i, i+1)
			s.lock.Unlock()
			return v
		}
	}
	s.lock.Unlock()
	return create()
}

// keep adds v, unless there are most spares already.
func (s *spares[T]) keep(v T, most int) {
	s.lock.Lock()
	defer s.lock.Unlock()
	if len(s.list) < most {
		s.list = append(s.list, v)
	}
}
