package control

import (
	"fmt"
	"regexp"

	"convoy/api"
)

// AcceptsUpdates reports whether a job's priority and maximum of workers can
// still change. They can for a failed job too, because it may be resumed.
func AcceptsUpdates(r *api.JobRecord) bool {
	return r != nil && (!r.Phase.Ended() || r.Phase == api.Phase_PHASE_FAILED)
}

// updateJobScheduling applies a JobUpdate entry to a job and its
// cross-validation fold jobs. The entry is ignored if the job's count of updates
// (UpdateTurn) has changed since the user's request.
func (c *FSM) updateJobScheduling(u *api.JobUpdate) {
	named := c.jobs.find(u.Job)
	if !AcceptsUpdates(named) || named.UpdateTurn != u.UpdateTurn {
		return
	}
	for _, old := range append([]*api.JobRecord{named}, c.dependentFoldJobs(u.Job)...) {
		r := c.jobs.cloneForUpdate(old.Submit.Job)
		r.UpdateTurn++
		applySettings(r.Submit, u)
		if r.Active {
			c.jobs.put(r)
		} else {
			// Do not list the record in the entry's Change. The replica would
			// otherwise log the job's pause or failure a second time.
			c.jobs.updateIndexes(r)
		}
	}
	c.jobs.queueRevision++
}

// applySettings copies an update's settings into a job's submission. It also
// writes them into the job file, from which queries and comparisons read a
// job's settings. The recipe has none of these settings, so its digest stays.
func applySettings(s *api.JobSubmit, u *api.JobUpdate) {
	if u.Priority != nil {
		s.Priority = *u.Priority
		s.JobFile = priorityLine.ReplaceAll(s.JobFile, nil)
		if s.Priority != 0 {
			s.JobFile = fmt.Appendf(s.JobFile, "priority: %d\n", s.Priority)
		}
	}
	if u.WorkersMax != nil {
		s.WorkersMax = *u.WorkersMax
		// A job with a minimum above its maximum could never start, and its job
		// file would be invalid.
		if s.WorkersMax > 0 {
			s.WorkersMin = min(s.WorkersMin, s.WorkersMax)
		}
		s.JobFile = workersLines.ReplaceAll(s.JobFile, fmt.Appendf(nil, "workers:\n  min: %d\n  max: %d\n", s.WorkersMin, s.WorkersMax))
	}
}

// These patterns match the lines of a resolved job file, as job.File.YAML has
// written them in every release. The FSM edits the text instead of parsing and
// writing the file, because replicas of different releases must get the same
// bytes.
var (
	priorityLine = regexp.MustCompile(`(?m)^priority: .*\n`)
	workersLines = regexp.MustCompile(`(?m)^workers:.*\n(  .*\n)*`)
)
