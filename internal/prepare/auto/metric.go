package auto

import (
	"cmp"
	"math"
	"strconv"

	"convoy/internal/data/core"
	"convoy/internal/evaluate/crossval"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
	"convoy/job"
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

// valueOf returns a metric of some predictions.
func valueOf(name string, p crossval.Predictions) float64 {
	pooled := p.Pooled()
	if name == measure.Accuracy { // which is not among the Values
		return pooled.Accuracy
	}
	return lists.Find(pooled.Values(), func(v measure.Value) bool { return v.Name == name }).Value
}

// A score is the result of a trial's cross-validation.
type score struct {
	value       float64 // of the comparison's metric
	images      int     // that were held out and predicted; 0 if there was no trial
	trainedOn   int     // the images that the model of one fold has trained on
	predictions crossval.Predictions
}

// littleSkill is the share of the way from guessing to a perfect result below which a network has learned little.
// For two classes that is a balanced accuracy of 87.5 %, and for ten classes one of 77.5 %.
const littleSkill = 0.75

// learnedLittle is false if there was no trial. It goes by the balanced accuracy, because a network that overlooks
// a rare defect can have a high accuracy.
func (s score) learnedLittle() bool {
	if s.images == 0 {
		return false
	}
	p := s.predictions
	if !p.Kind().Measures(job.MetricBalancedAccuracy) {
		return valueOf(p.Kind().Score(), p) < littleSkill
	}
	chance := 1 / float64(len(p.Classes))
	return (valueOf(job.MetricBalancedAccuracy, p)-chance)/(1-chance) < littleSkill
}

const (
	// One trial is clearly better than another if the difference exceeds this many standard errors. Chance does
	// that once in twenty times.
	clearDifference = 1.645
	// jackknifeBlocks is the number of parts of the held-out images from which a standard error is estimated.
	jackknifeBlocks = 25
)

// nearlyPerfect reports whether no other trial could be clearly better than s.
func (m metric) nearlyPerfect(s score) bool {
	e := m.errorOf(s.value)
	return e <= clearDifference*m.standardError(e, s.images)
}

// clearlyBetter compares two trials that have predicted the same images. It estimates the standard error of their
// difference by the jackknife, which works for every metric. A trial without predictions has diverged.
func (m metric) clearlyBetter(s, than score) bool {
	if s.images == 0 || than.images == 0 {
		return s.images > 0
	}
	blockOf, blocks := dealIntoBlocks(s.predictions.Examples)
	errorWithout := func(p crossval.Predictions, block int) float64 {
		all := p.Examples
		p.Examples = nil
		for i, e := range all {
			if blockOf[i] != block {
				p.Examples = append(p.Examples, e)
			}
		}
		return m.errorOf(valueOf(m.Name, p))
	}
	if blocks < 2 {
		return false
	}
	gain, squares := m.errorOf(than.value)-m.errorOf(s.value), 0.0
	for block := range blocks {
		deviation := errorWithout(than.predictions, block) - errorWithout(s.predictions, block) - gain
		squares += float64(deviation * deviation)
	}
	return gain > clearDifference*math.Sqrt(squares*float64(blocks-1)/float64(blocks))
}

// dealIntoBlocks returns the block of each example, and the number of blocks. A group stays in one block, because
// its examples are not independent.
func dealIntoBlocks(examples []crossval.Example) (blockOf []int, blocks int) {
	groups := map[string]int{}
	for i, e := range examples {
		name := cmp.Or(e.Group, "example "+strconv.Itoa(i))
		if _, seen := groups[name]; !seen {
			groups[name] = len(groups)
		}
		blockOf = append(blockOf, groups[name]%jackknifeBlocks)
	}
	return blockOf, min(len(groups), jackknifeBlocks)
}
