// Package residual draws conclusions from the errors of a regression.
package residual

// A Column has the true and the predicted values of one target, for each example.
type Column struct{ Truth, Predicted []float64 }

// Add appends an example.
func (c *Column) Add(truth, predicted float64) {
	c.Truth = append(c.Truth, truth)
	c.Predicted = append(c.Predicted, predicted)
}
