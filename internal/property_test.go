package internal_test

import (
	"os"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"convoy/internal/test/property"
)

func TestCasesRepeat(t *testing.T) {
	if os.Getenv("RAPID_SEED") == "0" {
		t.Skip("RAPID_SEED asks for random cases")
	}
	cases := func() (drawn []int) {
		property.Check(t, func(t *rapid.T) { drawn = append(drawn, rapid.Int().Draw(t, "n")) })
		return drawn
	}
	if first, second := cases(), cases(); len(first) == 0 || !slices.Equal(first, second) {
		t.Errorf("two runs check different cases:\n%v\n%v", first, second)
	}
}
