package control

import (
	"convoy/api"
	"convoy/job"
)

// updateJobTagsAndNotes applies a JobLabel entry, which changes a job's tags and notes.
// It ignores the entry if the job would have more than job.MaxTags tags. The
// leader checks each entry before proposing it, but two concurrent entries can
// exceed the limit together.
func (c *FSM) updateJobTagsAndNotes(l *api.JobLabel) {
	r := c.jobs.cloneForUpdate(l.Job)
	if r == nil {
		return
	}
	labels := job.Metadata{Tags: r.Tags, Notes: r.Notes}.With(l.Add, l.Remove, l.Notes)
	if len(labels.Tags) <= job.MaxTags {
		r.Tags, r.Notes = labels.Tags, labels.Notes
		// Update the record without listing it in the entry's Change. If the
		// job has ended, the replica would otherwise log the job's end a second
		// time.
		c.jobs.updateIndexes(r)
	}
}
