package evaluate

import (
	"cmp"

	"convoy/internal/system/failure"
	"convoy/internal/target"
	"convoy/internal/text"
)

// suit returns an error if the options ask for something that a regression model cannot get. Such a model has no
// probabilities, so its calibration is only the summary with which it marks unfamiliar images.
func (o CalibrateOptions) suit(kind target.Kind) error {
	const only = "a regression model has no probabilities, so `model calibrate` only lets it mark unfamiliar images"
	switch flag := cmp.Or(o.decidingFlag(), text.If(o.Positive != "", "--positive")); {
	case kind.Has(target.Probabilities):
	case flag != "":
		return failure.Usagef("%s: %s: leave out this flag", flag, only)
	case o.Accept == 1:
		return failure.Usagef("--accept 1 marks no image, but %s: give a lower share, such as 0.99, or use the model as it is", only)
	}
	return nil
}
