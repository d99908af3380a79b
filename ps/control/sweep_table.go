package control

import (
	"cmp"
	"slices"

	"convoy/api"
)

// sweepTable stores the FSM's records of hyperparameter sweeps. FSM.mu guards
// the table. Records are copy-on-write: a log entry replaces a record with a
// changed copy, so a record can be read without a lock.
type sweepTable struct {
	byID map[string]*api.SweepRecord
	// all lists the sweep records in the order of submission, that is, sorted
	// by SweepRecord.Number.
	all []*api.SweepRecord
	// pendingSubmissionParts buffers the log entries of a sweep whose
	// submission spans several entries, until the last one arrives.
	pendingSubmissionParts []*api.SweepPart
}

// extractSweepTable builds a sweepTable from the sweeps in a decoded Raft
// snapshot, and clears the sweep fields of state.
func extractSweepTable(state *api.Control) sweepTable {
	t := sweepTable{pendingSubmissionParts: state.SweepParts}
	for _, s := range state.Sweeps {
		t.put(s)
	}
	state.Sweeps, state.SweepParts = nil, nil
	return t
}

func (t *sweepTable) searchBySubmissionNumber(s *api.SweepRecord) (i int, found bool) {
	return slices.BinarySearchFunc(t.all, s, func(a, b *api.SweepRecord) int { return cmp.Compare(a.Number, b.Number) })
}

func (t *sweepTable) put(s *api.SweepRecord) {
	if t.byID == nil {
		t.byID = map[string]*api.SweepRecord{}
	}
	t.byID[s.Sweep] = s
	if i, found := t.searchBySubmissionNumber(s); found {
		t.all[i] = s
	} else {
		t.all = slices.Insert(t.all, i, s)
	}
}

// Sweep returns the record of the hyperparameter sweep with the given ID, or
// nil if there is no such sweep.
func (c *FSM) Sweep(sweepID string) *api.SweepRecord {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sweeps.byID[sweepID]
}

// Sweeps returns the records of all hyperparameter sweeps, in the order of
// submission.
func (c *FSM) Sweeps() []*api.SweepRecord {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.sweeps.all)
}

// isTrialOfUnfinishedSweep reports whether the job r is a trial of a
// hyperparameter sweep that has not ended.
func (c *FSM) isTrialOfUnfinishedSweep(r *api.JobRecord) bool {
	s := c.sweeps.byID[r.Submit.Sweep]
	return s != nil && !s.Ended
}

// deleteSweepIfEmpty deletes the hyperparameter sweep to which the deleted job
// r belonged, if none of the sweep's trial jobs is left.
func (c *FSM) deleteSweepIfEmpty(r *api.JobRecord) {
	s := c.sweeps.byID[r.Submit.Sweep]
	if s == nil || slices.ContainsFunc(s.Trials, func(t *api.Trial) bool { return c.jobs.find(t.Job) != nil }) {
		return
	}
	i, _ := c.sweeps.searchBySubmissionNumber(s)
	c.sweeps.all = slices.Delete(c.sweeps.all, i, i+1)
	delete(c.sweeps.byID, s.Sweep)
}
