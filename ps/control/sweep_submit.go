package control

import (
	"google.golang.org/protobuf/proto"

	"convoy/api"
)

// collect keeps a part of a new sweep, and begins the sweep with its last part.
func (c *FSM) collect(p *api.SweepPart, now int64) {
	id := p.Sweep.GetSweep()
	switch {
	case id == "" || c.sweeps.byID[id] != nil || len(p.Jobs) == 0 || len(p.Jobs) != len(p.Sweep.Trials):
		return
	case p.First == 0:
		c.sweeps.parts = nil
	case !continues(p, c.sweeps.parts):
		return
	}
	c.sweeps.parts = append(c.sweeps.parts, p)
	if p.Last {
		c.beginSweep(c.sweeps.parts, now)
		c.sweeps.parts = nil
	}
}

func continues(p *api.SweepPart, parts []*api.SweepPart) bool {
	if len(parts) == 0 {
		return false
	}
	last := parts[len(parts)-1]
	return p.Sweep.Sweep == last.Sweep.GetSweep() && int(p.First) == int(last.First)+len(last.Jobs)
}

// beginSweep adds a sweep with all its jobs, or nothing if one of them cannot be added.
func (c *FSM) beginSweep(parts []*api.SweepPart, now int64) {
	head := parts[0].Sweep
	s := &api.SweepRecord{
		Sweep: head.Sweep, RequestId: head.RequestId, Owner: head.Owner, Plan: head.Plan,
		Number: c.state.Submitted + 1, SubmittedUnixNanos: now,
	}
	var jobs []*api.JobSubmit
	seen := map[string]bool{}
	for _, p := range parts {
		for i, j := range p.Jobs {
			if seen[j.Job] || !c.acceptable(j) {
				return
			}
			seen[j.Job] = true
			jobs = append(jobs, proto.CloneOf(j)) // a snapshot may be reading the part
			s.Trials = append(s.Trials, &api.Trial{Job: j.Job, Values: p.Sweep.Trials[i].Values})
		}
	}
	for i, j := range jobs {
		j.Sweep = s.Sweep
		c.submit(j, s.Plan, now)
		c.release(s, s.Trials[i])
		if sequenceOf(c.jobs.find(j.Job)).Val > 0 {
			s.Trials[i].Validation = &api.Scores{}
		}
	}
	c.sweeps.put(s)
}
