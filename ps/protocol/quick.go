package protocol

import (
	"cmp"
	"time"
)

// quickSteps is the length of a quick measurement. It doubles after each trial that was slower.
const quickSteps = 12

// quickTrial tries the fewest workers as soon as steps have next to no arithmetic, like those of a
// head on cached features. Such a stage can be over before sizing has measured it once.
type quickTrial struct {
	steps  []cost
	before cost // the cost with more workers; zero outside a trial
	limit  int  // that of sizing before the trial

	slower  int           // trials that were
	tooMuch time.Duration // the arithmetic of all workers in a trial in which it mattered, or 0
}

// measure takes a step, and returns the median once it has enough of them.
func (q *quickTrial) measure(c cost) (median cost, done bool) {
	if q.steps = append(q.steps, c); len(q.steps) < quickSteps<<q.slower {
		return cost{}, false
	}
	median, q.steps = middle(q.steps), q.steps[:0]
	return median, true
}

// tryFewest takes a step, and reports whether a quick trial begins.
func (z *sizing) tryFewest(c cost) bool {
	if min(z.fleet, cmp.Or(z.limit, z.most)) <= z.least {
		return false
	}
	q := &z.quick
	median, done := q.measure(c)
	if !done || !median.trivial() || z.left <= quickSteps || q.tooMuch > 0 && median.allArithmetic() > q.tooMuch/2 {
		return false
	}
	q.before, q.limit = median, z.limit
	z.last, z.limit, z.trying = median, z.least, true
	return true
}

// judgeFewest takes a step of a quick trial, and reports whether the fewest workers are enough.
func (z *sizing) judgeFewest(c cost) bool {
	q := &z.quick
	median, done := q.measure(c)
	if !done {
		return false
	}
	before := q.before
	q.before, z.trying, z.limit = cost{}, false, q.limit
	switch {
	case !median.trivial(): // a number in between may be best
		q.tooMuch = before.allArithmetic()
	case median.step.Seconds() > asFast*before.step.Seconds():
		q.slower++
	default:
		z.reset()
		z.limit, z.count = z.least, firstTrial
		z.all, z.kept, z.last, z.fastest = before, median, median, median.step
		return true
	}
	return false
}
