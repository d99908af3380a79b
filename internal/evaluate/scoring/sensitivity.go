package scoring

import (
	"context"
	"fmt"
	"math"
	"slices"

	"convoy/internal/data/core"
	"convoy/internal/formats/classnames"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/text"
)

// FewestPositives returns how many held-out images of the positive class ReachSensitivity needs.
func FewestPositives(sensitivity float64) int {
	return max(1, int(math.Ceil((1-rounding)/(1-sensitivity)))-1)
}

// HighestSensitivity returns the sensitivity for which a number of positive images is just enough.
func HighestSensitivity(positives int) float64 { return float64(1000*positives/(positives+1)) / 1000 }

// SplitForSensitivity returns the held-out split of a set that chooses the threshold for a sensitivity, and the number
// of its examples in each class. That is SplitToCalibrate, unless only the test split has enough positive ones.
func SplitForSensitivity(ctx context.Context, set *core.Set, positive string, wanted float64) (split string, positives, negatives int, err error) {
	m := core.AmendedManifest(set)
	class := classnames.List{Names: m.NamesOfClasses()}.Match([]string{positive})[0]
	for _, candidate := range slices.Compact([]string{SplitToCalibrate(m), core.SampleSplit(m)}) {
		labels, err := set.Labels(ctx, candidate)
		if err != nil {
			return "", 0, 0, err
		}
		found := len(lists.Where(labels, func(label int32) bool { return label == class }))
		if split == "" || found > positives && len(labels) >= FewestToCalibrate && candidate != core.Train {
			split, positives, negatives = candidate, found, len(labels)-found
		}
		if positives >= FewestPositives(wanted) {
			break
		}
	}
	return split, positives, negatives, nil
}

// mayMiss returns how many of n positive examples a threshold may miss. It is negative if they are too few.
//
// A new positive falls into each of the n + 1 gaps between their scores equally often. So a threshold below
// all but m of them has an expected sensitivity of at least 1 − (m + 1) ÷ (n + 1), whatever the
// distribution of the scores. This is the quantile of split conformal prediction.
func mayMiss(n int, sensitivity float64) int {
	return min(n, int(float64(float64(n+1)*(1-sensitivity))+rounding)) - 1
}

// rounding makes up for a product such as 10 × (1 − 0.9), which falls short of 1.
const rounding = 1e-9

// thresholdFor returns a threshold that at most misses of the positive scores do not exceed. Both lists
// are sorted. The threshold goes lower as long as that adds no false positive, and lies halfway between two scores.
func thresholdFor(positives, negatives []float64, misses int) float64 {
	rejected, _ := slices.BinarySearch(negatives, positives[misses])
	if rejected == 0 {
		return positives[0] - 1
	}
	below := negatives[rejected-1]
	return (below + lists.Find(positives, func(score float64) bool { return score > below })) / 2
}

// ReachSensitivity gives a network with a positive class the threshold whose expected sensitivity on new
// images is at least the wanted one.
func (t *Network) ReachSensitivity(wanted float64, on Scored) error {
	var leads [2][]float64 // of the positive class's score, by the true class
	positive, negative := *t.positive, 1-*t.positive
	for _, e := range on.Examples {
		leads[e.Classes[0]] = append(leads[e.Classes[0]], float64(e.Scores[positive])-float64(e.Scores[negative]))
	}
	n := len(leads[positive])
	misses := mayMiss(n, wanted)
	switch {
	case misses < 0:
		lower := fmt.Sprintf("lower it to %v, or ", HighestSensitivity(n))
		return fmt.Errorf("it needs at least %d held-out images of %q, and the fit has %d: %sname a folder with --data that has so many, and images of %q, none of which has trained the model%s",
			FewestPositives(wanted), t.names[positive], n, text.If(n > 0, lower), t.names[negative], t.orFolds())
	case len(leads[negative]) == 0:
		return fmt.Errorf("the fit has no image of %q, so the specificity would be unknown: name images of both classes with --data", t.names[negative])
	}
	slices.Sort(leads[positive])
	slices.Sort(leads[negative])
	t.setLead(thresholdFor(leads[positive], leads[negative], misses), on.Source)
	t.wantedSensitivity = wanted
	return nil
}

// orFolds ends the advice on too few held-out images. An update cannot have folds, because its initial weights have
// seen the images.
func (t *Network) orFolds() string {
	return text.If(!t.Recipe.CrossValidates(), "; or hold out all images with `coordinator train --folds 5`, which must not start from an earlier run")
}

// RatesOn returns the sensitivity and the specificity of the positive class, and the number of its examples.
// design is as for Diagnose.
func (t *Network) RatesOn(on Scored, design *measure.SampleDesign) (_ Rates, positives int) {
	var a answers
	counts := make([]measure.Class, len(t.names))
	for _, e := range on.Examples {
		predicted := t.Decoder().Decode(e.Scores).Classes
		a.add(e.Classes, predicted)
		countAnswer(counts, e.Classes, predicted)
	}
	return a.ratesOf(int32(*t.positive), counts[*t.positive], design), counts[*t.positive].Examples
}
