package numeric_test

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"convoy/internal/numeric/measure"
)

// The area and the corners are those of scikit-learn's roc_auc_score and roc_curve. The interval was computed
// with NumPy from all pairs.
func TestROCEqualsScikitLearn(t *testing.T) {
	labels := []int{1, 1, 0, 1, 0, 1, 0, 0, 1, 0, 0, 1, 1}
	r := measure.NewROC([]float64{.9, .8, .8, .7, .5, .5, .5, .3, .2, .1, .05, .95, .6}, func(i int) bool { return labels[i] == 1 })
	want := []measure.Corner{
		{FalsePositives: 0, TruePositives: 0, Threshold: math.Inf(1)},
		{FalsePositives: 0, TruePositives: 2. / 7, Threshold: .9},
		{FalsePositives: 1. / 6, TruePositives: 3. / 7, Threshold: .8},
		{FalsePositives: 1. / 6, TruePositives: 5. / 7, Threshold: .6},
		{FalsePositives: 3. / 6, TruePositives: 6. / 7, Threshold: .5},
		{FalsePositives: 4. / 6, TruePositives: 6. / 7, Threshold: .3},
		{FalsePositives: 4. / 6, TruePositives: 1, Threshold: .2},
		{FalsePositives: 1, TruePositives: 1, Threshold: .05},
	}
	if !slices.Equal(r.Corners(), want) {
		t.Errorf("corners %v, want %v", r.Corners(), want)
	}
	if low := r.AUC() - 1.96*math.Sqrt(r.Variance()); math.Abs(r.AUC()-0.7976190476190477) > 1e-15 || math.Abs(low-0.5404579077634081) > 1e-15 {
		t.Errorf("AUC %v, from %v", r.AUC(), low)
	}
}

func TestIntervalCoversTheAUC(t *testing.T) {
	const trials = 1000
	random := rand.New(rand.NewPCG(1, 2))
	normal := func(spread float64) func(auc float64) float64 {
		return func(auc float64) float64 {
			return spread*random.NormFloat64() + math.Erfinv(2*auc-1)*math.Sqrt(2+2*spread*spread)
		}
	}
	plainOrHidden := func(auc float64) float64 {
		return random.NormFloat64() + 20*math.Floor(random.Float64()+2*auc-1)
	}
	least := trials
	for shape, positive := range []func(float64) float64{normal(1), normal(2), normal(0.5), plainOrHidden} {
		for _, sizes := range [][2]int{{5, 5}, {5, 50}, {10, 90}, {20, 20}, {30, 100}} {
			for _, auc := range []float64{0.6, 0.8, 0.95, 0.99} {
				covered, width, scores := 0, 0.0, make([]float64, sizes[0]+sizes[1])
				for range trials {
					for i := range scores {
						scores[i] = random.NormFloat64()
						if i < sizes[0] {
							scores[i] = positive(auc)
						}
					}
					low, high, _ := measure.NewROC(scores, func(i int) bool { return i < sizes[0] }).Interval()
					width += (high - low) / trials
					if low <= auc && auc <= high {
						covered++
					}
				}
				least = min(least, covered)
				if covered < trials*9/10 || width > 1.6/math.Sqrt(float64(sizes[0])) {
					t.Errorf("shape %d, %v examples, AUC %v: %d of %d intervals cover it, with a width of %.2f", shape, sizes, auc, covered, trials, width)
				}
			}
		}
	}
	t.Logf("at least %d of %d", least, trials)
}

func TestAUCCountsPairs(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		scores, positive := make([]float64, 2+random.IntN(30)), func(i int) bool { return i%3 == 0 }
		for i := range scores {
			scores[i] = float64(random.IntN(8))
		}
		var halves, pairs float64
		for i, a := range scores {
			for k, b := range scores {
				if positive(i) && !positive(k) {
					halves, pairs = halves+1+max(-1, min(1, a-b)), pairs+1
				}
			}
		}
		if got := measure.NewROC(scores, positive).AUC(); got != halves/(2*pairs) {
			t.Fatalf("%v: AUC %v, want %v", scores, got, halves/(2*pairs))
		}
	}
}

func TestUndefinedROC(t *testing.T) {
	scores := []float64{1, 2, 3, 4}
	if measure.NewROC(scores, func(int) bool { return true }) != nil || measure.NewROC(scores, func(int) bool { return false }) != nil {
		t.Error("examples of one side have a curve")
	}
	if _, _, ok := measure.NewROC(scores, func(i int) bool { return i == 1 }).Interval(); ok {
		t.Error("one positive example has an interval")
	}
}
