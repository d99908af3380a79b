package migrate

import (
	"encoding/json/jsontext"
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestIsRecord(t *testing.T) {
	for lacking, want := range map[string]bool{"record": true, "optimizer.momentum": true, "seed": false, "checkpoint.keep": false} {
		if got := IsRecord(func(key string) bool { return key != lacking }); got != want {
			t.Errorf("without %s: %v", lacking, got)
		}
	}
}

// TestEarlierExportsAreCompleted in package job reads the resulting card.
func TestExport(t *testing.T) {
	const old = `{"channels":1,"height":28,"width":28,"pad":2,"mean":[0.25],"std":[0.5]}`
	for input, want := range map[string]string{old: "complete", `{"steps":[]}`: `{"steps":[]}`, `{"normalize":"unit"}`: `{"normalize":"unit"}`, "{": "{", "": ""} {
		stored := map[string]string{"input": input, "classes": `["a","b"]`}
		got, err := Export(stored, func(into map[string]string, mean, std []float64) error {
			if slices.Equal(mean, []float64{0.25}) && slices.Equal(std, []float64{0.5}) {
				into["input"] = "complete"
			}
			return nil
		})
		if err != nil || !maps.Equal(got, map[string]string{"input": want, "classes": `["a","b"]`}) || stored["input"] != input {
			t.Errorf("%s: %v, %v; the stored metadata has become %v", input, got, err, stored)
		}
	}
}

func TestEnding(t *testing.T) {
	for stored, want := range map[string][2]string{
		"finished after 3 steps: state 0a":       {"PHASE_FINISHED"},
		"failed after 0 committed steps: a:\nb":  {"PHASE_FAILED", "a:\nb"},
		"ended after 2 committed steps: differs": {"PHASE_SUSPECT", "differs"},
		"cancelled after 2 committed steps":      {"PHASE_CANCELLED"},
		"paused after 2 committed steps":         {},
	} {
		if phase, reason := Ending(stored); [2]string{phase, reason} != want {
			t.Errorf("%q: %s, %q, want %q", stored, phase, reason, want)
		}
	}
}

func TestResult(t *testing.T) {
	const recipe = `"recipe":{"model":"a\u003cb","lr":1e-07,"data":{"train":8,"test":2,"classes":3}}`
	const current = `{"classes":3,"cautions":[{"kind":"copies","weight":"grave"}],` + recipe + `}`
	for stored, want := range map[string]string{
		`{` + recipe + `}`: `{"classes":3,"train_examples":8,"test_examples":2,` + recipe + `}`,
		`{"classes":3,"cautions":[{"kind":"ambiguous_data"},{"kind":"copies"}],` + recipe + `}`: `{"classes":3,"cautions":[{"kind":"ambiguous_data","weight":"caution","from_inputs":true},{"kind":"copies","weight":"caution"}],` + recipe + `}`,
		`{"classes":3,"workers":2,"steps":9,` + recipe + `}`:                                    `{"classes":3,"worker_count":2,"training_steps":9,` + recipe + `}`,
		current: current,
	} {
		got, expected := jsontext.Value(Result([]byte(stored))), jsontext.Value(want)
		if !strings.Contains(string(got), recipe) {
			t.Errorf("the bytes of the recipe have changed: %s", got)
		}
		if got.Canonicalize() != nil || expected.Canonicalize() != nil || string(got) != string(expected) {
			t.Errorf("%s, want %s", got, expected)
		}
	}
	for _, damaged := range []string{"", "null", "[]", `{"job":`, `{"cautions":[null]}`} {
		if got := string(Result([]byte(damaged))); got != damaged {
			t.Errorf("%q has become %q", damaged, got)
		}
	}
}

func TestCorrectInFirst(t *testing.T) {
	for name, c := range map[string]struct {
		recorded TwoClasses
		want     int // -1 if it does not follow
	}{
		"unequal classes":      {TwoClasses{Sizes: [2]int{300, 150}, Correct: 374, BalancedAccuracy: new((270.0/300 + 104.0/150) / 2)}, 270},
		"equal classes":        {TwoClasses{Sizes: [2]int{20, 20}, Correct: 34, BalancedAccuracy: new(0.85)}, -1},
		"no balanced accuracy": {TwoClasses{Sizes: [2]int{30, 20}, Correct: 34}, -1},
		"no mistakes":          {TwoClasses{Sizes: [2]int{20, 20}, Correct: 40}, 20},
		"one answer":           {TwoClasses{Sizes: [2]int{20, 20}, Correct: 20, Unpredicted: []uint32{0}}, 0},
	} {
		if got, ok := CorrectInFirst(c.recorded); ok != (c.want >= 0) || ok && got != c.want {
			t.Errorf("%s: %d, %v, want %d", name, got, ok, c.want)
		}
	}
}

func TestImpliedKeys(t *testing.T) {
	written := []string{"optimizer.lr", "optimizer.momentum", "input.normalize"}
	implied := ImpliedKeys(func(key string) bool { return slices.Contains(written, key) })
	if !slices.Contains(implied, "model.init") || !slices.Contains(implied, "stages") || slices.Contains(implied, "input.normalize") {
		t.Errorf("a record with %q implies %q", written, implied)
	}
}
