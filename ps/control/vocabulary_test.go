package control

import (
	"testing"

	"convoy/api"
	"convoy/job"
)

func TestLaterWordsWaitForTheUpgrade(t *testing.T) {
	for file, want := range map[string]bool{
		"model: lenet": false,
		"model: lenet\noptimizer: {type: adamw}\nwire: bf16\naverage: {decay: 0.9}\nschedule: {type: cosine}":           false,
		"model: {layers: [{type: residual, layers: [{type: batchnorm}, {type: gelu}]}, {type: linear, out: 10}]}":       false,
		"model: {layers: [{type: residual, layers: [{type: batchnorm}, {type: hard_swish}]}, {type: linear, out: 10}]}": true,
		"model: lenet\ndrop_last: true":                               true,
		"model: lenet\naugment: {mixup: 0.2}":                         true,
		"model: lenet\nloss: binary-cross-entropy":                    true,
		"model: lenet\nstages: [{epochs: 1, freeze: [backbone]}, {}]": true,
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
			if (Needs(e) == 3) != want {
				t.Errorf("%s waits for the upgrade: %t, want %t", submit.Recipe, !want, want)
			}
		}
	}
}
