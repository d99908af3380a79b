package auto

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"convoy/internal/data/core"
	"convoy/internal/lists"
	"convoy/internal/numeric/fmath"
	"convoy/internal/target"
	"convoy/job"
)

// A trial trains on fewer images than the job, and a probe trains fewer layers. So the scores are first converted
// to the errors that the jobs are expected to have. An error falls with a power of the number of training
// images (Hestness et al., "Deep learning scaling is predictable, empirically", 2017), and it falls faster if all
// layers train.
const (
	frozenExponent, trainedExponent = 0.1, 0.2
	// tuningFactor is the share of a probe's error that remains after all layers have trained on the same images.
	// It is lower for regression, because features that were learned for classes say little about counts and sizes.
	tuningFactor, regressionTuningFactor = 0.92, 0.7

	// An expected error ties with the lowest one if it is at most tieFactor times that, plus tieShare for a metric
	// that goes from 0 to 1.
	tieFactor, tieShare = 1.02, 0.002
	// A network from scratch gets no second fold if the first gives hopelessFactor times the lowest expected error,
	// even after one standard error is subtracted.
	hopelessFactor = 1.15
)

// A metric is what the candidates are compared by.
type metric struct{ target.Metric }

// metricFor returns the leading metric of a set, or the balanced accuracy for a job that cares about rare classes.
func metricFor(typed job.File, m core.Manifest) metric {
	balances := !typed.ClassWeights.IsZero() || typed.Sampling == job.SamplingBalanced || typed.Positive != ""
	if balances && m.Kind().Measures(job.MetricBalancedAccuracy) {
		return metric{target.MetricNamed(job.MetricBalancedAccuracy)}
	}
	return metric{target.MetricNamed(m.Kind().Leading(m.Classes))}
}

// errorOf converts a value of the metric to one that is 0 for a perfect model. A value that is undefined, such as
// the R² of constant targets, counts as the worst.
func (m metric) errorOf(value float64) float64 {
	switch {
	case math.IsNaN(value):
		return math.MaxFloat32
	case m.Lower:
		return value
	case m.Share:
		return 1 - value
	}
	return math.Sqrt(1 - value) // R² becomes the RMSE relative to that of a constant guess
}

// standardError estimates how much an error varies between samples of so many images.
func (m metric) standardError(e float64, images int) float64 {
	if m.Share && e <= 1 {
		return math.Sqrt(e * (1 - e) / float64(images))
	}
	return e / math.Sqrt(float64(images))
}

// expectedError returns the error that a candidate with a score will probably have after its job.
func expectedError(k *candidate, s *sample, m metric) float64 {
	return extrapolate(k, m.errorOf(k.score.value), k.score.trainedOn, s, m)
}

// extrapolate converts the error e of a candidate's trial, whose models have trained on some images, to that of its job.
func extrapolate(k *candidate, e float64, trainedOn int, s *sample, m metric) float64 {
	exponent, factor := frozenExponent, 1.0
	if k.trainsAllLayers() {
		exponent = trainedExponent
	}
	if k.trainsAllLayers() && k.backbone != nil {
		factor = regressionTuningFactor
		if m.Share {
			factor = tuningFactor
		}
	}
	factor *= fmath.Exp(exponent * fmath.Log(float64(trainedOn)/float64(s.ofImages)))
	if m.Share { // the factor applies to the odds of an error, so a network that has learned nothing gains nothing
		reduced := float64(factor * min(e, 1))
		return reduced / (reduced + (1 - min(e, 1)))
	}
	return factor * e
}

func scored(candidates []*candidate) []*candidate {
	return lists.Where(candidates, func(k *candidate) bool { return k.score.images > 0 })
}

// isHopeless reports whether a candidate is so far behind one of the others that its remaining folds cannot make it win.
func isHopeless(k *candidate, soFar score, others []*candidate, s *sample, m metric) bool {
	e := m.errorOf(soFar.value)
	optimistic := extrapolate(k, max(0, e-m.standardError(e, soFar.images)), soFar.trainedOn, s, m)
	return slices.ContainsFunc(scored(others), func(other *candidate) bool { return optimistic > hopelessFactor*expectedError(other, s, m) })
}

// decide returns the candidate with the lowest expected error, or the cheapest one that ties with it. reason is a
// clause for the user.
func decide(entrants []*candidate, s *sample, m metric) (winner *candidate, reason string) {
	tried := scored(entrants)
	switch {
	case len(entrants) == 1:
		return entrants[0], "it is the only candidate that suits the job"
	case len(tried) == 0:
		return entrants[0], "it is usually the best, and there are too few independent training images to compare the candidates"
	}
	expected := func(k *candidate) float64 { return expectedError(k, s, m) }
	best := slices.MinFunc(tried, func(a, b *candidate) int { return cmp.Compare(expected(a), expected(b)) })
	limit := float64(tieFactor * expected(best))
	if m.Share {
		limit += tieShare
	}
	tied := lists.Where(tried, func(k *candidate) bool { return expected(k) <= limit })
	winner = slices.MinFunc(tied, func(a, b *candidate) int { return cmp.Compare(a.multiplyAdds, b.multiplyAdds) })
	outscored := slices.ContainsFunc(tried, func(k *candidate) bool { return m.errorOf(k.score.value) < m.errorOf(winner.score.value) })
	switch {
	case !outscored:
		return winner, "it has the best score"
	case winner != best:
		return winner, "it is expected to be about as good as " + best.name() + ", and predicts faster"
	}
	return winner, fmt.Sprintf("it is expected to gain more than the others from the full training on %d images", s.ofImages)
}
