package control

import (
	"slices"

	"convoy/api"
)

// Version is the newest version of the log. In version 1, one job is active at a time, and no entry
// says which. In versions 1 and 2, a job ends without saving its state, rows have no Measured, and
// checkpoints have no card. Version 4 adds tokens, the times of steps and a job's course, and version
// 5 data sets that lie at places. A replica ignores entries and fields that it does not know, and its
// state would differ from then on. So a cluster keeps its version until all members know the next one.
const Version = 5

// Has reports whether the log has reached a version.
func (c *FSM) Has(version uint32) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return max(c.state.Version, 1) >= version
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

// Needs returns the version that the log must have before an entry is proposed.
func Needs(e *api.Entry) uint32 {
	m, part := e.ProtoReflect(), e.GetSweepPart()
	kind := m.WhichOneof(m.Descriptor().Oneofs().ByName("body"))
	has := func(such func(*api.JobSubmit) bool) bool {
		return e.GetJobSubmit() != nil && such(e.GetJobSubmit()) || slices.ContainsFunc(part.GetJobs(), such)
	}
	later := func(s *api.JobSubmit) bool {
		return hasWord(s.Recipe, unknownToVersion2) || needsMeasured(s, part.GetSweep().GetPlan())
	}
	switch {
	case e.GetDataCommit().GetPlace() != "", has(func(s *api.JobSubmit) bool { return hasWord(s.Recipe, unknownToVersion3) }):
		return 5
	case e.GetTokensEnable() != nil: // the other entries about tokens come after it
		return 4
	case has(later):
		return 3
	case kind != nil && kind.Number() > m.Descriptor().Fields().ByName("cluster_upgrade").Number():
		return 2
	}
	return 1
}

// newCourse returns the course of a new job, or nil if some replicas may not keep one.
func (c *FSM) newCourse() *api.Course {
	if c.state.Version < 4 {
		return nil
	}
	return &api.Course{}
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
