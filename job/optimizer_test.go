package job

import (
	"math"
	"slices"
	"strings"
	"testing"
)

// training resolves some lines of a job file for a set of CIFAR's size.
func training(lines string, overrides ...string) (File, Recipe, error) {
	f, err := Parse([]byte("model: lenet\ndata: x\n"+lines), "x.yaml", overrides...)
	if err != nil {
		return f, Recipe{}, err
	}
	d := Data{Name: "x", Manifest: strings.Repeat("0", 64), Train: 50_000, Test: 10, Classes: 10, Channels: 3, Height: 32, Width: 32}
	f = forData(f, d)
	r, err := ParseRecipe(f.Recipe(d).Canonical())
	return f, r, err
}

func mustTrain(t *testing.T, lines string, overrides ...string) (File, Recipe) {
	t.Helper()
	f, r, err := training(lines, overrides...)
	if err != nil {
		t.Fatal(err)
	}
	return f, r
}

const airbench = `epochs: 10
batch: 1024
label_smoothing: 0.2
augment: {flip: alternate, shift: 2, cutout: 4}
evaluation: {flip: true, shift: 1, views: last}
optimizer: {lr: 1.5, momentum: 0.85, nesterov: true, bias: {lr_factor: 64}, scale: {weight_decay: 0}}
average: {decay: 0.7738, every: 5, ramp: 3, lookahead: true}
schedule: {type: linear, final_lr: 0.105, warmup_steps: 112, warmup_from: 0.2}
`

func TestAirbench(t *testing.T) {
	f, r := mustTrain(t, airbench)
	for step := range 500 {
		n := float64(r.Sequence().TrainingBefore(step+1) - 1)
		want := 1.5 * min(0.2+0.8*n/112, 1-0.93*(n-112)/(490-112))
		if got := r.LearningRate(step); math.Abs(float64(got)-want) > 1e-6 || r.Views(step).Flip != (step == 499) {
			t.Fatalf("step %d has views %v and rate %v, want %v", step, r.Views(step), got, want)
		}
	}
	other, _ := mustTrain(t, airbench, "optimizer.bias.lr_factor=2")
	if got := FileDifferences(f, other); !slices.Equal(got, []KeyDifference{{"optimizer.bias.lr_factor", "64", "2"}}) {
		t.Errorf("differences %v", got)
	}
}

func TestTrainingKeysAreWritten(t *testing.T) {
	for _, lines := range []string{airbench, "early_stop: {patience: 2, min_delta: 0.1}", "early_stop: {patience: 1, metric: loss}", "optimizer: adamw", "optimizer: {type: adamw, beta1: 0, beta2: 0.9, epsilon: 1e-5, weight_decay: 0}"} {
		f, r := mustTrain(t, lines)
		for _, text := range [][]byte{f.YAML(), FileOf(r).YAML()} {
			if again, err := Parse(text, "again"); err != nil || again.Recipe(r.Data).Hash() != r.Hash() {
				t.Errorf("%s gives another recipe (%v) as\n%s", lines, err, text)
			}
		}
	}
}

func TestSameTraining(t *testing.T) {
	for _, c := range [][]string{ // two files, and overrides of the second
		{"optimizer: {type: adamw, lr: 0.001, beta1: 0.9, beta2: 0.999, epsilon: 1e-8, weight_decay: 0.01}", "optimizer: AdamW"},
		{"optimizer: {type: adam, lr: 0.2}", "optimizer: {lr: 0.2, momentum: 0.9, nesterov: true}", "optimizer=adam"},
		{"optimizer: {lr: 1}", "optimizer: {type: adam, lr: 1, beta1: 0.5}", "optimizer.type=sgd"},
		{"average: {decay: 0.5}", "average: {decay: 0.5, every: 1}", "optimizer.bias.lr_factor=1"},
	} {
		_, a := mustTrain(t, c[0])
		if _, b := mustTrain(t, c[1], c[2:]...); a.Optimizer != b.Optimizer {
			t.Errorf("%q: %+v and %+v", c, a.Optimizer, b.Optimizer)
		}
	}
}

func TestTrainingErrors(t *testing.T) {
	for lines, want := range map[string]string{
		"optimizer: {beta2: 0.9}":                 "x.yaml:3:20: optimizer.beta2 is for type adam, adamw, muon",
		"optimizer: {iterations: 3}":              "x.yaml:3:25: optimizer.iterations is for type muon, not sgd",
		"optimizer: {type: adam, momentum: 0.9}":  "momentum is for type sgd",
		"optimizer: {type: adam, nesterov: true}": "nesterov is for type sgd",
		"optimizer: {type: adam, beta1: 1}":       "to below 1",
		"optimizer: {type: adam, epsilon: 0}":     "above 0",
		"optimizer: {bias: {lr_factor: -1}}":      "0 or more",
		"average: {every: 5}":                     "x.yaml:3:1: average needs a decay",
		"average: {decay: 0.5, every: 589}":       "of 588 training steps",
		"label_smoothing: 1":                      "to below 1",
		"label_smoothing: 0.1\nloss: rbf":         "is for loss cross-entropy",
		"schedule: {warmup_from: 0}":              "needs a warm-up",
		"early_stop: {metric: loss}":              "needs a patience",
		"early_stop: {metric: val_loss}":          "want accuracy, loss, balanced_accuracy",
		"early_stop: {patience: 1, min_delta: 1}": "one percentage point",
		airbench + "early_stop: {patience: 1}":    "may not reach",
		"checkpoint: {best: top5}":                "or none",
		"augment: {cutout: 32}":                   "give less than 32",
		"evaluation: {shift: 32}":                 "out of sight",
		"evaluation: {views: last}":               "needs views",
		"evaluation: {views: six}":                "want always, or last",
	} {
		if _, _, err := training(lines); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", lines, err, want)
		}
	}
}

func TestMissed(t *testing.T) {
	_, sgd := mustTrain(t, "batch: 1000")
	_, adam := mustTrain(t, "batch: 1000\noptimizer: adam")
	_, larger := mustTrain(t, "batch: 2000\noptimizer: adam")
	if got := []int{sgd.Missed(adam, 2), adam.Missed(adam, 2), adam.Missed(sgd, 2), larger.Missed(adam, 2)}; !slices.Equal(got, []int{0, 0, 100, -50}) {
		t.Errorf("missed steps %v", got)
	}
}
