package job

import (
	"fmt"
	"strings"
	"testing"
)

const sweepBase = "model: lenet-relu\ndata: digits\nepochs: 10\n"

func parseSection(section string, overrides ...string) (Sweep, error) {
	return ParseSweep([]byte(sweepBase+"sweep: {"+section+"}\n"), "s.yaml", overrides...)
}

func TestSweepTrials(t *testing.T) {
	for _, test := range []struct{ section, sets, want string }{
		{"parameters: {batch: [8, 16], model: [lenet, lenet5]}", "", "[8 lenet][8 lenet5][16 lenet][16 lenet5]"},
		{"parameters: {optimizer: {lr: {min: 1e-3, max: 0.1, log: true, steps: 5}}}", "", "[0.001][0.00316][0.01][0.0316][0.1]"},
		{"parameters: {optimizer.momentum: {min: 0.999, max: 0.9999, steps: 3}}", "", "[0.999][0.99945][0.9999]"},
		{"parameters: {batch: {min: 16, max: 128, log: true, steps: 4}}", "", "[16][32][64][128]"},
		{"parameters: {seed: {min: 1, max: 3}}", "", "[1][2][3]"},
		{"parameters: {seed: {min: 1, max: 2, steps: 9}}", "", "[1][2]"},
		{"parameters: {seed: [1, 2]}", "sweep.parameters.seed=[7]", "[7]"},
		{"parameters: {model.freeze: [[conv1, conv2], none]}", "", "[[conv1, conv2]][none]"},
		{"parameters: {optimizer: [adam, {type: sgd, lr: 0.5}]}", "", "[adam][{type: sgd, lr: 0.5}]"},
		{"trials: 3, parameters: {optimizer.lr: {min: 0.001, max: 1, log: true}, batch: {min: 8, max: 99}}", "", "[0.193 84][0.00482 85][0.0246 48]"},
		{"trials: 3, parameters: {seed: [1, 2, 3]}", "sweep.seed=2", "[1][3][2]"},
	} {
		s, err := parseSection(test.section, strings.Fields(test.sets)...)
		got := ""
		for _, trial := range s.Trials {
			got += fmt.Sprint(trial.Values)
			var sets []string
			for i, v := range trial.Values {
				sets = append(sets, s.Keys[i]+"="+v)
			}
			if alone, err := Parse([]byte(sweepBase), "", sets...); err != nil || string(alone.YAML()) != string(trial.File.YAML()) {
				t.Errorf("the trial differs from the job with %v: %v\n%s", sets, err, trial.File.YAML())
			}
		}
		if got != test.want {
			t.Errorf("%s: %s, %v; want %s", test.section, got, err, test.want)
		}
	}
}

func TestSweepRungs(t *testing.T) {
	for set, want := range map[string]string{
		"epochs=99": "[{1 9} {3 3} {9 1}]", "epochs=9": "[{1 9} {3 3}]",
		"sweep.factor=4": "[{1 7} {4 2}]", "sweep.min_epochs=2": "[{2 9} {6 3}]",
	} {
		if s, err := parseSection("method: halving, parameters: {seed: {min: 1, max: 27}}", set); fmt.Sprint(s.Rungs) != want {
			t.Errorf("%s: %v, %v; want %s", set, s.Rungs, err, want)
		}
	}
}

var wrongSweeps = map[string]string{
	"":                                "s.yaml:4:1: the sweep varies nothing",
	"method: bayes":                   "s.yaml:4:17: sweep.method",
	"trials: 1001":                    "want 1 to 1000",
	"parameters: {lr: [1]}":           `did you mean "optimizer.lr"`,
	"parameters: {batch: 8}":          "want a list",
	"parameters: {batch: []}":         "has no values",
	"parameters: {batch: [8, 8]}":     "twice",
	"parameters: {batch: [null]}":     "has no value",
	"parameters: {batch: [8, 0]}":     "s.yaml:4:33: batch 0: want 1 to 2147483647 (in trial 2: batch=0)",
	"parameters: {batch: {max: 8}}":   "needs a min",
	"parameters: {batch: {min: 0.5}}": "want a whole number",
	"parameters: {loss: {min: 1}}":    "has no range",

	"parameters: {audit: {min: 0, max: 1}}":                      "give the range steps",
	"parameters: {audit: {min: 0, max: 1, log: true}}":           "a min above 0",
	"parameters: {seed: {min: 0, max: 2000000000}}":              "more than 1000 trials",
	"parameters: {model: [lenet], model.name: [nin]}":            "given twice",
	"parameters: {optimizer: [adam], optimizer.momentum: [0.9]}": "in trial 1",
	"parameters: {seed: [1, 2]}, trials: 3":                      "only 2 different",
	"parameters: {seed: [1, 2]}, method: random":                 "give sweep.trials",
	"parameters: {seed: [1, 2]}, factor: 2":                      "for method halving",
	"parameters: {epochs: [1]}, method: halving":                 "no trial runs longer",
}

func TestWrongSweeps(t *testing.T) {
	for section, want := range wrongSweeps {
		if _, err := parseSection(section); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %s", section, err, want)
		}
	}
}

func FuzzParseSweep(f *testing.F) {
	for section := range wrongSweeps {
		f.Add(section)
	}
	f.Fuzz(func(t *testing.T, section string) {
		if s, err := parseSection(section); err == nil && (len(s.Trials) == 0 || len(s.Trials) > MaxTrials) {
			t.Errorf("%d trials", len(s.Trials))
		}
	})
}
