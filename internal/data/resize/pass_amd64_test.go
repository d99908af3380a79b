//go:build !purego

package resize

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"

	"convoy/internal/test/datafiles"
	"convoy/internal/test/property"
	"convoy/internal/test/skip"
)

func TestVectorsGiveTheSamePixels(t *testing.T) {
	skip.InstructionSet(t, "avx2", hasVectors, comparePixels)
}

func comparePixels(t *testing.T) {
	defer func() { hasVectors = true }()
	src := Planes{datafiles.Noise(2 * 60 * 70), 2, 60, 70}
	for i, v := range src.Plane(1) {
		src.Plane(1)[i] = v >> 7 * 255 // the cubic overshoots most between black and white
	}
	property.Check(t, func(t *rapid.T) {
		upTo := func(n int) int { return rapid.IntRange(1, n).Draw(t, "length") }
		b := Box{Height: upTo(60), Width: upTo(70)}
		b.Top, b.Left = upTo(61-b.Height)-1, upTo(71-b.Width)-1
		height, width, f := upTo(90), upTo(90), Filter(upTo(2)-1)
		hasVectors = false
		want := boxOf(new(Scaler), src, b, height, width, f)
		hasVectors = true
		if got := boxOf(new(Scaler), src, b, height, width, f); !bytes.Equal(got, want) {
			t.Fatalf("%v with vectors, %v without", got, want)
		}
	})
}
