//go:build !purego

package preprocess

import (
	"testing"

	"convoy/internal/test/skip"
)

func TestLookUpVectors(t *testing.T) { skip.InstructionSet(t, "avx512vbmi", hasLookUp, TestLookUp) }
