package protocol

import (
	"cmp"
	"slices"

	"convoy/api"
	"convoy/job"
)

// auditors is how many workers a job with audits keeps: the third one decides.
const auditors = 3

// reserve are the healthy workers that get no blocks, because they would not help. They still
// follow the job, so they can replace a lost worker immediately.
type reserve struct {
	sizing  sizing
	fleet   []string // the workers that it was measured for
	resting []string // those in reserve
}

func newReserve(r job.Recipe, submit *api.JobSubmit) reserve {
	z := sizing{batch: r.Batch, least: max(1, int(submit.WorkersMin)), most: r.MicroBatches / r.Unit()}
	if submit.Audit > 0 {
		z.least = max(z.least, auditors)
	}
	return reserve{sizing: z}
}

// active returns the workers of a fleet that get blocks. Another fleet is measured again.
func (r *reserve) active(fleet []string) []string {
	if !slices.Equal(fleet, r.fleet) {
		r.fleet, r.resting = slices.Clone(fleet), nil
		r.sizing.reset()
	}
	return slices.DeleteFunc(fleet, func(id string) bool { return slices.Contains(r.resting, id) })
}

// resize measures the step that is being published, and reports whether other workers get
// blocks from the next one on. The slowest ones go into the reserve.
func (s *scheduler) resize() (changed bool) {
	if s.evaluates() || s.publishedAt <= s.plan.at || s.step.arithmetic == 0 {
		return false
	}
	r, z := &s.reserve, &s.reserve.sizing
	s.eligible() // the fleet may have changed since the last tick
	before := z.limit
	if z.add(cost{len(s.plan.assigned), s.out.Now - s.publishedAt, s.step.arithmetic}) {
		s.out.Note("step %d: %s", s.collect.step, z)
	}
	if z.limit == before {
		return false
	}
	workers, _ := s.rate(r.fleet)
	slices.SortStableFunc(workers, func(a, b rated) int { return cmp.Compare(a.each, b.each) })
	r.resting = nil
	for i, w := range workers {
		if z.limit > 0 && i >= z.limit {
			r.resting = append(r.resting, w.id)
		}
	}
	return true
}
