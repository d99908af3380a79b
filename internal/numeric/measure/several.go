package measure

import (
	"cmp"
	"iter"
	"slices"

	"convoy/internal/numeric/fmath"
)

// ranked is an example's score for one class.
type ranked struct {
	score float32
	has   bool
}

// A chooser returns the threshold of a class. It gets the examples with the greatest score first.
type chooser func(class int, list []ranked) float32

// scored is the layout Scores.
type scored struct{}

// bitsInFloat is the number of bits of a whole number that a float32 holds exactly.
const bitsInFloat = 24

func (scored) row(classes int) rowShape {
	return rowShape{reals: classes, wholes: (classes + bitsInFloat - 1) / bitsInFloat, limit: 1 << bitsInFloat}
}

// PutScores writes a row of the layout Scores.
func PutScores(row []float32, classes []int32, scores []float32) {
	bits := row[copy(row, scores):][:scored{}.row(len(scores)).wholes]
	clear(bits)
	for _, c := range classes {
		bits[c/bitsInFloat] += float32(int(1) << (c % bitsInFloat))
	}
}

// has reports whether the example of a row has a class.
func (f Form) has(row []float32, class int) bool {
	return int(row[f.Classes+class/bitsInFloat])>>(class%bitsInFloat)&1 == 1
}

func (scored) values(r Result) []Value {
	var all Class
	for _, c := range r.ByClass {
		all.Examples, all.Predicted, all.Correct = all.Examples+c.Examples, all.Predicted+c.Predicted, all.Correct+c.Correct
	}
	precision := r.meanOfOccurring(func(c Class) float64 { return c.AveragePrecision })
	return []Value{{MeanAP, precision}, {MicroF1, all.F1()}, {MacroF1, r.macroF1()}}
}

func (scored) measure(f Form, answers []float32, threshold chooser) Result {
	r := Result{Form: f, ByClass: make([]Class, f.Classes), Thresholds: make([]float32, f.Classes)}
	width := f.Row()
	list := make([]ranked, len(answers)/width)
	for class := range f.Classes {
		for i := range list {
			row := answers[i*width:]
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

// Probability returns the sigmoid of a score: the probability of a class in a multi-label model.
func Probability(score float32) float64 { return 1 / (1 + fmath.Exp(-float64(score))) }
