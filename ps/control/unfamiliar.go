package control

import "convoy/api"

// recordOutOfDistributionCount records how many unlabelled examples a job's teacher has kept out.
func (c *FSM) recordOutOfDistributionCount(u *api.JobUnfamiliar) {
	if c.jobs.find(u.Job) == nil {
		return
	}
	r := c.jobs.cloneForUpdate(u.Job)
	r.Unfamiliar = u.Examples
	c.jobs.put(r)
}
