// Package threads runs the tasks of an operation on a pool of goroutines, and owns their scratch
// memory. No other package of the kernels starts a goroutine.
package threads

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// patience bounds how long a goroutine polls for work, or for others to finish theirs,
// before it parks. It takes tens of microseconds to wake a parked goroutine, and Linux
// often puts its thread on the core that woke it, where the two then take turns for a
// whole step. So patience is longer than a leader needs to finish a gradient between two
// steps. Other goroutines run between two looks at the clock.
const (
	patience = 1500 * time.Microsecond
	looks    = 200 // polls between two readings of the clock
)

// await reports whether done becomes true before patience ends.
func await(done func() bool) bool {
	for begin := time.Now(); ; runtime.Gosched() {
		for range looks {
			if done() {
				return true
			}
		}
		if time.Since(begin) > patience {
			return false
		}
	}
}

// A Pool is the implementation of kernels.Pool.
type Pool struct {
	threads []Thread     // the first is the caller
	job     Job          // the current run's work; written only while the gate is closed
	tasks   int64        // how many tasks it has
	next    atomic.Int64 // the next task to take
	busy    atomic.Bool

	// gate is generation<<gateShift | open | number of helpers inside. A helper enters a run
	// by counting itself in while the gate is open. When no tasks are left, the caller closes
	// the gate and waits only for the helpers inside.
	gate    atomic.Uint64
	helpers []helper
	waiting atomic.Bool   // the caller parks on left
	left    chan struct{} // the last helper to leave sends on it
	failed  atomic.Pointer[failure]
	closed  atomic.Bool
	exited  sync.WaitGroup

	shared []float32 // scratch memory that outlives a task, but not an operation
}

const (
	gateOpen   = 1 << 15
	gateInside = gateOpen - 1
	gateShift  = 16
)

// A Job is the work of one run. The goroutines of the pool call do once for each task. No two
// calls with the same thread run at a time.
type Job interface{ Do(th *Thread, task int) }

// A helper is the state of one of the pool's own goroutines.
type helper struct {
	parked atomic.Bool
	wake   chan struct{}
	start  func() // in a pool on demand, runs the goroutine again
}

type failure struct{ value any }

func NewPool(threads int) *Pool {
	p := unstartedPool(threads)
	p.exited.Add(len(p.helpers))
	for i := range p.helpers {
		p.helpers[i].wake = make(chan struct{}, 1)
		go p.help(i)
	}
	return p
}

// NewPoolOnDemand returns a pool whose goroutines end instead of parking.
func NewPoolOnDemand(threads int) *Pool {
	p := unstartedPool(threads)
	for i := range p.helpers {
		p.helpers[i].start = func() { p.help(i) }
		p.helpers[i].parked.Store(true)
	}
	return p
}

func unstartedPool(threads int) *Pool {
	if threads < 1 || threads > gateInside {
		panic(fmt.Sprintf("kernels: a pool of %d threads", threads))
	}
	p := &Pool{threads: make([]Thread, threads), helpers: make([]helper, threads-1), left: make(chan struct{}, 1)}
	p.Reset()
	return p
}

func (p *Pool) Threads() int { return len(p.threads) }

func (p *Pool) Close() {
	p.closed.Store(true)
	p.wakeAll()
	p.exited.Wait()
}

func (p *Pool) Reset() {
	p.shared = nil
	for i := range p.threads {
		p.threads[i] = newThread(i)
	}
}

// Run calls j.Do for each task, in any order and several at a time, and returns after the last. The
// caller keeps j, so that nothing is allocated.
func (p *Pool) Run(tasks int, j Job) {
	if !p.busy.CompareAndSwap(false, true) {
		panic("kernels: a pool serves one caller at a time: use one pool for each")
	}
	defer p.busy.Store(false)
	if len(p.threads) == 1 || tasks <= 1 {
		for i := range tasks {
			j.Do(p.Caller(), i)
		}
		return
	}
	p.job, p.tasks = j, int64(tasks)
	p.next.Store(0)
	p.gate.Store((p.gate.Load()>>gateShift+1)<<gateShift | gateOpen)
	p.wakeAll()
	p.work(0)
	p.shut()
	p.job = nil
	if f := p.failed.Swap(nil); f != nil {
		panic(f.value)
	}
}

// work runs tasks until none are left.
func (p *Pool) work(thread int) {
	defer func() {
		if v := recover(); v != nil {
			p.failed.CompareAndSwap(nil, &failure{v})
			p.next.Store(p.tasks)
		}
	}()
	for {
		t := p.next.Add(1) - 1
		if t >= p.tasks {
			return
		}
		p.job.Do(&p.threads[thread], int(t))
	}
}

// shut closes the gate and waits for the helpers inside.
func (p *Pool) shut() {
	for {
		g := p.gate.Load()
		if p.gate.CompareAndSwap(g, g&^gateOpen) {
			break
		}
	}
	empty := func() bool { return p.gate.Load()&gateInside == 0 }
	if await(empty) {
		return
	}
	p.waiting.Store(true)
	// The last helper to leave sends on left if it sees waiting. It may also have left before
	// waiting was set. Whichever side resets waiting decides which of the two holds.
	if !empty() || !p.waiting.CompareAndSwap(true, false) {
		<-p.left
	}
}

func (p *Pool) wakeAll() {
	for i := range p.helpers {
		h := &p.helpers[i]
		switch {
		case !h.parked.CompareAndSwap(true, false):
		case h.start == nil:
			h.wake <- struct{}{}
		default:
			p.exited.Add(1)
			go h.start()
		}
	}
}

// help runs helper i until the pool closes.
func (p *Pool) help(i int) {
	defer p.exited.Done()
	var seen uint64 // generation of the last run it was in
	for {
		if !p.enter(&seen) {
			if p.closed.Load() || !p.park(&p.helpers[i], seen) {
				return
			}
			continue
		}
		p.work(i + 1)
		p.leave()
	}
}

// enter waits for a new run with an open gate and counts the helper in. It returns false if
// none came for a while, or if the pool closes.
func (p *Pool) enter(seen *uint64) (entered bool) {
	await(func() bool {
		g := p.gate.Load()
		if p.news(g, *seen) && p.gate.CompareAndSwap(g, g+1) {
			*seen, entered = g>>gateShift, true
		}
		return entered || p.closed.Load()
	})
	return entered
}

func (p *Pool) news(gate, seen uint64) bool {
	return gate&gateOpen != 0 && gate>>gateShift != seen
}

func (p *Pool) leave() {
	if p.gate.Add(^uint64(0))&(gateOpen|gateInside) == 0 && p.waiting.CompareAndSwap(true, false) {
		p.left <- struct{}{}
	}
}

// park sleeps until wakeAll, unless there is something to do already. It returns false if the
// goroutine must end instead.
func (p *Pool) park(h *helper, seen uint64) bool {
	h.parked.Store(true)
	if (p.news(p.gate.Load(), seen) || p.closed.Load()) && h.parked.CompareAndSwap(true, false) {
		return true
	}
	if h.start == nil {
		<-h.wake
	}
	return h.start == nil
}
