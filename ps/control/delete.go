package control

import (
	"convoy/api"
)

// deleteJobs removes the jobs that have ended, and returns their IDs.
func (c *FSM) deleteJobs(d *api.JobDelete) (deleted []string) {
	for _, id := range d.Jobs {
		if r := c.jobs.find(id); r.GetPhase().Ended() && !c.sweepNeeds(r) {
			c.jobs.remove(r)
			c.trialDeleted(r)
			deleted = append(deleted, id)
		}
	}
	return deleted
}
