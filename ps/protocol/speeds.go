package protocol

import (
	"slices"
	"time"

	"convoy/internal/cluster/state"
)

const (
	// wireSpeed is the assumed speed of a carrier, in bytes a second, until it has carried
	// enough to be measured.
	wireSpeed = 1e9
	// speedLasts is how long a measurement is used for a worker that is given no blocks.
	// After that it is tried again.
	speedLasts = 30 * time.Second
)

// speed is how fast a worker has been lately: the seconds that an example costs it, in
// training steps and in evaluations; 0 while unknown. The worker measures it, so time in
// queues does not count.
type speed struct {
	train, evaluate float64
	at              time.Duration // when it was last measured
	// patience is how often the worker beat a helper that was asked for its block, less how
	// often a helper beat it; 0 to maxPatience.
	patience int
}

func (s *speed) of(evaluation bool) *float64 {
	if evaluation {
		return &s.evaluate
	}
	return &s.train
}

// add takes a measurement. One long pause does not make a worker slow.
func (s *speed) add(now time.Duration, evaluation bool, each float64) {
	s.at = now
	known := s.of(evaluation)
	if *known == 0 {
		*known = each
		return
	}
	*known += (min(each, 4**known) - *known) / 8
}

func (s *scheduler) evaluates() bool { return s.collect.seq.At(s.collect.step).Evaluation }

// transferTime is how many seconds a node of the step takes to arrive.
func (s *scheduler) transferTime() float64 {
	if s.evaluates() {
		return 0
	}
	return s.transferTimeOfSums()
}

// transferTimeOfSums is that of a training step's node without the rows of its examples, which
// count as part of what an example costs.
func (s *scheduler) transferTimeOfSums() float64 {
	speed := s.collect.speed
	if speed == 0 {
		speed = wireSpeed
	}
	return float64(4*s.collect.form.Sums) / speed
}

// exchanged takes the speed of the links from the time that an exchange took after the last
// result. The busiest link has carried the nodes of one worker and about one mean.
func (s *scheduler) exchanged(took time.Duration) {
	most := 0
	for _, a := range s.plan.assigned {
		most = max(most, nodes(a.low, a.high))
	}
	if took > 0 && s.plan.at <= s.step.begun {
		s.collect.addSpeed(float64(4*s.collect.form.Sums*(most+1)) / took.Seconds())
	}
}

// measure takes the time that a worker has computed as what it needs for its block. If that
// is 0, the time since the step began stands in for it.
func (s *scheduler) measure(a assignment, computed time.Duration) {
	w := s.workers[a.worker]
	examples := state.Examples(s.collect.seq, s.collect.step, a.low, a.high)
	if w == nil || examples == 0 || s.plan.at > s.step.begun { // it may have had results before this plan
		return
	}
	took := computed.Seconds()
	if computed <= 0 && s.step.again[a.worker] == nil { // a lost message says nothing of it
		took = (s.out.Now - s.began()).Seconds()
		took = max(took-s.transferTime()*float64(nodes(a.low, a.high)), took/4)
	}
	if took > 0 {
		w.speed.add(s.out.Now, s.evaluates(), took/float64(examples))
	}
}

// expected is how long a worker should take for [low, high) of the step. One that has not
// been measured counts as the slowest. It is 0 while none has been.
func (s *scheduler) expected(id string, low, high int) time.Duration {
	evaluation := s.evaluates()
	each := 0.0
	if w := s.workers[id]; w != nil {
		each = *w.speed.of(evaluation)
	}
	if each == 0 {
		for _, w := range s.workers {
			each = max(each, *w.speed.of(evaluation))
		}
	}
	if each == 0 {
		return 0
	}
	examples := state.Examples(s.collect.seq, s.collect.step, low, high)
	return time.Duration((each*float64(examples) + s.transferTime()*float64(nodes(low, high))) * float64(time.Second))
}

// rate returns the seconds that a micro-batch of a training step costs each worker. One
// that has not been measured counts as average. known is false while none has been.
func (s *scheduler) rate(ids []string) (workers []rated, known bool) {
	var measured []float64
	for _, id := range ids {
		speed := &s.workers[id].speed
		if s.out.Now-speed.at > speedLasts {
			speed.train = 0
		}
		if speed.train > 0 {
			measured = append(measured, speed.train)
		}
	}
	slices.Sort(measured)
	perBatch := float64(s.job.Recipe.Batch) / float64(s.job.Recipe.MicroBatches)
	for _, id := range ids {
		each := s.workers[id].speed.train
		if each == 0 && len(measured) > 0 {
			each = measured[(len(measured)-1)/2]
		}
		workers = append(workers, rated{id, each * perBatch})
	}
	return workers, len(measured) > 0
}
