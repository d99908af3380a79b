package auto

import (
	"cmp"
	"fmt"
	"slices"

	"convoy/internal/lists"
	"convoy/internal/numeric/fmath"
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

// expectedError returns the error that a candidate with a score will probably have after its job.
func expectedError(k *candidate, m metric) float64 {
	return extrapolate(k, m.errorOf(k.score.value), k.score.trainedOn, m)
}

// extrapolate converts the error e of a candidate's trial, whose models have trained on some images, to that of its job.
func extrapolate(k *candidate, e float64, trainedOn int, m metric) float64 {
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
	factor *= fmath.Exp(exponent * fmath.Log(float64(trainedOn)/float64(k.sample.ofImages)))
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
func isHopeless(k *candidate, soFar score, others []*candidate, m metric) bool {
	e := m.errorOf(soFar.value)
	optimistic := extrapolate(k, max(0, e-m.standardError(e, soFar.images)), soFar.trainedOn, m)
	return slices.ContainsFunc(scored(others), func(other *candidate) bool { return optimistic > hopelessFactor*expectedError(other, m) })
}

// decide returns the candidate with the lowest expected error, or the cheapest one that ties with it. reason is a
// clause for the user.
func decide(entrants []*candidate, m metric) (winner *candidate, reason string) {
	tried := scored(entrants)
	switch {
	case len(entrants) == 1:
		return entrants[0], "it is the only candidate that suits the job"
	case len(tried) == 0:
		return entrants[0], "it is usually the best, and there are too few independent training images to compare the candidates"
	}
	expected := func(k *candidate) float64 { return expectedError(k, m) }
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
		return winner, "it is expected to be about as good as " + best.describe() + ", and predicts faster"
	}
	return winner, fmt.Sprintf("it is expected to gain more than the others from the full training on %d images", winner.sample.ofImages)
}
