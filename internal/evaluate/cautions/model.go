package cautions

import (
	"slices"

	"convoy/internal/lists"
)

// These kinds of cautions are about a model itself, whatever it is used for.
const (
	UnfinishedTraining = "unfinished_training" // the weights are not those with which its training ends
	StaleCalibration   = "stale_calibration"   // its run has trained on since it was calibrated
	LostClasses        = "lost_classes"        // it lacks classes or targets of the model that it replaces
	LostThreshold      = "lost_threshold"      // it lacks the decision threshold of the model that it replaces
)

// IsAboutModel reports whether c is of a kind that runmodel.Cautions returns.
func (c Caution) IsAboutModel() bool {
	return c.Kind == UnfinishedTraining || c.Kind == StaleCalibration || c.IsAboutReplacing()
}

// IsAboutReplacing reports whether c says what a model lacks of the one that it replaces.
func (c Caution) IsAboutReplacing() bool { return c.Kind == LostClasses || c.Kind == LostThreshold }

// AfterModel returns the runmodel.Cautions of a model, and then the other cautions of a result that do not repeat
// them, the gravest first.
func AfterModel(ofModel, others []Caution) []Caution {
	return GravestFirst(slices.Concat(ofModel, lists.Where(others, func(c Caution) bool { return !c.IsAboutModel() })))
}
