package protocol

import (
	"slices"

	"convoy/cluster/bus"
)

// A worker that computes all of a step has the gradient itself. It leaves the job's subject, and
// the leader sends rows and heads to its inbox. It applies its own mean only if the row confirms it,
// and otherwise fetches the gradient like one that was lost.

// alone reports whether the plan gives a worker the whole sum as one node, and it can use that.
func (s *scheduler) alone(id string) bool {
	w, p := s.workers[id], s.plan.assigned
	return w != nil && w.Heartbeat.OwnSum && p.BlockCount() == 1 && p[0].Worker == id && w.fits(p[0].Blocks[0]) && s.plan.exchange.GetOwners() == 0
}

// takesRows reports whether a worker may have left the job's subject.
func (s *scheduler) takesRows(id string) bool {
	w := s.workers[id]
	return w.Job == s.job.ID && w.Heartbeat.Alone || s.alone(id) && s.collect != nil && s.collect.step > s.plan.step
}

// inboxes are those of the workers that take rows in place of gradients, in order.
func (s *scheduler) inboxes() (subjects []string) {
	for id := range s.workers {
		if s.takesRows(id) {
			subjects = append(subjects, bus.WorkerInbox(s.out.Cluster, id))
		}
	}
	slices.Sort(subjects)
	return subjects
}
