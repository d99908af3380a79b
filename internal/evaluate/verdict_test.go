package evaluate

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"convoy/internal/test/skip"
)

// changesOf compares two models by their answers for the positive images and for the others.
func changesOf(positives, negatives []pair, withPositive bool) Changes {
	c := Changes{Change: changeOf(slices.Concat(positives, negatives))}
	c.Improved = c.New > c.Old
	c.ByClass = []ClassChanges{{Change: changeOf(negatives)}, {Change: changeOf(positives), Class: 1}}
	if withPositive {
		c.Rates = &RateChanges{"tumour", c.ByClass[1].Change, c.ByClass[0].Change}
	}
	return c
}

// pairsOf returns n independent pairs, numbered from first. Both models are right unless one is gained or lost.
func pairsOf(first, n, gained, lost int) (pairs []pair) {
	for i := range n {
		pairs = append(pairs, pair{first + i, i >= gained, i < gained || i >= gained+lost})
	}
	return pairs
}

func TestVerdictsWithAPositiveClass(t *testing.T) {
	for name, c := range map[string]struct {
		positives, negatives [3]int // all, gained, lost
		verdict              string
		tradeOff             bool
		words                string
	}{
		"a higher accuracy costs tumours":      {[3]int{45, 0, 10}, [3]int{255, 40, 0}, Unclear, true, `finds 35 of the 45 "tumour" images instead of 45 (p = 0.00195), and has 0 false positives among the 255 other images instead of 40`},
		"the lost tumours are too few to test": {[3]int{9, 0, 4}, [3]int{900, 60, 0}, Unclear, true, "finds 5 of the 9"},
		"more tumours cost accuracy":           {[3]int{45, 10, 0}, [3]int{255, 0, 40}, Unclear, true, "trade-off"},
		"the accuracy stays the same":          {[3]int{100, 7, 0}, [3]int{100, 0, 7}, Unclear, true, "trade-off"},
		"both rates rise":                      {[3]int{45, 4, 0}, [3]int{255, 9, 1}, Better, false, "chance is unlikely"},
		"a small loss is within chance":        {[3]int{200, 2, 4}, [3]int{800, 50, 5}, Better, false, "finds 196 of the 200"},
		"only the sensitivity shows a gain":    {[3]int{50, 12, 0}, [3]int{5000, 150, 150}, Better, false, "The new model is better: it finds 50 of the 50"},
		"only the sensitivity shows a loss":    {[3]int{50, 0, 12}, [3]int{5000, 150, 150}, Worse, false, "The new model is worse: it finds 38 of the 50"},
		"chance explains opposite changes":     {[3]int{20, 0, 2}, [3]int{20, 2, 0}, Unclear, false, "chance can explain"},
		"the images lack the positive class":   {[3]int{}, [3]int{100, 9, 0}, Better, false, "The new one has 0 false positives"},
	} {
		got := changesOf(pairsOf(0, c.positives[0], c.positives[1], c.positives[2]), pairsOf(1000, c.negatives[0], c.negatives[1], c.negatives[2]), true)
		if got.Verdict() != c.verdict || got.IsTradeOff() != c.tradeOff || !strings.Contains(got.Conclusion(), c.words) {
			t.Errorf("%s: the verdict is %s, and the trade-off %v: %s", name, got.Verdict(), got.IsTradeOff(), got.Conclusion())
		}
	}
}

func TestADeclinedClassIsFoundWithoutAPositiveOne(t *testing.T) {
	c := changesOf(pairsOf(0, 45, 0, 10), pairsOf(1000, 255, 40, 0), false)
	if declined := c.declined(); c.Verdict() != Better || len(declined) != 1 || declined[0].Class != 1 {
		t.Errorf("the verdict is %s, and these classes have declined: %+v", c.Verdict(), declined)
	}
	if declined := changesOf(pairsOf(0, 45, 0, 5), pairsOf(1000, 255, 40, 0), false).declined(); declined != nil {
		t.Errorf("chance explains the loss in %+v", declined)
	}
}

// simulated returns the share of trials with each verdict, for two models whose mistakes are independent. That is the
// hardest case, because real models fail on the same images. The old one is right for 85 % of 1,000 images, and the
// new one gains some points on the positive images and on the others.
func simulated(trials, positives int, withPositive bool, gainOnPositives, gainOnOthers float64) map[string]float64 {
	const images, accuracy = 1000, 0.85
	random, shares := rand.New(rand.NewPCG(uint64(positives), 1)), map[string]float64{}
	draw := func(first, n int, gain float64) (pairs []pair) {
		for i := range n {
			pairs = append(pairs, pair{first + i, random.Float64() < accuracy, random.Float64() < accuracy+gain})
		}
		return pairs
	}
	for range trials {
		c := changesOf(draw(0, positives, gainOnPositives), draw(images, images-positives, gainOnOthers), withPositive)
		shares[c.Verdict()] += 1 / float64(trials)
	}
	return shares
}

func TestErrorRatesOfVerdicts(t *testing.T) {
	skip.Large(t)
	const trials = 4000
	for _, c := range []struct {
		positives    int
		withPositive bool
	}{{500, false}, {500, true}, {200, true}, {50, true}} {
		equal, gain := simulated(trials, c.positives, c.withPositive, 0, 0), simulated(trials, c.positives, c.withPositive, 0.05, 0.05)
		// The same gain in accuracy, but only on the negative images.
		oneSided := simulated(trials, c.positives, c.withPositive, 0, 50/float64(1000-c.positives))
		t.Logf("%+v: equal models are better in %.1f %% and worse in %.1f %%; a gain is found in %.1f %%, and one in specificity in %.1f %%",
			c, 100*equal[Better], 100*equal[Worse], 100*gain[Better], 100*oneSided[Better])
		if equal[Better]+equal[Worse] > 0.06 || gain[Better] < 0.8 {
			t.Errorf("%+v: equal models get %v, and a gain gets %v", c, equal, gain)
		}
	}
}
