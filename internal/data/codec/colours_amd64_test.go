//go:build !purego

package codec

import (
	"bytes"
	"testing"

	"convoy/internal/test/datafiles"
	"convoy/internal/test/skip"
)

func TestVectorsGiveTheSameColours(t *testing.T) {
	skip.InstructionSet(t, "avx2", hasVectors, compareColours)
}

func compareColours(t *testing.T) {
	const n = 1<<16 + 5
	luma, cb, cr := datafiles.Noise(n), make([]byte, n), make([]byte, n)
	for i := range n {
		cb[i], cr[i] = byte(i), byte(i>>8)
	}
	var rgb [2][]byte
	for i := range rgb {
		rgb[i], hasVectors = make([]byte, 3*n), i == 1
		toRGB(rgb[i], rgb[i][n:], rgb[i][2*n:], luma, cb, cr)
	}
	if !bytes.Equal(rgb[0], rgb[1]) {
		t.Error("the colours differ")
	}
}
