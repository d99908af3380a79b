package ps

import (
	"sync"
	"sync/atomic"

	"convoy/ps/control"
)

// dirtyJobSet collects the jobs whose files completeness has to look at.
type dirtyJobSet struct {
	appliedIndex atomic.Uint64 // index of the last entry

	mu                sync.Mutex
	maybeDamagedByJob map[string]bool // true if a file may be damaged
	fullScanScheduled bool            // false at the start and after a snapshot: any job may lack files
}

func (s *dirtyJobSet) recordChange(c control.Change) {
	for _, j := range c.Jobs {
		s.add(j.Submit.Job, false)
	}
	for _, id := range c.Deleted {
		s.add(id, false)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.RaftIndex == 0 {
		s.fullScanScheduled = false
	} else {
		s.appliedIndex.Store(c.RaftIndex)
	}
}

// markDamaged makes completeness read a job's files again.
func (s *dirtyJobSet) markDamaged(jobID string) { s.add(jobID, true) }

func (s *dirtyJobSet) add(jobID string, damaged bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.maybeDamagedByJob == nil {
		s.maybeDamagedByJob = map[string]bool{}
	}
	s.maybeDamagedByJob[jobID] = s.maybeDamagedByJob[jobID] || damaged
}

func (s *dirtyJobSet) drain() (maybeDamagedByJob map[string]bool, needsFullScan bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maybeDamagedByJob, needsFullScan = s.maybeDamagedByJob, !s.fullScanScheduled
	s.maybeDamagedByJob, s.fullScanScheduled = nil, true
	return maybeDamagedByJob, needsFullScan
}
