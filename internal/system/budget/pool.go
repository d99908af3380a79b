package budget

import (
	"context"
	"errors"
	"slices"
	"time"
)

// ErrFull is the cause of a refusal for lack of memory. Repeating the request later may succeed.
var ErrFull = errors.New("other requests fill the server's memory: try again later")

const (
	// maxWait is how long Reserve waits before it refuses. It is shorter than the timeouts of clients, so
	// that they learn the cause.
	maxWait = 30 * time.Second
	// stallCheckInterval is how often a waiting request looks for peers that have stalled meanwhile.
	stallCheckInterval = StallTimeout / 10
)

// A Pool is a share of a Budget from which memory is reserved before it is allocated. A reservation
// that is larger than the whole pool is granted while there is no other.
type Pool struct {
	budget    *Budget
	divisor   int64
	usedBytes int64
	// urgent and ordinary hold the waiting requests, the oldest first.
	urgent, ordinary []*waiter
	// servesNewest says which end of ordinary is served next. The ends take turns. So a new request does
	// not wait behind a crowd of stalled clients, and no request waits for ever.
	servesNewest bool
}

type waiter struct {
	reservation *Reservation
	bytes       int64
	granted     chan struct{}
}

// A Reservation is memory that one request holds in a Pool.
type Reservation struct {
	pool  *Pool
	bytes int64
}

// NewReservation returns an empty reservation.
func (p *Pool) NewReservation() *Reservation { return &Reservation{pool: p} }

// Grow adds bytes to the reservation. It returns ErrFull if they do not fit now.
func (r *Reservation) Grow(bytes int64) error {
	b := r.pool.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if !r.tryGrow(bytes) {
		b.disconnectStalledPeers()
		return ErrFull
	}
	return nil
}

func (r *Reservation) tryGrow(bytes int64) bool {
	p := r.pool
	isAlone := p.usedBytes == r.bytes
	if !isAlone && p.usedBytes+bytes > min(p.budget.limitBytes()/p.divisor, maxPoolBytes) {
		return false
	}
	p.usedBytes += bytes
	r.bytes += bytes
	return true
}

// Release returns all memory of the reservation to its pool. It does nothing if r is nil or empty.
func (r *Reservation) Release() {
	if r == nil {
		return
	}
	p := r.pool
	p.budget.mu.Lock()
	defer p.budget.mu.Unlock()
	p.usedBytes -= r.bytes
	r.bytes = 0
	p.serveWaiters()
}

// Reserve waits until bytes fit into the pool. Urgent requests are served before all others. Reserve
// returns ErrFull after maxWait, and the context's error if ctx ends first.
func (p *Pool) Reserve(ctx context.Context, bytes int64, urgent bool) (*Reservation, error) {
	w := &waiter{p.NewReservation(), bytes, make(chan struct{})}
	queue := &p.ordinary
	if urgent {
		queue = &p.urgent
	}
	ctx, cancel := context.WithTimeoutCause(ctx, maxWait, ErrFull)
	defer cancel()
	change := func() { *queue = append(*queue, w) }
	for ctx.Err() == nil {
		p.update(change)
		select {
		case <-w.granted:
			return w.reservation, nil
		case <-ctx.Done():
		case <-time.After(stallCheckInterval):
		}
		change = func() {}
	}
	p.update(func() { *queue = slices.DeleteFunc(*queue, func(other *waiter) bool { return other == w }) })
	w.reservation.Release() // it may have been granted meanwhile
	return nil, context.Cause(ctx)
}

// update calls change under the budget's lock, and then serves the waiting requests. If any still wait,
// it disconnects the stalled peers.
func (p *Pool) update(change func()) {
	p.budget.mu.Lock()
	defer p.budget.mu.Unlock()
	change()
	if p.serveWaiters(); len(p.urgent)+len(p.ordinary) > 0 {
		p.budget.disconnectStalledPeers()
	}
}

// serveWaiters grants waiting requests until the next one does not fit. It needs the budget's lock.
func (p *Pool) serveWaiters() {
	for len(p.urgent) > 0 && grant(&p.urgent, 0) {
	}
	for len(p.urgent) == 0 && len(p.ordinary) > 0 {
		next := 0
		if p.servesNewest {
			next = len(p.ordinary) - 1
		}
		if !grant(&p.ordinary, next) {
			return
		}
		p.servesNewest = !p.servesNewest
	}
}

// grant gives the waiter at index i its memory and removes it from the queue, if the memory fits.
func grant(queue *[]*waiter, i int) bool {
	w := (*queue)[i]
	if !w.reservation.tryGrow(w.bytes) {
		return false
	}
	close(w.granted)
	*queue = slices.Delete(*queue, i, i+1)
	return true
}
