package numeric_test

import (
	"math"
	"testing"

	"convoy/internal/target"
)

func TestNoiseAtTheEndsOfARangeIsTolerated(t *testing.T) {
	counts := target.Range{0, 375}
	for _, scale := range []target.Scale{{Mean: 44, Std: 40}, {Mean: 44, Std: 40, InUnits: true}} {
		for value, want := range map[float64]bool{-24.6: true, -10: false, -0.2: false, 93: false, 385: false, 386: true, math.Inf(1): true, math.NaN(): false} {
			if got := scale.IsOutside(counts, value); got != want {
				t.Errorf("%+v: IsOutside(%v) = %t", scale, value, got)
			}
		}
	}
}
