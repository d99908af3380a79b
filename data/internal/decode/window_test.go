package decode

import (
	"math"
	"testing"

	"pgregory.net/rapid"

	"convoy/internal/test/property"
	"convoy/job"
)

func TestWindowsAreRound(t *testing.T) {
	sparse := append(make([]float32, 5000), 77)
	for want, values := range map[string][]float32{
		"0:4100": {3, 4091}, "-1100:1700": {1603, -1024}, "0.1:0.9": {0.1, 0.9}, "32768:32790": {32768, 32790},
		"0:77": sparse, "0:500": {500, 500}, "-2:0": {-2}, "0:1": {0},
	} {
		if got := windowOf(values).String(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestAnyValuesGiveAWindow(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		w := windowOf(rapid.SliceOfN(rapid.Float32Range(-math.MaxFloat32, math.MaxFloat32), 0, 3).Draw(t, "values"))
		if err := (job.Values{Intensity: w}).Check(); err != nil || !(w.Low < w.High) {
			t.Fatalf("%#v: %v", w, err)
		}
	})
}
