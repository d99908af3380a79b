package control

import (
	"testing"

	"convoy/api"
	"convoy/job"
)

// Package job tests the version of every key and layer.
func TestLaterWordsWaitForTheUpgrade(t *testing.T) {
	for file, want := range map[string]uint32{
		"model: lenet": 1,
		"model: lenet\noptimizer: {type: adamw}\nwire: bf16\naverage: {decay: 0.9}\nschedule: {type: cosine}":           1,
		"model: {layers: [{type: residual, layers: [{type: batchnorm}, {type: gelu}]}, {type: linear, out: 10}]}":       1,
		"model: {layers: [{type: residual, layers: [{type: batchnorm}, {type: hard_swish}]}, {type: linear, out: 10}]}": 3,
		"model: lenet\noptimizer: muon":                               9,
		"model: lenet\ndrop_last: true":                               3,
		"model: lenet\naugment: {mixup: 0.2}":                         3,
		"model: lenet\nloss: binary-cross-entropy":                    3,
		"model: lenet\nstages: [{epochs: 1, freeze: [backbone]}, {}]": 3,
		"model: convnext-tiny\nprecision: fp32":                       1,
		"model: convnext-tiny\nprecision: mixed":                      7,
		"model: convnext-tiny\nprecision: int16":                      5,
		"model: {layers: [{type: residual, layers: [{type: attention, heads: 1}]}, {type: linear, out: 10}]}": 5,
		"model: lenet\nstages: [{epochs: 1}, {backbone_decay: false}]":                                        5,
	} {
		f, err := job.Parse([]byte("data: digits\n"+file), "job.yaml")
		if err != nil {
			t.Fatal(err)
		}
		f.Input.Normalize = job.NormalizeUnit
		submit := &api.JobSubmit{Recipe: f.Recipe(job.Data{Train: 1000, Test: 10, Classes: 10}).Canonical()}
		for _, e := range []*api.Entry{
			{Body: &api.Entry_JobSubmit{JobSubmit: submit}},
			{Body: &api.Entry_SweepPart{SweepPart: &api.SweepPart{Jobs: []*api.JobSubmit{submit}}}},
		} {
			if got := RequiredLogVersion(e); got != want && (got > 2 || want > 2) { // a sweep needs version 2
				t.Errorf("%s waits for version %d, want %d", submit.Recipe, got, want)
			}
		}
	}
}

func TestOperatorControlsWaitForTheUpgrade(t *testing.T) {
	for _, e := range []*api.Entry{drainEntry(true, "", nil), updateEntry("a", 0, nil, nil), cancelAllEntry(), resumeFailedEntry("a", 0)} {
		if got := RequiredLogVersion(e); got != 10 {
			t.Errorf("%v waits for version %d, want 10", e, got)
		}
	}
}
