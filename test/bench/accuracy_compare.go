package main

import (
	"errors"
	"fmt"
	"math"

	"convoy/internal/cluster/ledger"
	"convoy/internal/formats/rundir"
	"convoy/job"
)

// trained has the fields of `coordinator train -o json` that are compared.
type trained struct {
	Recipe  job.Recipe `json:"recipe"`
	History []epoch    `json:"history"`
}

// torchResult is what train_job.py prints.
type torchResult struct {
	Losses []float64 `json:"losses"` // of every training step, before its update
	Epochs []epoch   `json:"epochs"`
}

type epoch struct {
	TestAccuracy float64 `json:"test_accuracy"`
}

// comparison is how far two trainings differ.
type comparison struct {
	steps        int     // compared
	greatest     float64 // difference of their losses
	ours, theirs float64 // final test accuracies
}

// fill compares both sides.
func (c *comparison) fill(ours trained, losses []float64, theirs torchResult) error {
	if len(losses) != len(theirs.Losses) || len(ours.History) != len(theirs.Epochs) || len(losses) == 0 || len(theirs.Epochs) == 0 {
		return fmt.Errorf("%d steps in %d epochs by Convoy, %d in %d by PyTorch",
			len(losses), len(ours.History), len(theirs.Losses), len(theirs.Epochs))
	}
	c.steps = min(comparedSteps, len(losses))
	for i, l := range losses[:c.steps] {
		c.greatest = max(c.greatest, math.Abs(l-theirs.Losses[i])) // NaN stays
	}
	last := len(theirs.Epochs) - 1
	c.ours, c.theirs = ours.History[last].TestAccuracy, theirs.Epochs[last].TestAccuracy
	return nil
}

// check returns an error if a difference is above its bound.
func (c *comparison) check() error {
	var missed error
	if !(c.greatest <= lossBound) {
		missed = fmt.Errorf("the losses of the first %d steps differ by up to %.2g, more than %g", c.steps, c.greatest, lossBound)
	}
	if !(math.Abs(c.ours-c.theirs) <= accuracyBound) {
		missed = errors.Join(missed, fmt.Errorf("the accuracies %.4f and %.4f differ by more than %g", c.ours, c.theirs, accuracyBound))
	}
	return missed
}

// lossesOf reads the mean loss of each training step from the ledger in a run's folder.
func lossesOf(dir string) ([]float64, error) {
	job, err := rundir.OnlyJob(dir)
	if err != nil {
		return nil, err
	}
	var losses []float64
	for row, err := range ledger.ReadRows(rundir.Ledger(job)) {
		if err != nil {
			return nil, err
		}
		if !row.GetEvaluation() {
			losses = append(losses, ledger.MeanLoss(row))
		}
	}
	return losses, nil
}
