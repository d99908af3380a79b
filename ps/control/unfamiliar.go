package control

import "convoy/api"

// recordOutOfDistributionCount applies a JobUnfamiliar entry. It records how
// many unlabelled examples a distillation job leaves out of training because
// its teacher model finds them unfamiliar (out of distribution).
func (c *FSM) recordOutOfDistributionCount(u *api.JobUnfamiliar) {
	if c.jobs.find(u.Job) == nil {
		return
	}
	r := c.jobs.cloneForUpdate(u.Job)
	r.Unfamiliar = u.Examples
	c.jobs.put(r)
}
