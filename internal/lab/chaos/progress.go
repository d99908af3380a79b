package chaos

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// progress records when each of the job's steps was published: when the proxy between
// coordinators and NATS saw its row. The steps of the job's folds count as its own.
type progress struct {
	mu      sync.Mutex
	begun   time.Time
	over    bool // the job has ended
	at      []time.Time
	steps   map[string]uint64 // how many of them each job has published
	changed chan struct{}
}

func newProgress() *progress {
	return &progress{steps: map[string]uint64{}, changed: make(chan struct{})}
}

// begin notes when the job was submitted. A cluster has one job.
func (p *progress) begin() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.begun = time.Now()
}

func (p *progress) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.over = true
	p.tell()
}

// ended reports whether the job has ended.
func (p *progress) ended() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.over
}

// tell wakes the goroutines in wait. p.mu is held.
func (p *progress) tell() {
	close(p.changed)
	p.changed = make(chan struct{})
}

// published notes that a step's row was sent. A step that a new leader publishes again
// does not count. After a gap, a step also stands for the steps in the gap.
func (p *progress) published(job string, step uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if step < p.steps[job] || step > p.steps[job]+maxGap {
		return
	}
	for now := time.Now(); p.steps[job] <= step; p.steps[job]++ {
		p.at = append(p.at, now)
	}
	p.tell()
}

// maxGap bounds the gap, in case a corrupted row gets through.
const maxGap = 1000

// done is the number of published steps.
func (p *progress) done() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.at)
}

var errOver = errors.New("the job has ended")

// wait waits until that many steps are published. It returns errOver if the job ends
// first, and a stuckError if no step is published for limit.
func (p *progress) wait(ctx context.Context, steps int, limit time.Duration) error {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	last := p.done()
	for {
		p.mu.Lock()
		done, over, changed := len(p.at), p.over, p.changed
		p.mu.Unlock()
		switch {
		case done >= steps:
			return nil
		case over:
			return errOver
		case done > last:
			last = done
			timer.Reset(limit)
		}
		select {
		case <-changed:
		case <-timer.C:
			return &stuckError{done, limit}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// stuckError means that the job made no progress.
type stuckError struct {
	step  int
	limit time.Duration
}

func (e *stuckError) Error() string {
	return fmt.Sprintf("no step was published for %v after step %d", e.limit, e.step)
}

// longest returns the longest time without a published step, from the instant at which
// done steps were published until n more were. It returns false if none followed.
func (p *progress) longest(from time.Time, done, n int) (time.Duration, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.at) <= done {
		return 0, false
	}
	var most time.Duration
	for _, at := range p.at[done:min(done+n, len(p.at))] {
		most = max(most, at.Sub(from))
		from = at
	}
	return most, true
}

// since returns the time from the job's submission to an instant.
func (p *progress) since(at time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return at.Sub(p.begun)
}

// typical returns the median time between two steps.
func (p *progress) typical() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	var all []time.Duration
	for i := 1; i < len(p.at); i++ {
		all = append(all, p.at[i].Sub(p.at[i-1]))
	}
	return quantile(all, 0.5)
}
