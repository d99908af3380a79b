package control

import (
	"google.golang.org/protobuf/proto"

	"convoy/api"
)

// addSweepSubmissionPart applies one of the log entries that together submit a
// hyperparameter sweep. It buffers the parts, and creates the sweep when the
// last part arrives. A first part discards any incomplete earlier submission,
// and a part that is out of order is ignored.
func (c *FSM) addSweepSubmissionPart(p *api.SweepPart, nowUnixNanos int64) {
	id := p.Sweep.GetSweep()
	wellFormed := id != "" && len(p.Jobs) > 0 && len(p.Jobs) == len(p.Sweep.Trials)
	switch {
	case !wellFormed || c.sweeps.byID[id] != nil:
		return
	case p.First == 0:
		c.sweeps.pendingSubmissionParts = nil
	case !isNextSweepSubmissionPart(p, c.sweeps.pendingSubmissionParts):
		return
	}
	c.sweeps.pendingSubmissionParts = append(c.sweeps.pendingSubmissionParts, p)
	if p.Last {
		c.beginSweep(c.sweeps.pendingSubmissionParts, nowUnixNanos)
		c.sweeps.pendingSubmissionParts = nil
	}
}

func isNextSweepSubmissionPart(p *api.SweepPart, parts []*api.SweepPart) bool {
	if len(parts) == 0 {
		return false
	}
	last := parts[len(parts)-1]
	return p.Sweep.Sweep == last.Sweep.GetSweep() && int(p.First) == int(last.First)+len(last.Jobs)
}

// beginSweep creates a hyperparameter sweep and all its trial jobs from the
// buffered parts of its submission. It is atomic: if any job cannot be
// submitted, it creates nothing.
func (c *FSM) beginSweep(parts []*api.SweepPart, nowUnixNanos int64) {
	head := parts[0].Sweep
	s := &api.SweepRecord{
		Sweep: head.Sweep, RequestId: head.RequestId, Owner: head.Owner, Plan: head.Plan,
		Number: c.state.Submitted + 1, SubmittedUnixNanos: nowUnixNanos,
	}
	var jobs []*api.JobSubmit
	seen := map[string]bool{}
	for _, p := range parts {
		for i, j := range p.Jobs {
			if seen[j.Job] || !c.canSubmit(j) {
				return
			}
			seen[j.Job] = true
			// Clone the submission before it is changed below, because a Raft
			// snapshot that is being written may still read the buffered part.
			jobs = append(jobs, proto.CloneOf(j))
			s.Trials = append(s.Trials, &api.Trial{Job: j.Job, Values: p.Sweep.Trials[i].Values})
		}
	}
	for i, j := range jobs {
		j.Sweep = s.Sweep
		c.submitJob(j, s.Plan, nowUnixNanos)
		c.promoteTrial(s, s.Trials[i])
		if stepSequenceOf(c.jobs.find(j.Job)).Val > 0 {
			s.Trials[i].Validation = &api.Scores{}
		}
	}
	c.sweeps.put(s)
}
