package window

import (
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"convoy/internal/data/imagefile"
	"convoy/internal/test/property"
	"convoy/job"
)

func TestWindowsAreRound(t *testing.T) {
	sparse := append(make([]float32, 5000), 77)
	for want, values := range map[string][]float32{
		"0:4100": {3, 4091}, "-1100:1700": {1603, -1024}, "0.1:0.9": {0.1, 0.9}, "32768:32790": {32768, 32790},
		"0:77": sparse, "0:500": {500, 500}, "-2:0": {-2}, "0:1": {0},
	} {
		if got := percentiles(sorted(values)).String(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestAnyValuesGiveAWindow(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		some := rapid.SliceOfN(rapid.Float32Range(-math.MaxFloat32, math.MaxFloat32), 1, 20).Draw(t, "values")
		if got := sorted(slices.Clone(some)); !slices.Equal(got, slices.Sorted(slices.Values(some))) {
			t.Fatalf("%v are not sorted", got)
		}
		bands := rapid.IntRange(1, 3).Draw(t, "bands")
		images := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Image {
			s := &imagefile.Samples{Bands: rapid.SliceOfN(rapid.SliceOfN(rapid.SampledFrom(some), 0, 30), bands, bands).Draw(t, "image")}
			s.Coding.Inverted, s.Coding.Mirror = rapid.Bool().Draw(t, "inverted"), 1
			return Sample(s, imagefile.Floating)
		}), 0, 25).Draw(t, "images")
		w := Choose(images).Intensity
		if err := (job.Values{Intensity: w}).Check(); err != nil || !w.Fixed() {
			t.Fatalf("%#v: %v", w, err)
		}
	})
}
