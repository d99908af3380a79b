//go:build !purego

package rng

import (
	"testing"

	"convoy/internal/test/skip"
)

func TestFillVectors(t *testing.T) { skip.InstructionSet(t, "avx512", hasGroups, TestFill) }
