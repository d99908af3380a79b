package numeric_test

import (
	"encoding/json"
	"math"
	"os"
	"slices"
	"testing"

	"convoy/internal/numeric/measure"
	"convoy/internal/target"
)

// test/bench/torch/golden_labels.py has written the cases. Answers travel as float32.
func TestRegressionMetricsAreScikitLearns(t *testing.T) {
	var cases []struct {
		Name              string
		Numbers           [][]float64
		Scores            [][]float32
		Scales            []target.Scale
		Values, Baselines map[string]float64
	}
	text, err := os.ReadFile("testdata/regression.json")
	if err == nil {
		err = json.Unmarshal(text, &cases)
	}
	if err != nil || len(cases) == 0 {
		t.Fatal(len(cases), err)
	}
	for _, c := range cases {
		form, decoder := target.Numbers.Form(len(c.Scales)), target.Decoder{Kind: target.Numbers, Scales: c.Scales}
		answers := make([]float32, len(c.Numbers)*form.Row())
		for i, numbers := range c.Numbers {
			decoder.Put(answers[i*form.Row():], target.Value{Numbers: numbers}, c.Scores[i])
		}
		compare := func(got []measure.Value, want map[string]float64) {
			differs := func(v measure.Value) bool { return !(math.Abs(v.Value-want[v.Name]) <= 5e-7*math.Abs(want[v.Name])) }
			if len(got) != 3 || slices.ContainsFunc(got, differs) {
				t.Errorf("%s: %v, want %v", c.Name, got, want)
			}
		}
		compare(form.Of(answers, nil).Values(), c.Values)
		compare(form.Of(answers, nil).Baselines(), c.Baselines)
	}
}

func TestStandardisedTargetsDoNotDependOnTheUnits(t *testing.T) {
	for _, unit := range []target.Scale{{Std: 1}, {Std: 1e-6}, {Mean: 2000, Std: 5}, {Mean: 1e12, Std: 1}, {Std: 1e28}} {
		table := target.Table{Kind: target.Numbers, Outputs: 1, Numbers: []float64{unit.Restore(1), unit.Restore(6), unit.Restore(50)}}
		scales := table.Scales([]int32{0, 0, 0, 0, 1})
		if got := table.Standardised(scales); !slices.Equal(got, []float32{-0.5, 2, 24}) || scales[0].Check() != nil {
			t.Errorf("%+v: %v with %+v", unit, got, scales)
		}
	}
}

func TestValuesShowTheDigitsThatVary(t *testing.T) {
	for want, c := range map[string][2]float64{
		"27.3": {27.31, 48}, "2001.23": {2001.234, 5}, "450123": {450123.4, 2e5}, "1.235e-06": {1.23456e-6, 3e-7}, "0.0": {-0.001, 48},
	} {
		if got := (target.Scale{Std: c[1]}).Format(c[0]); got != want {
			t.Errorf("%v: %s, want %s", c, got, want)
		}
	}
}

func TestEachKindIsConsistent(t *testing.T) {
	for _, k := range target.Kinds {
		var measured []string
		for _, v := range k.Form(2).Of(nil, nil).Values() {
			measured = append(measured, v.Name)
		}
		if target.Measuring(measured...) != k || target.OfForm(k.Form(2)) != k || k.Check() != nil {
			t.Errorf("%s data is not recognised by its form or by %v", k.Adjective(), measured)
		}
		if !k.Measures(k.Leading(1)) || !k.Measures(k.Score()) || target.MetricNamed(k.Score()).Lower {
			t.Errorf("%s data leads with %s and %s", k.Adjective(), k.Leading(1), k.Score())
		}
	}
	if target.Kind("boxes").Check() == nil {
		t.Error("an unknown kind is accepted")
	}
}
