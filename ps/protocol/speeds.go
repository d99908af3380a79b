package protocol

import (
	"cmp"
	"slices"
	"time"

	"convoy/cluster/steptime"
	"convoy/internal/lists"
	"convoy/internal/numeric/tree"
	"convoy/ps/division"
)

const (
	// wireSpeed is the assumed bandwidth of a carrier, in bytes per second, until it has
	// carried enough to be measured.
	wireSpeed = 1e9
	// farOff is the factor beyond which a measurement is an outlier.
	farOff = 2
	// guessAtLeast is the shortest time that is guessed: a first step also loads and allocates.
	guessAtLeast = time.Second
)

// speed is how fast a worker has been lately: the seconds that an example costs it, in
// training steps and in evaluations; 0 while unknown. The worker measures it, so time in
// queues does not count.
type speed struct {
	train, evaluate float64
	best            float64       // the lowest train so far
	updates         int           // the first ones weigh more, because a first step also loads and allocates
	outlier         float64       // the last measurement of train if it was far off, else 0
	at              time.Duration // when train was last measured
	// patience is how often the worker beat a helper that was asked for its block, less how
	// often a helper beat it; 0 to maxPatience.
	patience  int
	overtaken bool // a helper has beaten it to its last share
}

func (s *speed) of(evaluation bool) *float64 {
	if evaluation {
		return &s.evaluate
	}
	return &s.train
}

// add takes a measurement. One long pause does not make a worker slow, but two measurements in a
// row that are both far off replace what was known.
func (s *speed) add(now time.Duration, evaluation bool, each float64) {
	if !evaluation {
		s.at = now
	}
	known := s.of(evaluation)
	if *known == 0 {
		*known = each
		return
	}
	before := s.outlier
	s.outlier = 0
	switch higher, lower := min(each, before), max(each, before); {
	case evaluation || each < farOff**known && *known < farOff*each:
	case higher > *known:
		*known = higher
		return
	case before > 0 && lower < *known:
		*known = lower
		return
	default:
		s.outlier = each
	}
	s.updates = min(s.updates+1, 7)
	*known += float64((min(each, 4**known) - *known) / float64(1+s.updates))
}

func (s *scheduler) evaluates() bool { return s.collect.seq.At(s.collect.step).Evaluation }

// examples is the number of the step's examples in some blocks.
func (s *scheduler) examples(blocks []tree.Node) (n int) {
	for _, b := range blocks {
		n += s.collect.examples(b)
	}
	return n
}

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
	speed := cmp.Or(s.collect.speed, wireSpeed)
	return float64(4*s.collect.form.Sums) / speed
}

// exchanged estimates the links' bandwidth from the time that an all-reduce took after the
// last result. The busiest link has carried the nodes of one worker and about one mean.
func (s *scheduler) exchanged(took time.Duration) {
	most := 0
	for _, a := range s.plan.assigned {
		most = max(most, len(a.Blocks))
	}
	if took > 0 && s.plan.at <= s.step.begun {
		s.collect.addSpeed(float64(4*s.collect.form.Sums*(most+1)) / took.Seconds())
	}
}

// measure takes the time that a worker has computed as what it needs for its block. If that
// is 0, the time since the step began stands in for it.
func (s *scheduler) measure(a division.Share, computed time.Duration) {
	w := s.workers[a.Worker]
	examples := s.examples(a.Blocks)
	// A worker that a helper has beaten twice in a row is slow, whichever plan it followed.
	if w == nil || examples == 0 || s.plan.divided > s.step.begun && (s.step.done[a.Worker] || !w.speed.overtaken) { // it may have had results before this plan
		return
	}
	if s.sharesFeatures(s.collect.form) { // the step may have waited for minutes
		return
	}
	took := computed.Seconds()
	if computed <= 0 && s.step.again[a.Worker] == nil { // a lost message says nothing of it
		took = s.computingFor().Seconds()
		took = max(took-float64(s.transferTime()*float64(len(a.Blocks))), took/4)
	}
	if took <= 0 {
		return
	}
	each := took / float64(examples)
	if !s.evaluates() && inOrder(s.plan.sampled, a.Worker) {
		if !s.step.done[a.Worker] { // a helper was faster, so this is a lower bound
			each = max(each, w.speed.train)
		}
		w.speed.train = 0
	}
	w.speed.add(s.out.Now, s.evaluates(), each)
	w.speed.best = min(cmp.Or(w.speed.best, w.speed.train), w.speed.train)
}

// untimed reports whether a worker's speed is unknown or has expired.
func (s *scheduler) untimed(id string) bool {
	speed := s.workers[id].speed
	return speed.train == 0 || speed.at+2*s.lastStep < s.roles.SpeedsExpiredAt()
}

// toSample returns the workers that get the smallest share until their speeds are known. They were spares,
// or late with their first share. They may still be slow, and a whole share would then hold up the step.
func (s *scheduler) toSample(ids []string) []string {
	sampled := lists.Where(ids, func(id string) bool {
		w := s.workers[id]
		if w.speed.train == 0 && w.speed.overtaken {
			return true
		}
		expired := s.untimed(id) && w.joinedAt < s.roles.SpeedsExpiredAt()
		return expired && (s.plan.assigned.BlocksOf(id) == nil || inOrder(s.plan.sampled, id))
	})
	if len(sampled) == len(ids) {
		return nil
	}
	return sampled
}

// expected is how long a worker should take for some blocks of the step. One that has not
// been measured counts as the slowest. While none has been, the results of this step give a guess.
// Without any it is 0.
func (s *scheduler) expected(id string, blocks []tree.Node) time.Duration {
	evaluation := s.evaluates()
	if others := s.roles.Baseline().Compute; others > 0 && !evaluation && inOrder(s.plan.sampled, id) { // it is late, and of no use, once the others' step is over
		return others*6/5/lateFactor + time.Millisecond
	}
	each := 0.0
	if w := s.workers[id]; w != nil {
		each = *w.speed.of(evaluation)
	}
	if each == 0 {
		for _, w := range s.workers {
			each = max(each, *w.speed.of(evaluation))
		}
	}
	examples := s.examples(blocks)
	if each == 0 && s.step.each == 0 {
		return 0
	} else if each == 0 {
		return max(guessAtLeast, s.step.each*time.Duration(examples))
	}
	return time.Duration((float64(each*float64(examples)) + float64(s.transferTime()*float64(len(blocks)))) * float64(time.Second))
}

// rate returns the seconds that a micro-batch of a training step costs each worker. One
// that has not been measured counts as average. known is false while none has been.
func (s *scheduler) rate(ids []string, step int) (workers []division.Worker, known bool) {
	var measured []float64
	for _, id := range ids {
		if each := s.workers[id].speed.train; each > 0 {
			measured = append(measured, each)
		}
	}
	slices.Sort(measured)
	usual := 1.0
	if len(measured) > 0 {
		usual = measured[(len(measured)-1)/2]
	}
	perBatch := float64(s.job.Recipe.Batch) / float64(s.job.Recipe.MicroBatches)
	for _, id := range ids {
		w := s.describe(id, step)
		w.SecondsPerMicroBatch = cmp.Or(s.workers[id].speed.train, usual) * perBatch
		workers = append(workers, w)
	}
	return workers, len(measured) > 0
}

// describe returns all that a plan for a step needs to know of a worker, except its speed.
func (s *scheduler) describe(id string, step int) division.Worker {
	w := s.workers[id]
	return division.Worker{
		ID: id, MaxBlockSize: int(w.Heartbeat.Widest), NeedsContiguousShare: !w.Heartbeat.Ranges,
		Link: slowSeconds(s.prober.links.of(id), s.bytesOfSums(step)), Reachability: s.reach.port(id), OnLeaderHost: s.prober.links.local(id),
	}
}

// bytesOfSums is the size on the wire of the sums of a step's gradient.
func (s *scheduler) bytesOfSums(step int) float64 {
	return float64(steptime.FloatBytes(s.job.Recipe.BFloat16()) * max(1, s.forms().ForStep(step).Sums))
}
