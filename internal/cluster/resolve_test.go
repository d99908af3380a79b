package cluster

import (
	"strings"
	"testing"

	"convoy/internal/data/core"
	"convoy/internal/prepare/resolve"
	"convoy/job"
	"convoy/models"
)

func TestResolveJob(t *testing.T) {
	digits := core.Digits().Manifest
	huge := digits
	huge.Train = 2e9 // not even their index fits into memory
	huge.Shards = make([]core.Shard, 3<<10)
	for i := range huge.Shards {
		huge.Shards[i] = core.Shard{Split: core.Train, Bytes: 4 << 20}
	}
	for name, c := range map[string]struct {
		file string
		data core.Manifest
		want string // in the error, "" if the job is fine
	}{
		"fine":              {"model: lenet\ndata: digits\n", digits, ""},
		"unknown model":     {"model: lenot\ndata: digits\n", digits, `job.yaml:1:8: no model is named "lenot"`},
		"SGD by name":       {"model: lenet\ndata: digits\noptimizer: {type: SGD}\n", digits, ""},
		"unknown optimizer": {"model: lenet\ndata: digits\noptimizer: {type: newton}\n", digits, `job.yaml:3:19: optimizer.type "newton": want `},
		"small images":      {"model: alexnet\ndata: digits\n", digits, "job.yaml:1:8: model alexnet on data set digits"},
		"large crop":        {"model: lenet\ndata: digits\naugment: {crop: 99}\n", digits, "job.yaml:3:"},
		"huge data":         {"model: lenet\ndata: digits\n", huge, `job.yaml:2:7: data set "digits": it has 12884901888 bytes`},
	} {
		f, err := job.Parse([]byte(c.file), "job.yaml")
		if err != nil {
			t.Fatal(err)
		}
		f, r, err := resolve.Job(f, c.data)
		if c.want != "" {
			if err == nil || !strings.HasPrefix(err.Error(), c.want) {
				t.Errorf("%s: error %v, want %q", name, err, c.want)
			}
			continue
		}
		if err != nil || r.Data.Classes != 10 || r.Optimizer.Type != "" || f.Optimizer.LR != r.Optimizer.LR || f.Optimizer.Momentum != 0.9 {
			t.Errorf("%s: %+v, %v", name, r, err)
		}
	}
}

// TestResolveFactors: only large layers with large batches add the key to a recipe.
func TestResolveFactors(t *testing.T) {
	for _, c := range []struct {
		file      string
		named     bool
		megabytes int
	}{
		{"model: alexnet, input: {resize: 224}, batch: 256", false, 34},
		{"model: alexnet, input: {resize: 224}, batch: 257", true, 34},
		{"model: alexnet, input: {resize: 224}, batch: 512", true, 53},
		{"model: alexnet, input: {resize: 224}, batch: 8192", false, 187},
		{"model: vgg11, input: {resize: 224}, batch: 512", true, 113},
		{"model: lenet, batch: 512", false, 0},
	} {
		f, err := job.Parse([]byte("{data: digits, "+c.file+"}"), "job.yaml")
		if err != nil {
			t.Fatal(err)
		}
		_, r, err := resolve.Job(f, core.Digits().Manifest)
		if err != nil {
			t.Fatal(err)
		}
		net, err := models.ForRecipe(r)
		if err != nil {
			t.Fatal(err)
		}
		named, megabytes := strings.Contains(string(r.Canonical()), "factors"), 4*r.Form(net.Layout()).Len(r.Batch)/1e6
		if named != c.named || megabytes != c.megabytes {
			t.Errorf("%s: %d MB with factors %q, want %d MB", c.file, megabytes, r.Factors, c.megabytes)
		}
		if r.Factors = "all"; r.Check() == nil {
			t.Errorf("%s: an unknown rule for factors passes", c.file)
		}
	}
}

// TestResolveModel: an unknown model is found without the data set.
func TestDefaultStagesSuitEveryNetwork(t *testing.T) {
	for model, stages := range map[string]int{
		"name: lenet": 2, "name: lenet5": 2, "name: lenet, freeze: 11": 1, "layers: [{type: flatten}, {type: linear, out: 10}]": 1,
	} {
		f, err := job.Parse([]byte("data: digits\nmodel: {weights: w.pt, "+model+"}"), "job.yaml")
		if err != nil {
			t.Fatal(err)
		}
		if f, r, err := resolve.Job(f, core.Digits().Manifest); err != nil || len(f.Stages) != stages || len(r.Stages) != stages {
			t.Errorf("%s: stages %v, %v: want %d", model, r.Stages, err, stages)
		}
	}
}

func TestResolveModel(t *testing.T) {
	f, err := job.Parse([]byte("model: lenot\ndata: nowhere\n"), "job.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := resolve.LookupModel(f); err == nil || !strings.HasPrefix(err.Error(), "job.yaml:1:8: ") {
		t.Errorf("error %v", err)
	}
}
