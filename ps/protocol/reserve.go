package protocol

import (
	"cmp"
	"math"
	"slices"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/cluster/steptime"
	"convoy/internal/lists"
	"convoy/internal/system/logs"
	"convoy/job"
	"convoy/ps/division"
)

// auditors is how many workers a job with audits keeps: the third one decides.
const auditors = 3

// A worker in reserve replaces one with blocks if it is this much faster.
const (
	swapWithState    = 1.5
	swapWithoutState = 2
)

// reserve are the healthy workers that get no blocks, because the job has no more of them, or
// because they would not help. standby.go says which of them follow the job all the same.
type reserve struct {
	sizing   sizing
	summed   int      // most workers that may be active, because the leader adds their gradients; 0: any
	recalled bool     // all workers are active until the next measurement
	fleet    []string // the workers that it was measured for
	resting  []string // those in reserve, the most useful first

	enough  int           // workers that were as fast as more, 0 if unknown
	foundAt time.Duration // when that last held
}

func newReserve(r job.Recipe, submit *api.JobSubmit) reserve {
	least, most := leastKept(submit), steptime.Units(r)
	audited := int(math.Ceil(float64(submit.Audit) * float64(most)))
	return reserve{sizing: sizing{batch: r.Batch, least: least, most: most, useful: max(least, most+audited)}}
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

// keeps is how many workers may be active.
func (r *reserve) keeps() int {
	most := cmp.Or(r.summed, maxWorkers)
	if r.recalled {
		return most
	}
	return min(most, cmp.Or(r.sizing.limit, r.sizing.useful))
}

// limitSummed sets the most workers whose gradients the leader adds, where 0 is any number. It
// reports whether other workers are active then.
func (s *scheduler) limitSummed(most int) (changed bool) {
	r := &s.reserve
	if most >= len(s.workers) {
		most = 0
	}
	if most == r.summed {
		return false
	}
	r.summed = most
	s.eligible()
	resting := r.resting
	s.rest()
	return !slices.Equal(resting, r.resting)
}

// forget drops all measurements.
func (r *reserve) forget() {
	r.fleet, r.enough = nil, 0
	r.sizing.reset()
}

// active returns the workers of a fleet that are not in reserve. Another fleet is measured again,
// unless the job has too little arithmetic for any fleet.
func (s *scheduler) active(fleet []string) []string {
	r := &s.reserve
	if !slices.Equal(fleet, r.fleet) {
		if slices.ContainsFunc(r.fleet, func(id string) bool { return !inOrder(fleet, id) && s.team.excluded[id] == nil }) {
			s.team.lift(slower) // it may be as good as the one that is lost
		}
		r.fleet, r.sizing.fleet = slices.Clone(fleet), len(fleet)
		if !r.sizing.saturated() {
			r.sizing.reset()
		}
		s.rest()
	}
	resting := slices.Sorted(slices.Values(r.resting))
	return slices.DeleteFunc(fleet, func(id string) bool { return inOrder(resting, id) })
}

// inOrder reports whether a sorted list has a name.
func inOrder(ids []string, id string) bool {
	_, is := slices.BinarySearch(ids, id)
	return is
}

// rest puts the workers into the reserve that take longest for a share, with their links.
func (s *scheduler) rest() {
	r, b := &s.reserve, s.batchAt(s.plan.step)
	workers, _ := s.rate(r.fleet, s.plan.step)
	share := b.EvenShare(r.keeps())
	for i, w := range workers {
		if r.sizing.last.trivial() { // such speeds are mostly noise, and not worth a fetch of the state
			w.Each = r.sizing.last.step.Seconds() / float64(share)
		}
		workers[i].Each = b.Takes(w, share)
		if s.workers[w.ID].Hello.Reserve {
			workers[i].Each *= swapWithoutState
		} else if !inOrder(s.plan.workers, w.ID) {
			workers[i].Each *= swapWithState
		}
	}
	slices.SortStableFunc(workers, func(a, b division.Worker) int { return cmp.Compare(a.Each, b.Each) })
	r.resting = lists.Map(workers[min(r.keeps(), len(workers)):], func(w division.Worker) string { return w.ID })
}

// cost measures the step that is being published, and reports whether it is typical of the plan.
func (s *scheduler) cost() (c cost, typical bool) {
	if s.evaluates() || s.publishedAt <= s.plan.at || s.step.arithmetic == 0 || s.step.held {
		return c, false
	}
	s.eligible() // the fleet may have changed since the last tick
	fetches := slices.ContainsFunc(s.reserve.fleet, func(id string) bool { return s.workers[id].Hello.Reserve && !s.standsBy(id) })
	return cost{len(s.plan.assigned), s.out.Now - s.publishedAt, s.step.arithmetic}, !fetches
}

// resize takes the cost of a step, and reports whether other workers may be active from the next one on.
func (s *scheduler) resize(c cost) (changed bool) {
	r, z := &s.reserve, &s.reserve.sizing
	s.eligible()
	limit, count := z.limit, z.count
	z.allReduce = s.collect.allReduce
	if z.add(c) {
		s.out.Note(logs.Event("scaling measured", zap.Int("step", s.collect.step)), "step %d: %s", s.collect.step, z)
	}
	if z.limit > 0 && !z.trying {
		r.enough, r.foundAt = z.limit, s.out.Now
	}
	if z.limit == limit && z.count == count {
		return false
	}
	resting := r.resting
	r.recalled = false
	s.rest()
	return !slices.Equal(resting, r.resting)
}

// recall ends the reserve if a straggler has held up the step for long. The straggler may hang,
// and may be the only active worker.
func (s *scheduler) recall(late string) {
	limit := behindAfter + 2*s.patience(late, s.expected(late, s.plan.assigned.Of(late)))
	if !s.live.passed(s.began(), limit) {
		return
	}
	if len(s.reserve.resting) > 0 {
		s.reserve.forget()
		s.reserve.recalled = true
	} else if len(s.plan.workers) == 1 {
		clear(s.team.excluded)
	}
}
