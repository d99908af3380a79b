package card

// A Rule sums up what a calibration has added to a model's weights. An export must not replace a file whose
// Rule it lacks.
type Rule struct {
	Thresholds []float32 `json:"logit_thresholds,omitempty"`
	Calibrated bool      `json:"calibrated,omitempty"`
}

// Rule returns the zero Rule for a nil card.
func (c *Card) Rule() Rule {
	if c == nil {
		return Rule{}
	}
	return Rule{Thresholds: c.Thresholds, Calibrated: !c.Calibration.IsZero()}
}
