//go:build !purego

package prepare

import (
	"testing"

	"convoy/internal/test/skip"
)

func TestLookUpVectors(t *testing.T) { skip.InstructionSet(t, "avx512vbmi", hasLookUp, TestLookUp) }
