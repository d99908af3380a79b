package control

import (
	"cmp"
	"slices"

	"convoy/api"
)

// sweepTable has the records of the sweeps. As in table, an entry replaces a record with a copy.
type sweepTable struct {
	byID                   map[string]*api.SweepRecord
	all                    []*api.SweepRecord // in the order of their numbers
	pendingSubmissionParts []*api.SweepPart   // of the sweep that is being submitted
}

// extractSweepTable moves the sweeps out of a snapshot's state.
func extractSweepTable(state *api.Control) sweepTable {
	t := sweepTable{pendingSubmissionParts: state.SweepParts}
	for _, s := range state.Sweeps {
		t.put(s)
	}
	state.Sweeps, state.SweepParts = nil, nil
	return t
}

func (t *sweepTable) searchByNumber(s *api.SweepRecord) (i int, found bool) {
	return slices.BinarySearchFunc(t.all, s, func(a, b *api.SweepRecord) int { return cmp.Compare(a.Number, b.Number) })
}

func (t *sweepTable) put(s *api.SweepRecord) {
	if t.byID == nil {
		t.byID = map[string]*api.SweepRecord{}
	}
	t.byID[s.Sweep] = s
	if i, found := t.searchByNumber(s); found {
		t.all[i] = s
	} else {
		t.all = slices.Insert(t.all, i, s)
	}
}

// Sweep returns a sweep's record, nil if there is no such sweep.
func (c *FSM) Sweep(sweepID string) *api.SweepRecord {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sweeps.byID[sweepID]
}

// Sweeps returns all records in the order of submission.
func (c *FSM) Sweeps() []*api.SweepRecord {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.sweeps.all)
}

// isTrialOfUnfinishedSweep reports whether a job is a trial of a sweep that has not ended.
func (c *FSM) isTrialOfUnfinishedSweep(r *api.JobRecord) bool {
	s := c.sweeps.byID[r.Submit.Sweep]
	return s != nil && !s.Ended
}

// deleteSweepIfEmpty removes the sweep of a deleted job if that was its last trial.
func (c *FSM) deleteSweepIfEmpty(r *api.JobRecord) {
	s := c.sweeps.byID[r.Submit.Sweep]
	if s == nil || slices.ContainsFunc(s.Trials, func(t *api.Trial) bool { return c.jobs.find(t.Job) != nil }) {
		return
	}
	i, _ := c.sweeps.searchByNumber(s)
	c.sweeps.all = slices.Delete(c.sweeps.all, i, i+1)
	delete(c.sweeps.byID, s.Sweep)
}
