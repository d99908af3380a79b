package job

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestHugeSourceIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "job.yaml")
	if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, maxFileBytes+1)); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadSource(path); err == nil || err.Error() != path+" has more than the limit of 256 KiB" {
		t.Errorf("got %v", err)
	}
}

// maxFileBytes assumes that a unit of maxChangesSize takes fewer than 20 characters.
func TestLongestChangesFitTheFile(t *testing.T) {
	const long = 1.2345678e-10
	for _, groups := range []int{0, 100} {
		c := RateChange{After: 999_999, Factor: long, Divisor: long, LRFactors: slices.Repeat([]float32{long}, groups)}
		if line, units := changeLines([]RateChange{c}), 5+groups; len(line) >= 20*units {
			t.Errorf("a change of %d units has %d characters", units, len(line))
		}
	}
}
