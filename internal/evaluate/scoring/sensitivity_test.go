package scoring

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"convoy/internal/numeric/measure"
)

func TestMayMiss(t *testing.T) {
	for _, c := range []struct {
		n           int
		sensitivity float64
		want        int
	}{{0, 1e-12, -1}, {18, .95, -1}, {19, .95, 0}, {38, .95, 0}, {39, .95, 1}, {9, .9, 0}, {5, 1e-12, 4}} {
		if got := mayMiss(c.n, c.sensitivity); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestThresholdMissesNoPositiveInVain(t *testing.T) {
	positives := []float64{2, 4, 6}
	for negative, want := range map[float64]float64{0: 1, 3: 3.5, 4: 1, 9: 1} {
		if got := thresholdFor(positives, []float64{negative}, 1); got != want {
			t.Errorf("with a negative at %v the threshold is %v, want %v", negative, got, want)
		}
	}
}

// The scores are normal, so each threshold's sensitivity on new images is known.
func TestThresholdReachesItsSensitivity(t *testing.T) {
	const trials, wanted, distance = 1000, 0.95, 2
	random := rand.New(rand.NewPCG(1, 2))
	draw := func(n int, mean float64) (scores []float64) {
		for range n {
			scores = append(scores, mean+random.NormFloat64())
		}
		slices.Sort(scores)
		return scores
	}
	for _, n := range []int{19, 30, 60, 200} {
		mean, covered := 0.0, 0
		for range trials {
			positives := draw(n, distance)
			threshold := thresholdFor(positives, draw(n, 0), mayMiss(n, wanted))
			missed, _ := slices.BinarySearch(positives, threshold)
			truth := math.Erfc((threshold-distance)/math.Sqrt2) / 2
			low, high := measure.Wilson(float64(n-missed)/float64(n), float64(n))
			mean += truth / trials
			covered += oneIf(low <= truth && truth <= high)
		}
		t.Logf("%d positives: mean sensitivity %.4f, %d of %d intervals cover it", n, mean, covered, trials)
		if mean < wanted-0.001 || mean > wanted+0.03 || covered < 0.9*trials {
			t.Fail()
		}
	}
}
