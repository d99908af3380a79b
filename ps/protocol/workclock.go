package protocol

import "time"

// suspended is a time without any event that shows that the process did not run, as on a laptop
// that sleeps. A leader gets many ticks a second.
const suspended = 5 * time.Second

// A workClock measures the work on a step for its row. No decision reads it.
type workClock struct {
	running bool
	at      time.Duration // of the last event
	worked  time.Duration // since the last publication
}

// set counts the time up to now, and says whether the time after it is work.
func (c *workClock) set(now time.Duration, running bool) {
	if passed := now - c.at; c.running && passed < suspended {
		c.worked += passed
	}
	c.at, c.running = now, running
}

// lap returns the work since the last lap.
func (c *workClock) lap(now time.Duration) (worked time.Duration) {
	c.set(now, c.running)
	worked, c.worked = c.worked, 0
	return worked
}

// working reports whether workers have a step to compute.
func (l *leader) working() bool {
	return l.schedule.plan.version > 0 && l.m.running() && !l.resting() && l.m.goesOn() && !l.lacksWorkers()
}

// lacksWorkers is patient, because workers fall silent for a moment on busy machines.
func (l *leader) lacksWorkers() bool {
	return l.schedule.plan.waiting != "" && l.m.out.Now-l.schedule.plan.lacking >= time.Second
}

// took returns the time for the row of the step that is being published. It is 0 if a replica may be
// too old to store it, because all ledgers must be equal.
func (l *leader) took() time.Duration {
	if l.m.record.Course == nil {
		return 0
	}
	return max(time.Microsecond, l.clock.lap(l.m.out.Now))
}
