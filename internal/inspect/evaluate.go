package inspect

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"convoy/data"
	"convoy/kernels"
	"convoy/nn"
)

// Evaluation has the results of a network on the examples of a split.
type Evaluation struct {
	Examples  int
	LossSum   float64 // the same bits as in the ledger
	Correct   int     // examples whose label has the highest score (the first of equal ones)
	Top5      int     // examples in which fewer than five scores are higher than the label's
	Confusion Confusion
}

// Loss returns the mean over the examples.
func (e Evaluation) Loss() float64 { return e.LossSum / float64(e.Examples) }

// Accuracy returns the share of correct examples.
func (e Evaluation) Accuracy() float64 { return float64(e.Correct) / float64(e.Examples) }

// TopN is the number of highest scores that count for Top5.
const TopN = 5

// Evaluate evaluates all examples of a set's split, like the evaluation after an epoch: loss and
// counts are the same to the bit, with any number of threads. The network must accept the
// data set. progress may be nil.
func (t *Trained) Evaluate(ctx context.Context, pool *kernels.Pool, set *data.Set, split data.Split, progress func(done, total int)) (Evaluation, error) {
	if err := t.Accepts(set.Manifest); err != nil {
		return Evaluation{}, err
	}
	inputs, err := t.preparation()
	if err != nil {
		return Evaluation{}, err
	}
	n, size, classes := split.Len(), t.Net.Input().Len(), t.Net.Classes()
	if err := t.Afford("the evaluation", 8*int64(n), "take fewer examples"); err != nil {
		return Evaluation{}, err
	}
	e := Evaluation{Examples: n, Confusion: make(Confusion, classes)}
	losses := make([]float64, n)
	block := t.perPass(n)
	labels, images, scores := make([]int32, block), make([]float32, block*size), make([]float32, block*classes)
	pass := t.viewer(pool)
	for low := 0; low < n; low += block {
		if err := ctx.Err(); err != nil {
			return Evaluation{}, fmt.Errorf("evaluate: %w", err)
		}
		if progress != nil {
			progress(low, n)
		}
		count := min(block, n-low)
		prepare(pool, inputs, photosOf(split, set.Manifest), low, images[:count*size], labels[:count])
		if err := set.Err(); err != nil {
			return Evaluation{}, err
		}
		pass.Examine(t.Params, images[:count*size], labels[:count], losses[low:low+count], scores[:count*classes])
		for i, label := range labels[:count] {
			e.count(scores[i*classes:(i+1)*classes], int(label))
		}
	}
	e.LossSum = nn.SumLosses(losses, cuts(n, t.Recipe.MicroBatches))
	return e, nil
}

// prepare writes the network's input for examples low to low+len(labels) of a split to
// images, and their labels to labels.
func prepare(pool *kernels.Pool, p *data.Preparation, split data.Split, low int, images []float32, labels []int32) {
	const perTask = 16
	n, size := len(labels), p.Len()
	pool.Run((n+perTask-1)/perTask, func(task int) {
		first, last := task*perTask, min((task+1)*perTask, n)
		indices := make([]int, last-first)
		for i := range indices {
			indices[i] = low + first + i
		}
		p.Evaluate(split, indices, images[first*size:last*size], labels[first:last])
	})
}

// cuts returns the boundaries of an evaluation's micro-batches (see job.Sequence).
func cuts(n, microBatches int) []int {
	list := make([]int, microBatches+1)
	for m := range list {
		list[m] = m * n / microBatches
	}
	return list
}

// count adds the scores of one example.
func (e *Evaluation) count(scores []float32, label int) {
	greatest, greater := 0, 0
	for i, v := range scores {
		if v > scores[greatest] {
			greatest = i
		}
		if v > scores[label] {
			greater++
		}
	}
	e.Confusion.add(label, greatest)
	if greatest == label {
		e.Correct++
	}
	if greater < TopN {
		e.Top5++
	}
}

// Confusion counts examples by class, and then by the predicted class. Its rows are sparse,
// because a matrix of 65,535 classes would have 34 GB.
type Confusion []map[int]int

func (c Confusion) add(class, predicted int) {
	if c[class] == nil {
		c[class] = map[int]int{}
	}
	c[class][predicted]++
}

// Matrix returns all counts. A row or column stands for group classes that follow each other.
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

// ClassScore has the counts of one class.
type ClassScore struct {
	Class     int
	Examples  int // of the class
	Predicted int // examples for which the class was predicted
	Correct   int

	Precision *float64 // nil if the class was never predicted
	Recall    *float64 // nil if the class has no examples
}

func share(n, of int) *float64 {
	if of == 0 {
		return nil
	}
	return new(float64(n) / float64(of))
}

// Scores returns the counts of all classes.
func (e Evaluation) Scores() []ClassScore {
	scores := make([]ClassScore, len(e.Confusion))
	for i, row := range e.Confusion {
		for j, n := range row {
			scores[i].Examples += n
			scores[j].Predicted += n
		}
		scores[i].Class, scores[i].Correct = i, row[i]
	}
	for i, s := range scores {
		scores[i].Precision, scores[i].Recall = share(s.Correct, s.Predicted), share(s.Correct, s.Examples)
	}
	return scores
}

// Worst returns the scores of the n classes with the lowest recall, the lowest first.
func (e Evaluation) Worst(n int) []ClassScore {
	scores, perfect := e.Scores(), new(1.0)
	slices.SortStableFunc(scores, func(a, b ClassScore) int { return cmp.Compare(*cmp.Or(a.Recall, perfect), *cmp.Or(b.Recall, perfect)) })
	return scores[:min(n, len(scores))]
}

// A Mistake counts the examples of a class for which another class was predicted.
type Mistake struct{ Class, Predicted, Examples int }

// Mistakes returns the n most frequent mistakes, the most frequent first.
func (c Confusion) Mistakes(n int) (list []Mistake) {
	for class, row := range c {
		for predicted, examples := range row {
			if class != predicted && examples > 0 {
				list = append(list, Mistake{class, predicted, examples})
			}
		}
	}
	slices.SortFunc(list, func(a, b Mistake) int { return cmp.Or(b.Examples-a.Examples, a.Class-b.Class, a.Predicted-b.Predicted) })
	return list[:min(n, len(list))]
}
