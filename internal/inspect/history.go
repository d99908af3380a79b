package inspect

import (
	"fmt"
	"iter"

	"convoy/api"
	"convoy/internal/formats/picture"
)

// Rows returns the rows of a run's ledger. Another process may still write to it.
func Rows(run string) (iter.Seq2[*api.LedgerRow, error], error) {
	r, err := OpenRecord(run)
	if err != nil {
		return nil, err
	}
	return r.Rows(), nil
}

// Curves returns the training loss by step and the test accuracy by epoch from the rows of a
// ledger.
func Curves(name string, rows iter.Seq2[*api.LedgerRow, error]) (picture.Run, error) {
	run, steps := picture.Run{Name: name}, 0
	for row, err := range rows {
		if err != nil {
			return run, err
		}
		n := float64(row.GetExamples())
		switch {
		case n == 0:
			return run, fmt.Errorf("the ledger's row of step %d has no examples: see `coordinator job ledger`", row.GetStep())
		case row.GetEvaluation():
			run.Accuracy = append(run.Accuracy, picture.Point{X: float64(row.GetEpoch()), Y: float64(row.GetCorrect()) / n})
		default:
			steps++
			run.Loss = append(run.Loss, picture.Point{X: float64(steps), Y: row.GetLossSum() / n})
		}
	}
	if steps == 0 {
		return run, fmt.Errorf("%s has no training steps yet: wait until its first ones are committed", name)
	}
	return run, nil
}
