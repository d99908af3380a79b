package target

import "fmt"

// A Range has the lowest and the highest value of a numeric target in the training examples.
type Range = [2]float64

// rangeTolerance is how far a prediction may lie outside its Range, in standard deviations of the target.
//
// A model's ordinary error scatters its predictions across the ends of the range: about half of the true
// counts of 0 come out negative. A quarter of the deviation is the RMSE of a good model, with an R² of 0.94.
// A model's own error would be the wrong measure, because it would excuse the worst models the most.
// docs/reference/studies.md compares tolerances.
const rangeTolerance = 0.25

// IsOutside reports whether a predicted value lies further outside the range of the training values than
// ordinary noise explains. A NaN does not.
func (s Scale) IsOutside(r Range, value float64) bool {
	return Excess(r, value) > rangeTolerance*s.Std
}

// Excess returns the distance of a value from a range. It is negative inside the range.
func Excess(r Range, value float64) float64 { return max(r[0]-value, value-r[1]) }

// CheckRanges returns an error unless ranges is nil, or has an ascending range for each target.
func CheckRanges(ranges []Range, targets int) error {
	if ranges != nil && len(ranges) != targets {
		return fmt.Errorf("%d ranges for %d numeric targets", len(ranges), targets)
	}
	for _, r := range ranges {
		if r[0] > r[1] {
			return fmt.Errorf("the range %v to %v, want the lower end first", r[0], r[1])
		}
	}
	return nil
}
