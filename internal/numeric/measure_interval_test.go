package numeric_test

import (
	"math"
	"testing"

	"convoy/internal/numeric/measure"
)

// TestMeasureWilson has the examples of Newcombe, "Two-sided confidence intervals for the single proportion", 1998.
func TestMeasureWilson(t *testing.T) {
	for _, c := range [][4]float64{{81, 263, 0.2553, 0.3662}, {15, 148, 0.0624, 0.1605}, {0, 20, 0, 0.1611}, {1, 29, 0.0061, 0.1718}} {
		if low, high := measure.Wilson(c[0]/c[1], c[1]); math.Abs(low-c[2])+math.Abs(high-c[3]) > 1e-4 {
			t.Errorf("%v of %v: %v to %v, want %v", c[0], c[1], low, high, c[2:])
		}
	}
}
