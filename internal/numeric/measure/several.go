package measure

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"convoy/internal/numeric/fmath"
)

// ranked is an example's score for one class.
type ranked struct {
	score float32
	has   bool
}

// ofSeveral measures class by class. threshold gets a class's examples, the greatest score first.
func (f Form) ofSeveral(answers []float32, threshold func(class int, list []ranked) float32) Result {
	r := Result{Form: f, ByClass: make([]Class, f.Classes), Thresholds: make([]float32, f.Classes)}
	list := make([]ranked, len(answers)/f.Row())
	for class := range f.Classes {
		for i := range list {
			row := answers[i*f.Row():]
			list[i] = ranked{row[class], f.has(row, class)}
		}
		slices.SortFunc(list, func(a, b ranked) int { return cmp.Compare(b.score, a.score) })
		r.Thresholds[class] = threshold(class, list)
		r.ByClass[class] = classOf(list, r.Thresholds[class])
	}
	return r
}

// cuts yields the counts for each threshold that lies just below a score of the list.
func cuts(list []ranked) iter.Seq[Class] {
	return func(yield func(Class) bool) {
		c := Class{Examples: positives(list)}
		for i, e := range list {
			c.Predicted++
			if e.has {
				c.Correct++
			}
			if (i+1 == len(list) || list[i+1].score != e.score) && !yield(c) {
				return
			}
		}
	}
}

func positives(list []ranked) (n int) {
	for _, e := range list {
		if e.has {
			n++
		}
	}
	return n
}

// classOf counts at a threshold. Its average precision is Σ (recall − recall before) · precision.
func classOf(list []ranked, threshold float32) Class {
	at, sum, before := Class{Examples: positives(list)}, 0.0, 0
	for c := range cuts(list) {
		if list[c.Predicted-1].score > threshold {
			at = c
		}
		sum += float64(c.Correct-before) * float64(c.Correct) / float64(c.Predicted)
		before = c.Correct
	}
	at.AveragePrecision = sum / float64(max(1, at.Examples))
	return at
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

// Probability returns the sigmoid of a score: the probability of a class in a multi-label model.
func Probability(score float32) float64 { return 1 / (1 + fmath.Exp(-float64(score))) }
