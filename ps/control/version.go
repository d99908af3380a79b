package control

import (
	"slices"

	"convoy/api"
)

// Version is the newest version of the log. In version 1, one job is active at a time, and no entry
// says which. In versions 1 and 2, a job ends without saving its state, rows have no Measured, and
// checkpoints have no card. A replica ignores entries and fields that it does not know, and its
// state would differ from then on. So a cluster keeps its version until all members know the next
// one.
const Version = 3

// Upgraded reports whether the log has left version 1.
func (c *FSM) Upgraded() bool { return c.version() > 1 }

// Newest reports whether the log has the newest version.
func (c *FSM) Newest() bool { return c.version() >= Version }

func (c *FSM) version() uint32 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state.Version
}

// Mixed reports whether processes of the release with version 1 may take part: until all
// coordinators are upgraded, and then while it is the turn of a job that this release accepted.
// Such a job runs alone.
func (c *FSM) Mixed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	next := c.jobs.active
	if len(next) == 0 {
		next = c.jobs.queue
	}
	return c.state.Uid != "" && (c.state.Version < 2 || len(next) > 0 && next[0].Submit.Needs == nil)
}

// NeedsUpgrade reports whether version 1 lacks an entry's kind.
func NeedsUpgrade(e *api.Entry) bool {
	m := e.ProtoReflect()
	kind := m.WhichOneof(m.Descriptor().Oneofs().ByName("body"))
	return kind != nil && kind.Number() > m.Descriptor().Fields().ByName("cluster_upgrade").Number()
}

// NeedsNewest reports whether an entry submits a job that needs version 3 of the log.
func NeedsNewest(e *api.Entry) bool {
	part := e.GetSweepPart()
	needs := func(s *api.JobSubmit) bool {
		return s != nil && (hasLaterWords(s.Recipe) || needsMeasured(s, part.GetSweep().GetPlan()))
	}
	return needs(e.GetJobSubmit()) || slices.ContainsFunc(part.GetJobs(), needs)
}

func (c *FSM) begin(b *api.ClusterBegin) {
	if c.state.Uid == "" && c.state.Submitted == 0 {
		c.state.Version = max(c.state.Version, b.Version)
	}
	if c.state.Uid == "" || b.Recovered {
		c.state.Uid = b.Uid
	}
}

// admitOne is the rule of version 1: the job that runs is active, or else the oldest queued one.
func (c *FSM) admitOne() {
	if c.state.Version > 1 || len(c.jobs.queue) == 0 {
		return
	}
	next := c.jobs.queue[0]
	if len(c.jobs.active) > 0 {
		r := c.jobs.draft(c.jobs.active[0].Submit.Job)
		if r.Phase.Running() || r.Number < next.Number {
			return
		}
		deactivate(r, api.Phase_PHASE_QUEUED)
		c.jobs.put(r)
	}
	next = c.jobs.draft(next.Submit.Job)
	activate(next)
	c.jobs.put(next)
}
