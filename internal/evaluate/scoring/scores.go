package scoring

import (
	"cmp"
	"slices"
)

// Confusion counts examples by class, and then by the predicted class. Its rows are sparse,
// because a matrix of 65,535 classes would have 34 GB.
type Confusion []map[int]int

func (c Confusion) add(class, predicted int) {
	if c[class] == nil {
		c[class] = map[int]int{}
	}
	c[class][predicted]++
}

// Matrix returns all counts. Each row and column merges group consecutive classes.
func (c Confusion) Matrix(group int) [][]int {
	matrix := make([][]int, (len(c)+group-1)/group)
	for i := range matrix {
		matrix[i] = make([]int, len(matrix))
	}
	for class, row := range c {
		for predicted, n := range row {
			matrix[class/group][predicted/group] += n
		}
	}
	return matrix
}

// ClassScore has the figures of one class.
type ClassScore struct {
	Class     int
	Examples  int // of the class
	Predicted int // examples for which the class was predicted
	Correct   int

	Precision *float64 // nil if the class was never predicted
	Recall    *float64 // nil if the class has no examples

	// These are nil unless the data is multi-label.
	AveragePrecision *float64 // also nil if the class has no examples
	Threshold        *float64 // as a probability
}

func share(n, of int) *float64 {
	if of == 0 {
		return nil
	}
	return new(float64(n) / float64(of))
}

// Scores returns the figures of all classes.
func (e Evaluation) Scores() (scores []ClassScore) {
	for i, c := range e.Result.ByClass {
		s := ClassScore{
			Class: i, Examples: c.Examples, Predicted: c.Predicted, Correct: c.Correct,
			Precision: share(c.Correct, c.Predicted), Recall: share(c.Correct, c.Examples),
		}
		if c.AveragePrecision > 0 { // it is positive if it was measured
			s.AveragePrecision = &c.AveragePrecision
		}
		scores = append(scores, s)
	}
	for class, threshold := range e.Result.Thresholds {
		scores[class].Threshold = new(e.decoder.Temperature.Sigmoid(threshold))
	}
	return scores
}

// Worst returns the scores of the n classes with the lowest recall, or for multi-label data the
// lowest average precision. The lowest is first, and classes without examples are last.
func (e Evaluation) Worst(n int) []ClassScore {
	scores, none := e.Scores(), new(2.0)
	rank := func(s ClassScore) float64 { return *cmp.Or(s.AveragePrecision, s.Recall, none) }
	slices.SortStableFunc(scores, func(a, b ClassScore) int { return cmp.Compare(rank(a), rank(b)) })
	return scores[:min(n, len(scores))]
}

// A Pair counts the examples of a class for which another class was predicted.
type Pair struct{ Class, Predicted, Examples int }

// Frequent returns the n most frequent confusions, the most frequent first.
func (c Confusion) Frequent(n int) (list []Pair) {
	for class, row := range c {
		for predicted, examples := range row {
			if class != predicted && examples > 0 {
				list = append(list, Pair{class, predicted, examples})
			}
		}
	}
	slices.SortFunc(list, func(a, b Pair) int { return cmp.Or(b.Examples-a.Examples, a.Class-b.Class, a.Predicted-b.Predicted) })
	return list[:min(n, len(list))]
}
