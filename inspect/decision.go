package inspect

import (
	"fmt"

	"convoy/internal/target"
	"convoy/job/card"
)

// Positive returns the class that a network of two classes should find, or nil.
func (t *Trained) Positive() *int { return t.positive }

// Threshold returns the probability above which the network answers its positive class. It is nil if
// the network has no threshold.
func (t *Trained) Threshold() *float64 {
	if t.positive == nil || t.thresholds == nil {
		return nil
	}
	return &card.Cutoffs(t.Decoder(), len(t.names))[*t.positive]
}

// Rule describes the Threshold, such as "cancer if its probability is above 12.3 %". It is "" without one.
func (t *Trained) Rule() string {
	p := t.Threshold()
	if p == nil {
		return ""
	}
	digits := target.Scale{Std: 100 * min(*p, 1-*p)} // thresholds are often close to 0 or 1
	return fmt.Sprintf("%s if its probability is above %s %%", t.names[*t.positive], digits.Format(100**p))
}
