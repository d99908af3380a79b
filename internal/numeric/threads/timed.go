package threads

import (
	"reflect"
	"runtime"
	"strings"
	"sync"
	"time"
)

// NewTimedPool returns a pool that divides work as one with that many threads does, but computes all of
// it on the caller's goroutine. Time tells how long each part took. The pool needs no Close.
func NewTimedPool(threads int) *Pool {
	p := unstartedPool(threads)
	p.trace = &trace{}
	return p
}

// A Span is a part of what a timed pool has computed: some serial work, and then a run, a call of
// Teams, or nothing.
type Span struct {
	Name, Phase string // from the last call of Begin
	Threads     int    // of the pool or team
	Serial      time.Duration

	Job   string          // the type of a run's job, or its function
	Tasks []time.Duration // of a run

	Teams int
	Items [][]Span // of a call of Teams

	Beside time.Duration // what other goroutines computed meanwhile; only Simulate measures it
}

// Time calls f, which uses the timed pool, and returns its spans. They cover all of the call.
func (p *Pool) Time(f func()) []Span {
	runtime.LockOSThread() // the clock may be the thread's
	defer runtime.UnlockOSThread()
	t := p.trace
	*t = trace{last: clock()}
	f()
	t.add(p, Span{Serial: t.lap()})
	spans := t.spans
	*t = trace{}
	return spans
}

// A trace is the spans of a timed pool so far. Its teams share it.
type trace struct {
	spans       []Span
	name, phase string
	last        time.Duration // the clock at the end of the last part

	of   *simulation // nil if the pool's owner calls Time
	open bool        // the simulation is timing it
}

// unwatched reports whether a run must begin the timing itself.
func (t *trace) unwatched() bool { return t.of != nil && !t.open }

// lap returns the time since the end of the last part.
func (t *trace) lap() time.Duration {
	before := t.last
	t.last = clock()
	return max(t.last-before-clockCost(), 0)
}

// clockCost is the shortest time between two readings of the clock.
var clockCost = sync.OnceValue(func() time.Duration {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	least := time.Hour
	for range 100 {
		before := clock()
		least = min(least, clock()-before)
	}
	return least
})

// add appends a span. The time that this takes belongs to none.
func (t *trace) add(p *Pool, s Span) {
	s.Name, s.Phase, s.Threads = t.name, t.phase, len(p.members)
	t.spans = append(t.spans, s)
	t.last = clock()
}

func (t *trace) begin(p *Pool, name, phase string) {
	if !t.unwatched() {
		t.add(p, Span{Serial: t.lap()})
	}
	t.name, t.phase = name, phase
}

// run gives all tasks the caller's memory, which stays in the cache as each real core's would.
func (t *trace) run(p *Pool, tasks int, j Job) {
	if t.unwatched() {
		t.of.time(t, func() { t.run(p, tasks, j) })
		return
	}
	s := Span{Serial: t.lap(), Tasks: make([]time.Duration, tasks), Job: nameOf(j)}
	t.last = clock()
	for i := range tasks {
		j.Do(p.Caller(), i)
		s.Tasks[i] = t.lap()
	}
	t.add(p, s)
}

// nameOf returns the name of a job's type, or of its function if it is one.
func nameOf(j Job) string {
	v := reflect.ValueOf(j)
	if l, is := j.(*loop); is {
		v = reflect.ValueOf(l.named)
	}
	if v.Kind() == reflect.Func {
		return ShortName(runtime.FuncForPC(v.Pointer()).Name())
	}
	return strings.TrimPrefix(v.Type().String(), "*")
}

// ShortName shortens the runtime's name of a function to package, type and name. A closure has the
// name of the function around it.
func ShortName(function string) string {
	function, _, _ = strings.Cut(function, "[")
	for _, suffix := range []string{".func", ".gowrap", "-"} {
		function, _, _ = strings.Cut(function[strings.LastIndex(function, "/")+1:], suffix)
	}
	return punctuation.Replace(function)
}

var punctuation = strings.NewReplacer("(*", "", ")", "")

// teams gives the items to the teams in turn. No thread changes its team. As in run, all use the same
// memory: that of the second team, since the first may have less to prepare.
func (t *trace) teams(c *crew) {
	if t.unwatched() {
		t.of.time(t, func() { t.teams(c) })
		return
	}
	s, outer := Span{Serial: t.lap(), Teams: len(c.teams)}, *t
	for i := range c.taken {
		k := i % len(c.teams)
		t.spans, t.name, t.phase = nil, outer.name, outer.phase
		c.job.Item(c.teams[k], 1, i)
		t.add(c.teams[k], Span{Serial: t.lap()})
		s.Items = append(s.Items, t.spans)
	}
	*t = outer
	t.add(c.pool, s)
}
