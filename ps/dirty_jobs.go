package ps

import (
	"sync"
	"sync/atomic"

	"convoy/ps/control"
)

// dirtyJobSet collects the IDs of the jobs whose ledger and checkpoint files
// anti-entropy must check in its next pass. It is safe for concurrent use, and
// the zero value requests a check of all jobs.
type dirtyJobSet struct {
	// appliedRaftIndex is the Raft index of the last log entry that the FSM has
	// applied.
	appliedRaftIndex atomic.Uint64

	mu sync.Mutex
	// maybeDamagedByJob has a key for each job whose files need a check. The
	// value is true if one of the job's files may be corrupt, and false if only
	// the job's record has changed.
	maybeDamagedByJob map[string]bool
	// fullScanScheduled is true once anti-entropy has been told to check the
	// files of all jobs. It is false at startup and after a Raft snapshot is
	// restored, because any job may then lack files.
	fullScanScheduled bool
}

func (s *dirtyJobSet) recordAppliedEntry(c control.Change) {
	for _, j := range c.UpdatedJobs {
		s.add(j.Submit.Job, false)
	}
	for _, id := range c.DeletedJobIDs {
		s.add(id, false)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.RaftIndex == 0 {
		s.fullScanScheduled = false
	} else {
		s.appliedRaftIndex.Store(c.RaftIndex)
	}
}

// markDamaged records that one of a job's files may be corrupt, so that the
// next anti-entropy pass verifies the job's files again.
func (s *dirtyJobSet) markDamaged(jobID string) { s.add(jobID, true) }

func (s *dirtyJobSet) add(jobID string, maybeDamaged bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.maybeDamagedByJob == nil {
		s.maybeDamagedByJob = map[string]bool{}
	}
	s.maybeDamagedByJob[jobID] = s.maybeDamagedByJob[jobID] || maybeDamaged
}

func (s *dirtyJobSet) drain() (maybeDamagedByJob map[string]bool, needsFullScan bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maybeDamagedByJob, needsFullScan = s.maybeDamagedByJob, !s.fullScanScheduled
	s.maybeDamagedByJob, s.fullScanScheduled = nil, true
	return maybeDamagedByJob, needsFullScan
}
