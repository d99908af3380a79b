package measure

import "math"

// This file tests whether two classifiers differ in accuracy on the same examples. The examples
// may come in groups, such as the images of one patient, within which errors are correlated.
//
// The test is the exact two-sided sign-flip permutation test on each group's sum of differences. For
// groups of one example it is McNemar's exact test. Results are bit-identical on every machine.

// SignificanceLevel is the significance level of the test. The interval has the confidence 1 − Level.
const SignificanceLevel = 0.05

// normalQuantile is the critical value of a normal distribution at SignificanceLevel.
const normalQuantile = 1.96

// A PairedGroup is a set of examples that is independent of all others.
type PairedGroup struct {
	Examples int
	Gain     int // right answers of the new classifier, minus those of the old one
}

// A PairedResult compares the new classifier with the old one.
type PairedResult struct {
	Difference float64 // of the accuracies; [SampleDesign.Difference] compares errors
	// Low and High are the confidence interval of the difference. It excludes 0 exactly if the result is
	// Significant.
	Low, High float64
	P         float64 // two-sided; values below about 1e-140 become 0
}

// Significant reports whether the test rejects equal accuracies.
func (r PairedResult) Significant() bool { return r.P <= SignificanceLevel }

// PairedTest compares two classifiers on groups that have at least one example in all.
func PairedTest(groups []PairedGroup) PairedResult {
	var s sums
	for _, g := range groups {
		s.add(g)
	}
	null := signFlips(groups)
	r := PairedResult{Difference: s.gain / s.examples, P: null.twoSided(int(math.Abs(s.gain)))}

	// The interval inverts the score test. Its critical value comes from the exact distribution, so that
	// both tests decide alike about a difference of 0. That of few groups can be too small for other differences.
	deviation := math.Sqrt(max(1, s.gainSquares))
	critical := float64(null.criticalSum()) / deviation
	if !r.Significant() || math.Abs(s.gain)/deviation > normalQuantile {
		critical = max(critical, normalQuantile)
	}
	switch {
	case !r.Significant():
		r.Low, r.High = s.edge(min(r.Difference, 0), -1, critical), s.edge(max(r.Difference, 0), 1, critical)
	case r.Difference > 0:
		r.Low, r.High = s.edge(r.Difference, 0, critical), s.edge(r.Difference, 1, critical)
	default:
		r.Low, r.High = s.edge(r.Difference, -1, critical), s.edge(r.Difference, 0, critical)
	}
	return r
}

// sums are taken over the groups.
type sums struct{ examples, gain, exampleSquares, gainSquares, products float64 }

func (s *sums) add(g PairedGroup) {
	n, gain := float64(g.Examples), float64(g.Gain)
	s.examples += n
	s.gain += gain
	s.exampleSquares += float64(n * n)
	s.gainSquares += float64(gain * gain)
	s.products += float64(n * gain)
}

// accepts is the score test of a true difference d. Its variance is Σ (gain − d·examples)², but at least
// the smallest one that independent examples can have. So classifiers that always agree still get an interval.
func (s sums) accepts(d, critical float64) bool {
	variance := s.gainSquares - float64(2*d*s.products) + float64(d*d*s.exampleSquares)
	variance = max(variance, s.examples*math.Abs(d)*(1-math.Abs(d)))
	return math.Abs(s.gain-float64(d*s.examples)) <= critical*math.Sqrt(variance)
}

// edge bisects between an accepted difference and a limit, and returns the last accepted one.
func (s sums) edge(accepted, limit, critical float64) float64 {
	if s.accepts(limit, critical) {
		return limit
	}
	for range 60 {
		if middle := float64((accepted + limit) / 2); s.accepts(middle, critical) {
			accepted = middle
		} else {
			limit = middle
		}
	}
	return accepted
}
