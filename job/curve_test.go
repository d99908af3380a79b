package job

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"convoy/digest"
)

func trainingRates(r Recipe) (rates []float32) {
	for t := range r.Sequence().Len() {
		if !r.Sequence().At(t).Evaluation {
			rates = append(rates, r.LearningRate(t))
		}
	}
	return rates
}

func TestCurveStretchesToTheEpochs(t *testing.T) {
	const lines = "optimizer: {lr: 16}\nschedule: {type: curve, curve: [[5, 0, 0.25, 1], [3, 0.5]], points_per_epoch: 4}"
	for batch, want := range map[string][]float32{"batch=12500": {0, 1, 4, 9, 16, 8, 8, 8, 8, 8, 8, 8}, "batch=25000": {0, 4, 16, 8, 8, 8}} {
		f, r := mustTrain(t, lines, batch)
		if got := trainingRates(r); !slices.Equal(got, want) {
			t.Errorf("%s: rates %v, want %v", batch, got, want)
		}
		if got := fmt.Sprint(warningsOf(f, 1)); !strings.Contains(got, "ends with epoch 2 of 3") {
			t.Errorf("warnings %s", got)
		}
	}
	if _, r := mustTrain(t, lines+"\nparameter_groups: [{tensors: a, curve: [[1, 1]]}]", "schedule.type=cosine"); r.ParameterGroups[0].Curve != nil {
		t.Error("another type of schedule keeps a group's curve")
	}
}

func TestCurveBits(t *testing.T) {
	_, r := mustTrain(t, "optimizer: {lr: 0.1}\nschedule: {type: curve, curve: [[600, 1, 0.96, 0.85, 0.69, 0.5, 0.31, 0.15, 0.04, 0]], points_per_epoch: 200}")
	if got, want := fmt.Sprintf("%.6x", digest.LeafOf(trainingRates(r))), "17184b77c647"; got != want {
		t.Errorf("digest %s, want %s", got, want)
	}
}

func TestErrorsOfCurvesAndGroups(t *testing.T) {
	const momenta = "schedule: {type: curve, curve: [[3, 1]], momentum_curve: [[3, 0.5]]}\n"
	for _, c := range [][2]string{
		{"schedule: curve", "give schedule.curve"},
		{"schedule: {curve: [[3, 1]]}", "for schedule.type curve"},
		{"schedule: {curve: [1]}", "want a list"},
		{"schedule: {curve: [[]]}", "1 to 9 values"},
		{"schedule: {curve: [[1, 0, 1]]}", "whole number from 2"},
		{"schedule: {curve: [[1.5, 1]]}", "whole number"},
		{"schedule: {curve: [[1, 2]]}", "from 0 to 1"},
		{momenta + "optimizer: {momentum: 0}", "needs an optimizer with a momentum"},
		{momenta + "optimizer: muon", "cannot follow a curve"},
		{momenta + "local_steps: 2", "leave out local_steps"},
		{momenta + "stages: [{lr_factor: 2}]", "set stages to none"},
		{"parameter_groups: [{lr_factor: 2}]", "has no tensors"},
		{"parameter_groups: [{tensors: a, lr: 2}]", "unknown key"},
		{"parameter_groups: [{tensors: a, lr_factor: -1}]", "0 or more"},
		{"parameter_groups: [{tensors: a}, {tensors: a}]", "a second time"},
		{"optimizer: adadelta", "set optimizer.lr"},
		{"optimizer: {type: adagrad, lr: 1, beta2: 0.5}", "not adagrad"},
		{"optimizer: {momentum: 0, dampening: 0.5}", "needs a momentum"},
		{"optimizer: {type: muon, clip_value: 1}", "not for type muon"},
	} {
		if _, _, err := training(c[0]); err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%s: error %v, want %q", c[0], err, c[1])
		}
	}
}
