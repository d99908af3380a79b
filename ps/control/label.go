package control

import (
	"convoy/api"
	"convoy/job"
)

// updateLabels changes a job's tags and notes. The leader has checked them, but two entries may
// together exceed the number of tags.
func (c *FSM) updateLabels(l *api.JobLabel) {
	r := c.jobs.cloneForUpdate(l.Job)
	if r == nil {
		return
	}
	labels := job.Metadata{Tags: r.Tags, Notes: r.Notes}.With(l.Add, l.Remove, l.Notes)
	if len(labels.Tags) <= job.MaxTags {
		r.Tags, r.Notes = labels.Tags, labels.Notes
		c.jobs.updateIndexes(r) // not a Change: the replica would log the job's end again
	}
}
