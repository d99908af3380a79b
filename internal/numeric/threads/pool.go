// Package threads runs the tasks of an operation on a pool of goroutines, and owns their scratch
// memory. The kernels start no other goroutines. A pool can also work in teams (teams.go), and a
// timed pool shows what more cores would gain (timed.go), also to a whole program (simulate.go). For
// is the parallel loop of code that has no pool.
//
// Cores says how many cores a pool or a loop may use. `bench cores` times only work that goes
// through this package.
//
// No thread is pinned to a core or to a team: see [Pool.Teams]. A waiting thread polls, unless the
// thread that it waits for has lost its core (wait.go). Only Linux reveals that, by a thread's CPU
// time.
package threads

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"

	"convoy/internal/numeric/floats"
)

// A Pool is the implementation of kernels.Pool.
type Pool struct {
	members []*member // the first is the caller
	job     Job       // the current run's work; written only while the gate is closed
	tasks   int64     // how many tasks it has
	cores   int64     // goroutines that can run at a time
	busy    atomic.Bool
	failed  atomic.Pointer[taskPanic]
	closed  atomic.Bool
	exited  sync.WaitGroup
	caller  sleeper // it waits for the helpers inside the gate

	shared []float32 // scratch memory that outlives a task, but not an operation
	crew   *crew     // its teams; nil until it has had some
	of     *crew     // nil unless it is a team
	deputy *Pool     // see Delegate
	trace  *trace    // nil unless it is timed

	// gate is generation<<gateShift | open | number of helpers inside. A helper enters a run
	// by counting itself in while the gate is open. When no tasks are left, the caller closes
	// the gate and waits only for the helpers inside.
	_    [floats.Alignment]byte
	gate atomic.Uint64
	_    [floats.Alignment]byte // helpers poll the gate while others take tasks
	next atomic.Int64           // the next task to take
	_    [floats.Alignment]byte
}

const (
	gateOpen   = 1 << 15
	gateInside = gateOpen - 1
	gateShift  = 16
)

// A Job is the work of one run. The goroutines of the pool call do once for each task. No two
// calls with the same thread run at a time.
type Job interface{ Do(th *Thread, task int) }

// A member is one goroutine of a pool, with its memory.
type member struct {
	Thread
	idle  sleeper // it waits for a run of its pool
	start func()  // in a pool on demand, runs the goroutine again

	team    atomic.Pointer[Pool] // while its pool works in teams: the one that it helps, or nil
	between sleeper              // it waits for a run of that team

	computesOn atomic.Int64 // the system's thread while it works in a run, else 0
	_          [floats.Alignment]byte
}

type taskPanic struct{ value any }

func NewPool(threads int) *Pool {
	p := unstartedPool(threads)
	if p.trace != nil {
		return p
	}
	p.exited.Add(threads - 1)
	for _, m := range p.members[1:] {
		go p.help(m)
	}
	return p
}

// NewPoolOnDemand returns a pool whose goroutines end instead of parking.
func NewPoolOnDemand(threads int) *Pool {
	p := unstartedPool(threads)
	for _, m := range p.members[1:] {
		m.start = func() { p.help(m) }
		m.idle.parked.Store(true)
	}
	return p
}

func unstartedPool(threads int) *Pool {
	if threads < 1 || threads > gateInside {
		panic(fmt.Sprintf("kernels: a pool of %d threads", threads))
	}
	p := emptyPool()
	for range threads {
		p.members = append(p.members, &member{idle: sleeper{bell: make(chan struct{}, 1)}, between: sleeper{bell: make(chan struct{}, 1)}})
	}
	if m := simulated.Load(); m != nil && threads > 1 {
		p.trace = &trace{of: m}
	}
	p.Reset()
	return p
}

func emptyPool() *Pool {
	return &Pool{cores: int64(runtime.GOMAXPROCS(0)), caller: sleeper{bell: make(chan struct{}, 1)}}
}

// Threads returns the number of goroutines. That of a team can grow in Begin.
func (p *Pool) Threads() int { return len(p.members) }

func (p *Pool) Close() {
	p.closed.Store(true)
	if p.trace == nil {
		p.wake(len(p.members))
	}
	p.exited.Wait()
}

func (p *Pool) Reset() {
	p.shared, p.crew = nil, nil
	for i, m := range p.members {
		m.Thread = newThread(i)
	}
}

// Run calls j.Do for each task, in any order and several at a time, and returns after the last. The
// caller keeps j, so that nothing is allocated.
func (p *Pool) Run(tasks int, j Job) {
	if p.deputy != nil {
		p = p.deputy
	}
	p.claim()
	defer p.busy.Store(false)
	switch {
	case p.trace != nil:
		p.trace.run(p, tasks, j)
	case len(p.members) == 1 || tasks <= 1:
		for i := range tasks {
			j.Do(p.Caller(), i)
		}
	default:
		p.share(tasks, j)
	}
}

func (p *Pool) claim() {
	if !p.busy.CompareAndSwap(false, true) {
		panic("kernels: a pool serves one caller at a time: use one pool for each")
	}
}

// share is Run on all goroutines. Without a job they work in the pool's teams.
func (p *Pool) share(tasks int, j Job) {
	p.job, p.tasks = j, int64(tasks)
	p.next.Store(0)
	p.members[0].compute()
	p.gate.Store((p.gate.Load()>>gateShift+1)<<gateShift | gateOpen)
	p.wake(tasks)
	p.work(p.members[0])
	p.shut()
	if p.of == nil { // a team's leader goes on with its item
		p.members[0].rest()
	}
	p.job = nil
	if f := p.failed.Swap(nil); f != nil {
		panic(f.value)
	}
}

// work runs tasks until none are left.
func (p *Pool) work(m *member) {
	if p.job == nil {
		p.crew.serve(m)
		return
	}
	defer func() {
		if v := recover(); v != nil {
			p.failed.CompareAndSwap(nil, &taskPanic{v})
			p.next.Store(p.tasks)
		}
	}()
	for {
		t := p.next.Add(1) - 1
		if t >= p.tasks {
			return
		}
		p.job.Do(&m.Thread, int(t))
	}
}

// shut closes the gate and waits for the helpers inside.
func (p *Pool) shut() {
	p.gate.And(^uint64(gateOpen))
	empty := func() bool { return p.gate.Load()&gateInside == 0 }
	for !p.await(empty) {
		p.caller.sleep(empty)
	}
}

// wake wakes the helpers among the first n members.
func (p *Pool) wake(n int) {
	for _, m := range p.members[1:min(n, len(p.members))] {
		switch {
		case p.of != nil:
			m.between.wake()
		case m.start == nil:
			m.idle.wake()
		case m.idle.rouse():
			p.exited.Add(1)
			go m.start()
		}
	}
}

// help runs a member until the pool closes. In a pool on demand it ends instead of parking.
func (p *Pool) help(m *member) {
	defer p.exited.Done()
	awake.Add(1)
	defer awake.Add(-1)
	var seen uint64 // generation of the last run it was in
	news := func() bool { return p.opened(p.gate.Load(), seen) || p.closed.Load() }
	for !p.closed.Load() {
		switch {
		case p.await(news):
			p.visit(m, &seen)
		case m.start == nil:
			awake.Add(-1)
			m.idle.sleep(news)
			awake.Add(1)
		case m.idle.doze(news):
			return
		}
	}
}

// opened reports whether a gate is open for another run than the one that was seen.
func (p *Pool) opened(gate, seen uint64) bool { return gate&gateOpen != 0 && gate>>gateShift != seen }

// visit lets m work in the current run, if its gate is still open.
func (p *Pool) visit(m *member, seen *uint64) {
	g := p.gate.Load()
	if !p.opened(g, *seen) || !p.gate.CompareAndSwap(g, g+1) {
		return
	}
	*seen = g >> gateShift
	m.compute()
	p.work(m)
	m.rest()
	if p.gate.Add(^uint64(0))&(gateOpen|gateInside) == 0 {
		p.caller.wake()
	}
}
