package commands

import (
	"encoding/json"
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"convoy/client"
	"convoy/cmd/internal/cli/inputs"
	"convoy/internal/prepare"
	"convoy/job"
)

// A job that names a set of the cluster has the recipe that it has with the set's files.
func TestDataThatTheClusterHolds(t *testing.T) {
	address, _ := served(t)
	t.Setenv(client.AddressVariable, address)
	t.Setenv(prepare.DatasetsVariable, t.TempDir())
	t.Chdir(t.TempDir())
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	const file = "model: lenet-relu\ndata: pets\nepochs: 1\n"
	must(writeIDX("pets", 70, 30), writeIDX("other", 80, 30),
		os.WriteFile("job.yaml", []byte(file), 0o644),
		os.WriteFile("sweep.yaml", []byte(file+"sweep: {method: grid, parameters: {seed: [1, 2]}}\n"), 0o644),
		os.WriteFile("whiten.yaml", []byte("model: {layers: [{type: whiten, kernel: 2}, {type: flatten}, {type: linear, out: 10}]}\ndata: pets\n"), 0o644))
	command(t, "train", "--job", "job.yaml", "--out", "run")
	command(t, "job", "submit", "job.yaml")
	jobs := [][]string{{"job.yaml"}, {"job.yaml", "--set", "model.weights=run"}, {"whiten.yaml"}}
	var local []inputs.DryRunJSON
	for _, args := range jobs {
		d, err := dryRun(t, args...)
		must(err)
		local = append(local, d)
	}
	var recipe job.Recipe
	must(json.Unmarshal(local[0].Recipe, &recipe), os.RemoveAll("pets"))
	sum := recipe.Data.Manifest[:12]

	for i, args := range jobs {
		for _, name := range []string{"pets", sum} {
			args := slices.Concat(args, []string{"--data", name})
			if got, err := dryRun(t, args...); err != nil || got.RecipeHash != local[i].RecipeHash {
				t.Errorf("%v: recipe %s, %v; want %s", args, got.Recipe, err, local[i].Recipe)
			}
		}
	}
	for _, args := range [][]string{{"job", "submit", "job.yaml", "--set", "model.weights=run"}, {"job", "sweep", "sweep.yaml"}} {
		if code, _, stderr := ran(t, args...); code != 0 || strings.Count(stderr, "takes the cluster's data set pets") != 1 {
			t.Errorf("%v: exit code %d, %s", args, code, stderr)
		}
	}

	command(t, "job", "submit", "job.yaml", "--data-dir", "other") // a second set named pets
	for name, want := range map[string]string{"pets": `matches 2 data sets.*\(110 examples, uploaded .*` + sum + ` \(100 examples, uploaded `, "cats": "there is no folder.*data list", sum[:7]: "there is no folder"} {
		if code, _, stderr := ran(t, "job", "submit", "job.yaml", "--data", name); code != 2 || !regexp.MustCompile(want).MatchString(stderr) {
			t.Errorf("%s: exit code %d, %s", name, code, stderr)
		}
	}
	if _, list, _ := ran(t, "data", "list"); !regexp.MustCompile(`NEW +REMOVED\npets .* 110 +\d+ +\d+\npets .* 100 +\d+ +\d+\npets +` + sum + `.* 100 +- +-\n`).MatchString(list) {
		t.Errorf("the list lacks the versions:\n%s", list)
	}
	must(writeIDX("pets", 90, 30))
	if got, err := dryRun(t, "job.yaml"); err != nil || got.TrainExamples != 90 {
		t.Errorf("with a folder of that name: %d examples, %v", got.TrainExamples, err)
	}
}
