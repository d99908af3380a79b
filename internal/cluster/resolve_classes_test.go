package cluster

import (
	"fmt"
	"strings"
	"testing"

	"convoy/internal/data/core"
	"convoy/internal/prepare/resolve"
	"convoy/job"
)

func TestClassWeightsFollowNames(t *testing.T) {
	m := core.Manifest{Name: "pets", Train: 100, Test: 10, Classes: 2, ClassNames: []string{"007", "Cat"}, Channels: 1, Height: 28, Width: 28}
	for want, given := range map[string]map[string]float32{
		`{"007": 3, Cat: 2} <nil>`: {"cat": 2, "7": 3},
		"two spellings":            {"cat": 2, "CAT": 3},
		`no class "1"`:             {"1": 2},
	} {
		f, err := job.ParseOverrides("model=lenet")
		must(t, err)
		f.ClassWeights.ByName = given
		f, _, err = resolve.Job(f, m)
		if got := fmt.Sprint(f.ClassWeights, err); !strings.Contains(got, want) {
			t.Errorf("%v: %s, want %s", given, got, want)
		}
	}
}
