//go:build !purego

package digits

import (
	"bytes"
	"testing"

	"convoy/internal/numeric/rng"
	"convoy/internal/test/skip"
)

// TestRowVectors: with vectors and without examples are the same.
func TestRowVectors(t *testing.T) {
	skip.InstructionSet(t, "avx512", hasRows, compareRows)
}

func compareRows(t *testing.T) {
	defer func() { hasRows = true }()
	var images [2][Size]byte
	for i := range uint64(2000) {
		for k := range images {
			hasRows = k == 0
			stream := rng.At(7, rng.Digits, i, 0)
			drawDigit(&stream, images[k][:])
		}
		if !bytes.Equal(images[0][:], images[1][:]) {
			t.Fatalf("example %d differs", i)
		}
	}
}
