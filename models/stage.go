package models

import (
	"errors"
	"fmt"

	"convoy/gradient"
	"convoy/internal/system/failure"
	"convoy/job"
	"convoy/nn"
	"convoy/optim"
)

// ForStage returns a recipe's network as it trains in a stage. net comes from ForRecipe. Both
// have the same parameters, and evaluate alike.
func ForStage(net *nn.Net, s job.Stage) (*nn.Net, error) {
	if !freezes(s) {
		return net, nil
	}
	layout, err := s.Layout(net.Layout())
	if err != nil {
		return nil, err
	}
	return net.WithLayout(layout)
}

func freezes(s job.Stage) bool { return len(s.Freeze) > 0 || s.Statistics != "" }

// ErrStage marks the error of ForRecipe if a stage does not fit the network.
var ErrStage = errors.New("a stage does not fit the network")

// checkStages returns an error if a stage does not fit a recipe's network.
func checkStages(net *nn.Net, stages []job.Stage) error {
	for i, s := range stages {
		if _, err := s.Layout(net.Layout()); err != nil {
			return failure.Mark(fmt.Errorf("stages[%d]: %w", i, err), ErrStage)
		}
	}
	return nil
}

// forAllStages returns the network in which the tensors are frozen that all stages freeze. No
// stage needs more memory than it does.
func forAllStages(net *nn.Net, stages []job.Stage) *nn.Net {
	if len(stages) == 0 {
		return net
	}
	common := net.Layout()
	for i, s := range stages {
		layout, err := s.Layout(net.Layout())
		if err != nil {
			return net // ForRecipe refuses it
		}
		for j, t := range layout {
			common[j].Frozen = t.Frozen && (i == 0 || common[j].Frozen)
		}
	}
	if frozen, err := net.WithLayout(common); err == nil {
		return frozen
	}
	return net
}

// stateFloats is the size of a recipe's largest state. form is that of forAllStages.
func stateFloats(form *gradient.Form, r job.Recipe) int64 {
	params, slots := int64(form.Params), int64(len(optim.RuleFor(r).Slots()))
	if len(r.Stages) == 0 {
		return params * (1 + slots)
	}
	if r.Optimizer.Average != (job.Average{}) {
		params *= 2 // evaluations join the average and the frozen parameters
	}
	return params + slots*int64(form.Unfrozen(form.Params))
}
