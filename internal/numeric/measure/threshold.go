package measure

import (
	"math"

	"convoy/internal/numeric/fmath"
)

// Choosing is Of for held-out examples, which also choose the thresholds. A class gets the threshold with
// the best F1 only if that is significantly better than a probability of one half. On a few dozen examples
// the best one mostly follows chance, and loses on new images.
func (f Form) Choosing(answers []float32) Result {
	return layouts[f.Layout].measure(f, answers, func(_ int, list []ranked) float32 {
		best := bestThreshold(list)
		if positives(list) < leastToTest || evidence(classOf(list, 0), classOf(list, best)) < twoSided*twoSided {
			return 0
		}
		return best
	})
}

// Maximising is Choosing without the test of significance.
func (f Form) Maximising(answers []float32) Result {
	return layouts[f.Layout].measure(f, answers, func(_ int, list []ranked) float32 { return bestThreshold(list) })
}

// leastToTest is the number of examples that a class needs for the test, which is only approximate.
const leastToTest = 10

// evidence returns the likelihood-ratio statistic, G, against equal F1 at two thresholds. Only the examples
// between them count. They leave F1 unchanged if the share F1/2 of them has the class. That F1 is
// estimated from both thresholds, since a few examples can make either one look bad.
func evidence(usual, other Class) (g float64) {
	pooled := Class{Examples: 2 * usual.Examples, Predicted: usual.Predicted + other.Predicted, Correct: usual.Correct + other.Correct}
	neutral := float64(pooled.F1() / 2)
	between := math.Abs(float64(other.Predicted - usual.Predicted))
	having := math.Abs(float64(other.Correct - usual.Correct))
	for _, side := range [][2]float64{{having, neutral}, {between - having, 1 - neutral}} {
		if count, share := side[0], side[1]; count > 0 {
			g += float64(2 * count * fmath.Log(count/(between*share)))
		}
	}
	return g
}

// leastToChoose is the number of examples that a class needs for a threshold of its own. With fewer,
// the choice would follow chance.
const leastToChoose = 5

// bestThreshold returns the threshold with the best F1, the highest one in a tie. It lies halfway
// between two scores.
func bestThreshold(list []ranked) float32 {
	var best Class
	for c := range cuts(list) {
		if c.F1() > best.F1() {
			best = c
		}
	}
	if best.Examples < leastToChoose {
		return 0
	}
	last := list[best.Predicted-1].score
	below := math.Nextafter32(last, -math.MaxFloat32)
	if best.Predicted == len(list) {
		return below
	}
	return min(below, float32((float64(last)+float64(list[best.Predicted].score))/2))
}
