package threads

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// Cores returns the number of threads for which this process divides its work by default.
func Cores() int {
	if m := simulated.Load(); m != nil {
		return m.cores
	}
	return runtime.GOMAXPROCS(0)
}

// Usable returns how many of some threads can run at a time. More would only divide the work further,
// and take turns.
func Usable(threads int) int { return min(threads, Cores()) }

// Simulate calls f as if the process had that many cores: Cores returns the number, and each new pool
// of several threads is timed, as is each call of For. see gets the spans of each run and each call
// of Teams, one at a time. They have no serial work before them. Work that a task divides again is
// part of that task. Simulate returns the CPU time that the spans, timing and see have taken together.
//
// It needs CanSimulate, and changes the whole process. Its pools must not be used afterwards.
func Simulate(cores int, see func([]Span), f func()) time.Duration {
	m := &simulation{cores: cores, see: see, timing: map[int]bool{}}
	if !CanSimulate || !simulated.CompareAndSwap(nil, m) {
		panic("threads: Simulate needs Linux, and serves one caller at a time")
	}
	defer simulated.Store(nil)
	f()
	m.lock.Lock()
	defer m.lock.Unlock()
	return m.spent
}

var simulated atomic.Pointer[simulation]

// A simulation is a call of Simulate.
type simulation struct {
	cores int
	see   func([]Span)

	lock   sync.Mutex
	timing map[int]bool // the system's threads that are in a timed run
	begun  int          // timed runs
	spent  time.Duration
}

// time calls f, which adds spans to t. Goroutines that take turns on a core do not disturb each
// other's times, since each keeps its thread.
func (m *simulation) time(t *trace, f func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	thread, began, others := systemThread(), clock(), otherThreads()
	m.lock.Lock()
	nested, only := m.timing[thread], len(m.timing) == 0
	m.timing[thread] = true
	if !nested {
		m.begun++
	}
	number := m.begun
	m.lock.Unlock()
	defer func() {
		m.lock.Lock()
		defer m.lock.Unlock()
		if !nested {
			delete(m.timing, thread)
			if only && number == m.begun && len(t.spans) > 0 { // otherwise they include another run's tasks
				t.spans[0].Beside = max(otherThreads()-others, 0)
				m.spent += t.spans[0].Beside
			}
			m.see(t.spans)
			m.spent += clock() - began
		}
		t.spans, t.open = t.spans[:0], false
	}()
	t.open, t.last = true, clock()
	f()
}
