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

// ForStage returns a job's network with the tensors frozen that training stage
// s freezes. net must come from ForRecipe. Both networks have the same
// parameters, and give the same results in evaluation.
func ForStage(net *nn.Net, s job.Stage) (*nn.Net, error) {
	if !stageFreezesTensors(s) {
		return net, nil
	}
	layout, err := s.Layout(net.Layout())
	if err != nil {
		return nil, err
	}
	return net.WithLayout(layout)
}

func stageFreezesTensors(s job.Stage) bool { return len(s.Freeze) > 0 || s.Statistics != "" }

// ErrStage matches, with errors.Is, the error that ForRecipe returns if a
// training stage is invalid for the network, for example because it freezes an
// unknown layer.
var ErrStage = errors.New("a stage does not fit the network")

// checkStages returns an error marked with ErrStage if a training stage is
// invalid for the network, for example because it freezes an unknown layer.
func checkStages(net *nn.Net, stages []job.Stage) error {
	for i, s := range stages {
		if _, err := s.Layout(net.Layout()); err != nil {
			return failure.Mark(fmt.Errorf("stages[%d]: %w", i, err), ErrStage)
		}
	}
	return nil
}

// withTensorsFrozenInAllStages returns the network with only those tensors frozen
// that every training stage freezes. No stage needs more memory than this
// network, so it gives an upper bound for memory estimates.
func withTensorsFrozenInAllStages(net *nn.Net, stages []job.Stage) *nn.Net {
	if len(stages) == 0 {
		return net
	}
	common := net.Layout()
	for i, s := range stages {
		layout, err := s.Layout(net.Layout())
		if err != nil {
			// The error is ignored here, because ForRecipe rejects a job with an
			// invalid training stage.
			return net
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

// maxTrainingStateFloats returns the number of floats in a job's largest training state
// (parameters and optimizer state) over all its training stages. form must be
// the gradient layout of the network that withTensorsFrozenInAllStages returns.
func maxTrainingStateFloats(form *gradient.Form, r job.Recipe) int64 {
	params, slots := int64(form.Params), int64(len(optim.RuleFor(r).Slots()))
	if len(r.Stages) == 0 {
		return params * (1 + slots)
	}
	if r.Optimizer.Average != (job.Average{}) {
		// Evaluation needs a second parameter vector, which merges the frozen
		// parameters with the moving average of the trained ones.
		params *= 2
	}
	return params + slots*int64(form.Unfrozen(form.Params))
}
