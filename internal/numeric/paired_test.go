package numeric_test

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"convoy/internal/numeric/measure"
	"convoy/internal/test/skip"
)

// singles returns independent examples.
func singles(gained, lost, unchanged int) []measure.PairedGroup {
	return slices.Concat(slices.Repeat([]measure.PairedGroup{{Examples: 1, Gain: 1}}, gained), slices.Repeat([]measure.PairedGroup{{Examples: 1, Gain: -1}}, lost), slices.Repeat([]measure.PairedGroup{{Examples: 1, Gain: 0}}, unchanged))
}

func ofTen(gains ...int) (groups []measure.PairedGroup) {
	for _, gain := range gains {
		groups = append(groups, measure.PairedGroup{Examples: 10, Gain: gain})
	}
	return groups
}

// The values are those of SciPy's binomtest, and of its permutation_test with all permutations.
func TestEqualsSciPy(t *testing.T) {
	for i, c := range []struct {
		groups []measure.PairedGroup
		want   float64
	}{
		{singles(0, 0, 9), 1},
		{singles(4, 0, 8), 0.125},
		{singles(0, 6, 0), 0.03125},
		{singles(7, 7, 1), 1},
		{singles(32, 13, 117), 0.006608822842281368},
		{singles(520, 440, 0), 0.010743454534009773},
		{singles(50500, 49500, 0), 0.0015823598788515154},
		{ofTen(3, -1, 2, 5, 0, 1, -2, 4, 4, 1), 0.06640625},
		{ofTen(5, 5, 5, 5, 5), 0.0625},
		{ofTen(1, 1, 1, 1, 1, 1, 1, -9), 1},
		{ofTen(2, 3, 2, 4, 1, 6, -1), 0.046875},
	} {
		if got := measure.PairedTest(c.groups).P; math.Abs(got-c.want) > 1e-10*c.want {
			t.Errorf("case %d: p = %v, want %v", i, got, c.want)
		}
	}
}

func TestIntervalAgreesWithTest(t *testing.T) {
	check := func(groups []measure.PairedGroup) {
		t.Helper()
		r := measure.PairedTest(groups)
		ordered := slices.IsSorted([]float64{-1, r.Low, r.Difference, r.High, 1}) && r.Low < r.High
		if excludesZero := r.Low > 0 || r.High < 0; !ordered || excludesZero != r.Significant() {
			t.Fatalf("%v gives %+v", groups, r)
		}
	}
	for gained := range 30 {
		for lost := range 30 {
			check(singles(gained, lost, 1+gained*lost%50))
		}
	}
	check(singles(20, 0, 0))
	random := rand.New(rand.NewPCG(1, 2))
	for range 3000 {
		groups := make([]measure.PairedGroup, 1+random.IntN(15))
		for i := range groups {
			n := 1 + random.IntN(1<<random.IntN(8))
			groups[i] = measure.PairedGroup{Examples: n, Gain: random.IntN(n+1) - random.IntN(n+1)*random.IntN(2)}
		}
		check(groups)
	}
}

func TestLargeSetsStayExact(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	groups, sum, squares := make([]measure.PairedGroup, 50_000), 0.0, 0.0
	for i := range groups {
		gain := random.IntN(11) - 5
		groups[i], sum, squares = measure.PairedGroup{Examples: 20, Gain: gain}, sum+float64(gain), squares+float64(gain*gain)
	}
	normal := math.Erfc((math.Abs(sum) - 1) / math.Sqrt(2*squares))
	if p := measure.PairedTest(groups).P; math.Abs(p-normal) > 1e-4 {
		t.Errorf("p = %v, and the normal approximation is %v", p, normal)
	}
	if r := measure.PairedTest(singles(100_000, 0, 0)); r.P != 0 || r.Low < 0.999 {
		t.Errorf("gaining everything gives %+v", r)
	}
}

// A simulation has two classifiers whose errors are correlated with each other, and within groups.
type simulation struct {
	name        string
	groups      int
	size        func(*rand.Rand) int
	correlation float64 // the share of a group's examples that repeat its answer
}

// rates returns the shares of trials in which the test claims a difference, in which McNemar's test would,
// and in which the interval has the true difference.
func (s simulation) rates(oldAccuracy, newAccuracy float64) (claims, ungrouped, covered float64) {
	const trials = 2000
	random := rand.New(rand.NewPCG(5, 6))
	gain := func() int {
		a, b := random.Float64(), random.Float64()
		if random.IntN(2) == 0 { // equally hard for both
			b = a
		}
		return int(b+newAccuracy) - int(a+oldAccuracy)
	}
	count := func(share *float64, holds bool) {
		if holds {
			*share += 1.0 / trials
		}
	}
	for range trials {
		var groups, examples []measure.PairedGroup
		for range s.groups {
			g, shared := measure.PairedGroup{Examples: s.size(random)}, gain()
			for range g.Examples {
				own := shared
				if random.Float64() >= s.correlation {
					own = gain()
				}
				g.Gain, examples = g.Gain+own, append(examples, measure.PairedGroup{Examples: 1, Gain: own})
			}
			groups = append(groups, g)
		}
		r, truth := measure.PairedTest(groups), newAccuracy-oldAccuracy
		count(&claims, r.Significant())
		count(&ungrouped, measure.PairedTest(examples).Significant())
		count(&covered, r.Low <= truth && truth <= r.High)
	}
	return claims, ungrouped, covered
}

func TestErrorRates(t *testing.T) {
	skip.Under(t, skip.Emulation, "pins no bits")
	for _, s := range []simulation{
		{"300 independent images", 300, func(*rand.Rand) int { return 1 }, 0},
		{"60 groups of 5", 60, func(*rand.Rand) int { return 5 }, 0.9},
		{"100 groups of 1 to 16", 100, func(r *rand.Rand) int { return 1 << r.IntN(5) }, 0.9},
	} {
		claims, ungrouped, _ := s.rates(0.75, 0.75)
		power, _, covered := s.rates(0.7, 0.9)
		t.Logf("%s: false claims %.2f %%, without groups %.2f %%; for 20 points, power %.2f %% and coverage %.2f %%", s.name, 100*claims, 100*ungrouped, 100*power, 100*covered)
		if claims > measure.SignificanceLevel || claims < measure.SignificanceLevel/5 || power < 0.7 || covered < 0.93 {
			t.Errorf("%s: false claims %v, power %v, coverage %v", s.name, claims, power, covered)
		}
		if s.correlation > 0 && ungrouped < 4*measure.SignificanceLevel {
			t.Errorf("%s: the groups do not matter: %v false claims without them", s.name, ungrouped)
		}
	}
}
