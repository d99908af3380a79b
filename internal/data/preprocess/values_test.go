package preprocess

import (
	"math"
	"slices"
	"testing"

	"convoy/internal/test/datafiles"
)

// TestLookUp: every pixel gets its value's very bits, whatever the length.
func TestLookUp(t *testing.T) {
	var of [256]float32
	for i := range of {
		of[i] = math.Float32frombits(uint32(i)*0x9e3779b1&0x7f7fffff | uint32(i)<<31)
	}
	values := newPixelValues(of)
	src := datafiles.Noise(784)
	for _, n := range []int{0, 1, 7, 8, 63, 64, 65, 128, 784} {
		got, want := make([]float32, n+1), make([]float32, n+1)
		for i, b := range src[:n] {
			want[i] = of[b]
		}
		lookUp(got, src[:n], &values)
		if !slices.Equal(got, want) {
			t.Errorf("values of %d pixels are others", n)
		}
	}
}
