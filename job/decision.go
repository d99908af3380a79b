package job

// Decision is the aim of the threshold that a model of two classes gets after its training. At most one field is
// set. It does not change the weights.
type Decision struct {
	// Sensitivity is the share of the positive images that the model should find.
	Sensitivity float32 `json:"sensitivity,omitempty"`
	// Threshold is the calibrated probability above which the model answers the positive class.
	Threshold float32 `json:"probability,omitempty"`
}

// NoThreshold is the Threshold with which a model answers the more probable class.
const NoThreshold = 0.5

// WantsThreshold reports whether the model needs a threshold.
func (d Decision) WantsThreshold() bool {
	return d.Sensitivity != 0 || d.Threshold != 0 && d.Threshold != NoThreshold
}

// EarlierDecision describes the threshold of the model that a job updates. It is a part of Facts.
type EarlierDecision struct {
	Decision
	Positive string
}
