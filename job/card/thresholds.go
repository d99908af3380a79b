package card

// DecisionThresholds returns the probability above which a multi-label model predicts each class,
// and nil for other models.
func (c *Card) DecisionThresholds() []float64 { return c.output().Thresholds }
