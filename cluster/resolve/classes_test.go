package resolve

import (
	"fmt"
	"strings"
	"testing"

	"convoy/job"
)

func TestClassWeightsFollowNames(t *testing.T) {
	for want, given := range map[string]map[string]float32{
		`{"007": 3, Cat: 2} <nil>`: {"cat": 2, "7": 3},
		"two spellings":            {"cat": 2, "CAT": 3},
		`no class "1"`:             {"1": 2},
	} {
		if got := fmt.Sprint(forClasses(job.ClassWeights{ByName: given}, []string{"007", "Cat"})); !strings.Contains(got, want) {
			t.Errorf("%v: %s, want %s", given, got, want)
		}
	}
}
