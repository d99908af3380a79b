package protocol

import (
	"cmp"
	"slices"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/system/logs"
	"convoy/job"
	"convoy/ps/division"
)

// auditors is how many workers a job with audits keeps: the third one decides.
const auditors = 3

// reserve are the healthy workers that get no blocks, because they would not help. During a
// trial they follow the job. After it they stand by: they keep its data, but no state, and take no
// gradients. To replace a lost worker they fetch the state.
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
// blocks or stand by from the next one on. The slowest ones go into the reserve.
func (s *scheduler) resize() (changed bool) {
	if s.evaluates() || s.publishedAt <= s.plan.at || s.step.arithmetic == 0 {
		return false
	}
	r, z := &s.reserve, &s.reserve.sizing
	s.eligible() // the fleet may have changed since the last tick
	if slices.ContainsFunc(r.fleet, func(id string) bool { return s.workers[id].Hello.Reserve && !slices.Contains(r.resting, id) }) {
		return false // it still fetches the state
	}
	before, tried := z.limit, z.trying
	if z.add(cost{len(s.plan.assigned), s.out.Now - s.publishedAt, s.step.arithmetic}) {
		s.out.Note(logs.Event("scaling measured", zap.Int("step", s.collect.step)), "step %d: %s", s.collect.step, z)
	}
	if z.limit > 0 && !z.trying {
		r.enough, r.foundAt = z.limit, s.out.Now
	}
	if z.limit == before {
		return z.trying != tried
	}
	workers, _ := s.rate(r.fleet)
	slices.SortStableFunc(workers, func(a, b division.Worker) int { return cmp.Compare(a.Each, b.Each) })
	r.resting = nil
	for i, w := range workers {
		if z.limit > 0 && i >= z.limit {
			r.resting = append(r.resting, w.ID)
		}
	}
	return true
}

// setStandby revises the plan if other workers stand by from a step on. Those of earlier releases
// cannot.
func (s *scheduler) setStandby(step int) {
	var ids []string
	for _, id := range s.reserve.resting {
		if !s.reserve.sizing.trying && s.workers[id].Hello.Ranges {
			ids = append(ids, id)
		}
	}
	if !slices.Equal(ids, s.plan.standby) {
		s.revise(step)
		s.plan.standby = ids
	}
}

func (s *scheduler) standsBy(id string) bool { return slices.Contains(s.plan.standby, id) }

// recall ends the reserve if a straggler has held up the step for long. The straggler may hang,
// and may be the only active worker.
func (s *scheduler) recall(late string) {
	limit := behindAfter + 2*s.patience(late, s.expected(late, s.plan.assigned.Of(late)))
	if len(s.reserve.resting) > 0 && s.live.passed(s.began(), limit) {
		s.reserve.fleet, s.reserve.enough = nil, 0
	}
}
