package job

import (
	"strings"
	"testing"
)

// withoutValidation resolves a job for a set that has only training and test examples, as far as the request for its splits.
func withoutValidation(t *testing.T, f File) File {
	t.Helper()
	d := Data{Name: "pets", Channels: 1, Height: 28, Width: 28, Classes: 2, Train: 900, Test: 100}
	resolved, _, err := Resolve(f, Facts{Images: &OpenedSet{Source: f.Data, Data: d}, Data: &d})
	if err != nil {
		t.Fatal(err)
	}
	return resolved
}

func TestTheTestSplitDecidesNothing(t *testing.T) {
	d := Data{Name: "pets", Channels: 1, Height: 28, Width: 28, Classes: 2, Train: 900, Test: 100}
	plain, err := ParseOverrides("model=lenet-relu", "data=pets")
	if err != nil {
		t.Fatal(err)
	}
	if f := withoutValidation(t, plain); f.Data.Validation != 0 || f.BestBy() != "" {
		t.Errorf("a job that chooses nothing has the validation %v, and its best epoch by %q", f.Data.Validation, f.BestBy())
	}
	record := withoutValidation(t, plain).YAML()
	for _, choice := range []string{"early_stop.patience=2", "schedule=plateau", "checkpoint.best=loss"} {
		for name, src := range map[string]string{"a new job": "model: lenet\ndata: pets", "a record": string(record)} {
			f, err := Parse([]byte(src), "job.yaml", choice)
			if err != nil {
				t.Fatal(err)
			}
			if got := withoutValidation(t, f).Data.Validation; got != validationShare {
				t.Errorf("%s with %s has the validation %v", name, choice, got)
			}
			if err := f.Set("data.validation=none"); err != nil {
				t.Fatal(err)
			}
			if err := withoutValidation(t, f).CheckSelection(d); err == nil || !strings.Contains(err.Error(), "needs a validation split") {
				t.Errorf("%s with %s and no validation split: %v", name, choice, err)
			}
		}
	}
}

func TestASweepOfARecordGetsAValidationSplit(t *testing.T) {
	plain, err := ParseOverrides("model=lenet-relu", "data=pets")
	if err != nil {
		t.Fatal(err)
	}
	s, err := ParseSweep(append(plain.YAML(), "sweep: {method: grid, parameters: {seed: [1, 2]}}"...), "sweep.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if got := withoutValidation(t, s.Trials[0].File).Data.Validation; got != validationShare {
		t.Errorf("a trial has the validation %v", got)
	}
}

// Its early stop is part of its recipe, so the record must repeat it on the same examples.
func TestARecordUnderTheFirstRulesKeepsItsChoice(t *testing.T) {
	for rules, want := range map[string]Validation{"": 0, ", rules: 2": validationShare} {
		f, err := Parse([]byte("record: true\nmodel: lenet\ndata: {dir: pets"+rules+"}\nearly_stop: {patience: 2}"), "job.yaml")
		if err != nil {
			t.Fatal(err)
		}
		if got := withoutValidation(t, f).Data.Validation; got != want {
			t.Errorf("a record with %q has the validation %v, want %v", rules, got, want)
		}
	}
}
