package inspect

import (
	"context"
	"fmt"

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

// topN is the number of highest scores that count for Top5.
const topN = 5

// Evaluate evaluates all examples of a split, like the evaluation after an epoch: loss and
// counts are the same to the bit, with any number of threads. The network must accept the
// data set.
func (t *Trained) Evaluate(ctx context.Context, pool *kernels.Pool, m data.Manifest, split data.Split) (Evaluation, error) {
	if err := t.Accepts(m); err != nil {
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
	block := t.atOnce(n)
	labels, images, scores := make([]int32, block), make([]float32, block*size), make([]float32, block*classes)
	pass := t.viewer(pool)
	for low := 0; low < n; low += block {
		if err := ctx.Err(); err != nil {
			return Evaluation{}, fmt.Errorf("evaluate: %w", err)
		}
		count := min(block, n-low)
		prepare(pool, inputs, split, low, images[:count*size], labels[:count])
		pass.Examine(t.Params, images[:count*size], labels[:count], losses[low:low+count], scores[:count*classes])
		for i, label := range labels[:count] {
			e.count(scores[i*classes:(i+1)*classes], int(label))
		}
	}
	e.LossSum = nn.SumLosses(losses, cuts(n, t.Recipe.MicroBatches))
	return e, nil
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
	if greater < topN {
		e.Top5++
	}
}

// ClassScore has the counts of one class.
type ClassScore struct {
	Examples  int // of the class
	Predicted int // examples for which the class was predicted
	Correct   int
}

// Precision returns the share of the class's predictions that are right; false if there are
// none.
func (s ClassScore) Precision() (float64, bool) { return part(s.Correct, s.Predicted) }

// Recall returns the share of the class's examples that are predicted right; false if there are
// none.
func (s ClassScore) Recall() (float64, bool) { return part(s.Correct, s.Examples) }

func part(n, of int) (float64, bool) {
	if of == 0 {
		return 0, false
	}
	return float64(n) / float64(of), true
}

// Scores returns the counts of all classes.
func (e Evaluation) Scores() []ClassScore {
	scores := make([]ClassScore, len(e.Confusion))
	for i, row := range e.Confusion {
		for j, n := range row {
			scores[i].Examples += n
			scores[j].Predicted += n
		}
		scores[i].Correct = row[i]
	}
	return scores
}
