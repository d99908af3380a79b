package threads

import (
	"runtime"
	"sync/atomic"
	"time"
)

// patience bounds how long a goroutine polls for work, or for others to finish theirs,
// before it parks. It takes tens of microseconds to wake a parked goroutine, and Linux
// often puts its thread on the core that woke it, where the two then take turns for a
// whole step. So patience is longer than a leader needs to finish a gradient between two
// steps.
//
// A goroutine that polls lets others run, but only every turn: yielding takes a lock that all cores
// share, and can move the goroutine away from its cache. It yields at once if the helpers of all pools
// outnumber the cores.
//
// If the system has descheduled a thread that computes, it stays so for milliseconds. A goroutine that
// polled meanwhile would occupy the core on which that thread could go on. So a wait that is no longer
// brief checks one member in each turn, and ends if that member is stalled.
const (
	patience = 1500 * time.Microsecond
	turn     = 20 * time.Microsecond
	brief    = 40 * time.Microsecond
	looks    = 200 // polls between two readings of the clock
)

// awake counts the helpers of all pools that have not parked.
var awake atomic.Int64

// await reports whether done becomes true before patience ends.
func (p *Pool) await(done func() bool) bool {
	var begin time.Time
	var checked int
	for yielded := time.Duration(0); ; {
		for range looks {
			if done() {
				return true
			}
		}
		if begin.IsZero() {
			begin = time.Now()
		}
		switch waited := time.Since(begin); {
		case waited > patience:
			return false
		case waited > yielded+turn:
			if waited > brief && p.nextIsStalled(&checked) {
				return false
			}
			yielded = waited
			runtime.Gosched()
		case awake.Load() >= p.cores:
			runtime.Gosched()
		}
	}
}

// nextIsStalled advances i to the next member that works, and reports whether its thread has no core.
func (p *Pool) nextIsStalled(i *int) bool {
	for range p.members {
		*i = (*i + 1) % len(p.members)
		if thread := p.members[*i].computesOn.Load(); thread != 0 {
			return stalled(int(thread))
		}
	}
	return false
}

// compute notes the system's thread on which the member computes. A goroutine can move, so it is
// called for each operation.
func (m *member) compute() { m.computesOn.Store(int64(systemThread())) }

// rest notes that the member waits.
func (m *member) rest() { m.computesOn.Store(0) }

// A sleeper is a goroutine that parks until another one has news for it.
type sleeper struct {
	parked atomic.Bool
	bell   chan struct{}
}

// doze announces that the goroutine will park. It returns false, and takes that back, if there is
// news already. Whichever side resets parked decides whether the goroutine must be woken.
func (s *sleeper) doze(news func() bool) bool {
	s.parked.Store(true)
	return !news() || !s.parked.CompareAndSwap(true, false)
}

// sleep parks until wake, unless there is news.
func (s *sleeper) sleep(news func() bool) {
	if s.doze(news) {
		<-s.bell
	}
}

// rouse reports whether the goroutine has parked. Then the caller must wake it.
func (s *sleeper) rouse() bool { return s.parked.Load() && s.parked.CompareAndSwap(true, false) }

func (s *sleeper) wake() {
	if s.rouse() {
		s.bell <- struct{}{}
	}
}
