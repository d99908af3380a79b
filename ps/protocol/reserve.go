package protocol

import (
	"cmp"
	"slices"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/system/logs"
	"convoy/job"
)

// auditors is how many workers a job with audits keeps: the third one decides.
const auditors = 3

// reserve are the healthy workers that get no blocks, because they would not help. Unless
// another job needs them, they follow this one, and can replace a lost worker immediately.
type reserve struct {
	sizing  sizing
	fleet   []string // the workers that it was measured for
	resting []string // those in reserve

	enough  int           // workers that were as fast as more, 0 if unknown
	foundAt time.Duration // when that last held
}

func newReserve(r job.Recipe, submit *api.JobSubmit) reserve {
	return reserve{sizing: sizing{batch: r.Batch, least: leastKept(submit), most: r.MicroBatches / r.Unit()}}
}

// leastKept is how many workers a job keeps even if fewer would be as fast.
func leastKept(submit *api.JobSubmit) int {
	if submit.Audit > 0 {
		return max(auditors, int(submit.WorkersMin))
	}
	return max(1, int(submit.WorkersMin))
}

// helps is how many workers make the job faster. Other jobs may take the rest, and the job does
// not ask for them again until a new measurement is due.
func (r *reserve) helps(now time.Duration) int {
	if r.enough > 0 && now-r.foundAt < trialEvery*sizingTime {
		return r.enough
	}
	return r.sizing.most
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
		s.out.Note(logs.Event("scaling measured", zap.Int("step", s.collect.step)), "step %d: %s", s.collect.step, z)
	}
	if z.limit > 0 && !z.trying {
		r.enough, r.foundAt = z.limit, s.out.Now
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
