package job

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
)

const stagedFile = "model: resnet18\ndata: digits\nepochs: 3\nbatch: 10\noptimizer: {lr: 1}\naugment: {flip: true, crop: 2}\n"

// staged returns a recipe with 4 training steps an epoch.
func staged(t *testing.T, overrides ...string) (File, Recipe) {
	t.Helper()
	f, err := Parse([]byte(stagedFile), "job.yaml", overrides...)
	if err != nil {
		t.Fatal(err)
	}
	return f, f.Recipe(Data{Name: "digits", Manifest: strings.Repeat("ab", 32), Train: 40, Test: 5, Classes: 2, Channels: 1, Height: 8, Width: 8})
}

func TestStagesAreWrittenAndRead(t *testing.T) {
	f, r := staged(t, "stages=[{epochs: 0.5, freeze: [*.bn?, 1], augment: false}, {epochs: 1}, {statistics: given, lr_factor: 0.1, backbone_lr_factor: [0.01, 0.1], warmup: 0.3, augment: flip}]")
	want := []Stage{
		{Epochs: 0.5, Freeze: []string{"*.bn?", "1"}, Augment: AugmentNone},
		{Epochs: 1},
		{Statistics: StatisticsGiven, LRFactor: 0.1, BackboneLRFactor: [2]float32{0.01, 0.1}, Warmup: 0.3, Augment: AugmentFlip},
	}
	again, err := Parse(f.YAML(), "job.yaml")
	parsed, problem := ParseRecipe(r.Canonical())
	if err != nil || problem != nil || !reflect.DeepEqual(again.Stages, want) || !reflect.DeepEqual(parsed.Stages, want) {
		t.Errorf("stages %v and %v (%v, %v), want %v", again.Stages, parsed.Stages, err, problem, want)
	}
	plain, _ := staged(t)
	if err := again.Set("stages=none"); err != nil || string(again.YAML()) != string(plain.YAML()) {
		t.Errorf("stages=none gives %v and\n%s", err, again.YAML())
	}
	if d := FileDifferences(plain, f); len(d) != 1 || d[0].Key != "stages" || !strings.Contains(d[0].B, "{epochs: 1}") {
		t.Errorf("differences %v", d)
	}
	spelled, _ := staged(t, "stages=[{statistics: batch, lr_factor: 1, backbone_lr_factor: 1, warmup: 0, augment: true, freeze: none}]")
	if again, err = Parse(spelled.YAML(), "job.yaml"); err != nil || !reflect.DeepEqual(again.Stages, []Stage{{}}) {
		t.Errorf("the defaults give %v, %v", again.Stages, err)
	}
}

func TestPatternsNeedNoQuotes(t *testing.T) {
	for _, patterns := range []string{"*.bn?", "*.bn1,*.bn2", "bn*,*.downsample.1", "*bn*", "?.0", "*1", "*.0", "layer1.*"} {
		if f, _ := staged(t, "model.freeze="+patterns); strings.Join(f.Weights.Freeze, ",") != patterns {
			t.Errorf("%s is read as %q", patterns, f.Weights.Freeze)
		}
	}
}

func TestWrongStages(t *testing.T) {
	for stages, want := range map[string]string{
		"3":                               "7:9: stages is 3: want a list",
		"[head]":                          `7:10: stages[0] is "head": write a stage as`,
		"[{lr: 1}]":                       `7:11: unknown key "stages[0].lr": the keys of a stage are epochs, freeze`,
		"[{warmup: 0, warmup: 0}]":        `7:22: key "stages[0].warmup" is given twice`,
		"[{}, {}]":                        "7:10: stages[0].epochs is missing",
		"[{epochs: 1}]":                   "7:19: stages[0].epochs 1: the last stage takes the rest",
		"[{epochs: 0}, {}]":               "7:19: stages[0].epochs 0: want a number above 0",
		"[{epochs: 2}, {epochs: 1}, {}]":  "7:9: the stages before the last take 3 epochs, and the job has 3: raise epochs to at least 4",
		"[{statistics: frozen}]":          `7:23: stages[0].statistics is "frozen": want batch or given`,
		"[{warmup: 1}]":                   "7:19: stages[0].warmup 1: want a share",
		"[{backbone_lr_factor: [1]}]":     "7:31: stages[0].backbone_lr_factor has 1 numbers",
		"[{backbone_lr_factor: [1, -1]}]": "7:35: stages[0].backbone_lr_factor -1: want a number above 0",
		"[{freeze: {a: 1}}]":              "7:19: stages[0].freeze is a mapping",
	} {
		if _, err := Parse([]byte(stagedFile+"stages: "+stages), "job.yaml"); err == nil || !strings.Contains(err.Error(), "job.yaml:"+want) {
			t.Errorf("%s: %v, want %s", stages, err, want)
		}
	}
	for want, overrides := range map[string][]string{
		"each of the 2 stages needs a training step": {"stages=[{epochs: 0.5}, {}]", "epochs=1", "batch=40"},
		"of 4 training steps in the last":            {"stages=[{epochs: 2}, {}]", "average={decay: 0.9, every: 5}"},
	} {
		if _, r := staged(t, overrides...); r.Check() == nil || !strings.Contains(r.Check().Error(), want) {
			t.Errorf("%v: %v, want %s", overrides, r.Check(), want)
		}
	}
}

func TestStagesDivideSteps(t *testing.T) {
	for stages, want := range map[string]string{ // a bar is a state between stages, and every fifth step an evaluation
		"none":                                 "000000000000000",
		"[{epochs: 1}, {}]":                    "|0000|0|111111111|1|",
		"[{epochs: 0.01}, {epochs: 0.01}, {}]": "|0|1|222222222222|2|",
		"[{epochs: 2.9}, {epochs: 0.05}, {}]":  "|000000000000|1|2|2|",
		"[{epochs: 0.4}, {epochs: 0.6}, {}]":   "|00|11|1|222222222|2|",
	} {
		_, r := staged(t, "stages="+stages)
		got := ""
		for step := range r.Sequence().Len() + 1 {
			if r.BetweenStages(step) {
				got += "|"
			}
			if step < r.Sequence().Len() {
				got += fmt.Sprint(r.StageAt(step).Index)
			}
		}
		if got != want {
			t.Errorf("%s: %s, want %s", stages, got, want)
		}
	}
}

func TestStagesHaveTheirOwnSchedules(t *testing.T) {
	_, r := staged(t, "schedule=linear", "stages=[{epochs: 1, augment: flip}, {epochs: 0.5, augment: false}, {lr_factor: 0.5, warmup: 0.3}]")
	var rates []float32
	for step := range r.Sequence().Len() {
		rates = append(rates, r.LearningRate(step))
	}
	if want := []float32{1, 0.75, 0.5, 0.25, 0.25, 1, 0.5, 1. / 6, 1. / 3, 1. / 3, 0.5, 0.375, 0.25, 0.125, 0.125}; !slices.Equal(rates, want) {
		t.Errorf("rates %v, want %v", rates, want)
	}
	if got := []Augment{r.AugmentAt(3), r.AugmentAt(5), r.AugmentAt(7)}; !slices.Equal(got, []Augment{{Flip: true}, {}, r.Augment}) {
		t.Errorf("augmentations %v", got)
	}
	r.Schedule.Start.Epochs, r.Epochs = 5, 8
	if got := r.LearningRate(6); got != rates[6] {
		t.Errorf("a job that continues another one has rate %v, want %v", got, rates[6])
	}
}

func TestQuickEpochsPostponeCheckpoints(t *testing.T) {
	for stage, want := range map[string]string{"freeze: backbone, augment: flip": "[5 10]", "freeze: backbone": "[]", "freeze: conv1, augment: false": "[]"} {
		_, r := staged(t, "epochs=5", "stages=[{epochs: 3, "+stage+"}, {}]")
		var postponed []int
		for step := range r.Sequence().Len() + 1 {
			if r.Postpones(0, step) || r.Postpones(1, step) {
				postponed = append(postponed, step)
			}
		}
		if fmt.Sprint(postponed) != want {
			t.Errorf("%s: states %v, want %s", stage, postponed, want)
		}
	}
}
