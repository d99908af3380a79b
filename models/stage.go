package models

import (
	"fmt"

	"convoy/job"
	"convoy/nn"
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

// checkStages returns an error if a stage does not fit a recipe's network.
func checkStages(net *nn.Net, stages []job.Stage) error {
	for i, s := range stages {
		if _, err := s.Layout(net.Layout()); err != nil {
			return fmt.Errorf("stages[%d]: %w", i, err)
		}
	}
	return nil
}
