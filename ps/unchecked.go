package ps

import (
	"sync"
	"sync/atomic"

	"convoy/ps/control"
)

// unchecked collects the jobs whose files completeness has to look at.
type unchecked struct {
	applied atomic.Uint64 // index of the last entry

	mu       sync.Mutex
	jobs     map[string]bool // true if a file may be damaged
	surveyed bool            // false at the start and after a snapshot: any job may lack files
}

func (u *unchecked) note(c control.Change) {
	for _, j := range c.Jobs {
		u.add(j.Submit.Job, false)
	}
	for _, id := range c.Deleted {
		u.add(id, false)
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if c.Index == 0 {
		u.surveyed = false
	} else {
		u.applied.Store(c.Index)
	}
}

// damaged makes completeness read a job's files again.
func (u *unchecked) damaged(job string) { u.add(job, true) }

func (u *unchecked) add(job string, damaged bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.jobs == nil {
		u.jobs = map[string]bool{}
	}
	u.jobs[job] = u.jobs[job] || damaged
}

func (u *unchecked) take() (jobs map[string]bool, all bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	jobs, all = u.jobs, !u.surveyed
	u.jobs, u.surveyed = nil, true
	return jobs, all
}
