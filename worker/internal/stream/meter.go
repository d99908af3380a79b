package stream

import (
	"sync"
	"time"

	"convoy/api"
)

// A Meter counts what the data of a job costs a worker. It is safe for concurrent use.
type Meter struct {
	Total interface{ Add(float64) } // also gets the bytes

	lock      sync.Mutex
	bytes, of int64
	trouble   string
	troubled  time.Time // when trouble was last given
	waiters   int
	since     time.Time // when the first of them began
	waited    time.Duration
}

// Downloaded counts bytes that have arrived.
func (m *Meter) Downloaded(bytes int) {
	m.lock.Lock()
	defer m.lock.Unlock()
	m.bytes += int64(bytes)
	m.Total.Add(float64(bytes))
}

// Whole notes the size of a set that is being downloaded before the first step, or 0 after that.
func (m *Meter) Whole(bytes int64) {
	m.lock.Lock()
	defer m.lock.Unlock()
	m.of = bytes
}

// keepTrouble is how long a reason stays after it was last given. Several fetches may fail in turn,
// each for another file.
const keepTrouble = 3 * time.Second

// tried notes the result of an attempt to fetch examples, and reports whether it is news.
func (m *Meter) tried(trouble string) (changed bool) {
	m.lock.Lock()
	defer m.lock.Unlock()
	if trouble != "" && m.trouble != "" && trouble != m.trouble && time.Since(m.troubled) < keepTrouble {
		return false
	}
	changed, m.trouble, m.troubled = trouble != m.trouble, trouble, time.Now()
	return changed
}

// Fetched notes the result of an attempt to fetch a shard. The time from a failure to the next
// success counts as a wait.
func (m *Meter) Fetched(err error) {
	m.lock.Lock()
	defer m.lock.Unlock()
	switch was := m.trouble != ""; {
	case err != nil && !was:
		m.begin()
	case err == nil && was:
		m.end()
	}
	m.trouble = ""
	if err != nil {
		m.trouble = err.Error()
	}
}

// wait counts the time until done is called. Waits that overlap count once.
func (m *Meter) wait() (done func()) {
	m.lock.Lock()
	defer m.lock.Unlock()
	m.begin()
	return func() {
		m.lock.Lock()
		defer m.lock.Unlock()
		m.end()
	}
}

func (m *Meter) begin() {
	if m.waiters++; m.waiters == 1 {
		m.since = time.Now()
	}
}

func (m *Meter) end() {
	if m.waiters--; m.waiters == 0 {
		m.waited += time.Since(m.since)
	}
}

// Loading returns the figures so far. It is nil if there are none, or m is nil.
func (m *Meter) Loading() *api.Loading {
	if m == nil {
		return nil
	}
	m.lock.Lock()
	defer m.lock.Unlock()
	var waiting time.Duration
	if m.waiters > 0 {
		waiting = time.Since(m.since)
	}
	if m.bytes+m.of == 0 && m.waited+waiting == 0 {
		return nil
	}
	return &api.Loading{Bytes: uint64(m.bytes), OfBytes: uint64(m.of), WaitedNanos: uint64(m.waited + waiting), WaitingNanos: uint64(waiting), Trouble: m.trouble}
}

// Waited returns the time in which examples were waited for.
func (m *Meter) Waited() time.Duration { return time.Duration(m.Loading().GetWaitedNanos()) }
