package measure

import (
	"math"
	"slices"

	"convoy/internal/numeric/fmath"
)

// A ROC is the receiver operating characteristic of one class against all others.
type ROC struct {
	positives, negatives float64
	steps                []step // the highest scores first
}

// A step is a straight piece of the curve. Its examples are all positive, all negative, or have equal scores.
type step struct {
	positives, negatives int
	lowest               float64 // of their scores
}

// NewROC returns the curve of some examples' scores, or nil unless there are positive and negative ones. It
// sorts only the positive scores, which are few if there are many classes.
func NewROC(scores []float64, positive func(i int) bool) *ROC {
	var cuts []float64
	for i, score := range scores {
		if positive(i) {
			cuts = append(cuts, score)
		}
	}
	if len(cuts) == 0 || len(cuts) == len(scores) {
		return nil
	}
	r := &ROC{positives: float64(len(cuts)), negatives: float64(len(scores) - len(cuts))}
	slices.Sort(cuts)
	cuts = slices.Compact(cuts)
	bins := slices.Repeat([]step{{lowest: math.Inf(1)}}, 2*len(cuts)+1) // below the first cut, at it, above it, and so on
	for i, score := range scores {
		k, equal := slices.BinarySearch(cuts, score)
		bin := &bins[2*k]
		if equal {
			bin = &bins[2*k+1]
		}
		bin.lowest = min(bin.lowest, score)
		if positive(i) {
			bin.positives++
		} else {
			bin.negatives++
		}
	}
	for _, bin := range slices.Backward(bins) {
		switch last := len(r.steps) - 1; {
		case bin.positives+bin.negatives == 0:
		case last >= 0 && bin.negatives+r.steps[last].negatives == 0:
			r.steps[last] = step{r.steps[last].positives + bin.positives, 0, bin.lowest}
		default:
			r.steps = append(r.steps, bin)
		}
	}
	return r
}

// A Corner of a ROC curve has the rates of calling all examples positive whose score reaches a threshold.
type Corner struct{ FalsePositives, TruePositives, Threshold float64 }

// Corners returns the curve from (0, 0), whose threshold is infinite, to (1, 1).
func (r *ROC) Corners() []Corner {
	corners, positives, negatives := []Corner{{Threshold: math.Inf(1)}}, 0, 0
	for _, s := range r.steps {
		positives, negatives = positives+s.positives, negatives+s.negatives
		corners = append(corners, Corner{float64(negatives) / r.negatives, float64(positives) / r.positives, s.lowest})
	}
	return corners
}

// AUC returns the area under the curve: the share of all pairs of a positive and a negative example in which
// the positive one has the higher score. A tie counts as half.
func (r *ROC) AUC() float64 {
	var above, halves int64
	for _, s := range r.steps {
		halves += int64(s.negatives) * (2*above + int64(s.positives))
		above += int64(s.positives)
	}
	return float64(halves) / (2 * r.positives * r.negatives)
}

// Interval returns the 95 % confidence interval of the AUC of independent examples. There is none if a side
// has one example.
//
// It spans two intervals. DeLong's, on the logit scale, suits any distribution of the scores, but is too
// narrow if few pairs are in the wrong order. Newcombe's score interval assumes a distribution, so it holds
// even for an AUC of 1.
func (r *ROC) Interval() (low, high float64, ok bool) {
	if min(r.positives, r.negatives) < 2 {
		return 0, 0, false
	}
	auc := r.AUC()
	low, high = r.scoreBound(auc, 0), r.scoreBound(auc, 1)
	if variance := r.Variance(); variance > 0 {
		odds, factor := (1-auc)/auc, fmath.Exp(twoSided*math.Sqrt(variance)/(auc*(1-auc)))
		low, high = min(low, 1/(1+float64(odds*factor))), max(high, 1/(1+odds/factor))
	}
	return low, high, true
}

// scoreBound returns the true AUC, on the way to end, from which the observed one is twoSided deviations
// away. The variance is Hanley and McNeil's, with the mean size of both sides (Newcombe, 2006).
func (r *ROC) scoreBound(auc, end float64) float64 {
	inside, others := auc, float64((r.positives+r.negatives)/2)-1
	continuity := 0.25 / min(r.positives, r.negatives) // half the effect of one example that is ranked by chance
	for range 50 {
		a := float64((inside + end) / 2)
		variance := a * (1 - a) * (1 + float64(others*((1-a)/(2-a)+a/(1+a)))) / (r.positives * r.negatives)
		if math.Abs(a-auc)-continuity <= twoSided*math.Sqrt(variance) {
			inside = a
		} else {
			end = a
		}
	}
	return inside
}

// Variance estimates the variance of the AUC (DeLong, DeLong and Clarke-Pearson, 1988). Each side needs two
// examples.
func (r *ROC) Variance() float64 {
	auc := r.AUC()
	var positivesAbove, negativesAbove, ofPositives, ofNegatives float64
	for _, s := range r.steps {
		positives, negatives := float64(s.positives), float64(s.negatives)
		beats := 1 - (negativesAbove+float64(negatives/2))/r.negatives - auc
		beaten := (positivesAbove+float64(positives/2))/r.positives - auc
		ofPositives += float64(positives * beats * beats)
		ofNegatives += float64(negatives * beaten * beaten)
		positivesAbove += positives
		negativesAbove += negatives
	}
	return ofPositives/(r.positives*(r.positives-1)) + ofNegatives/(r.negatives*(r.negatives-1))
}
