package commands

import (
	"archive/zip"
	"errors"
	"os"
	"strings"
	"testing"

	"convoy/cmd/internal/cli/inputs"
	"convoy/data"
	"convoy/internal/jobfacts"
	"convoy/internal/prepare"
	"convoy/internal/prepare/resolve"
	"convoy/internal/test/s3test"
	"convoy/job"
	"convoy/train"
	"convoy/weights"
)

func zipFolder(t *testing.T, dir, path string) {
	file, err := os.Create(path)
	must(t, err)
	archive := zip.NewWriter(file)
	must(t, errors.Join(archive.AddFS(os.DirFS(dir)), archive.Close(), file.Close()))
}

func TestEverySpellingGivesOneJob(t *testing.T) {
	withTinyBackbones(t)
	amongTints(t, 8, "job.yaml", "data: tints", "job-file", "data: {dir: tints}")
	zipFolder(t, "tints", "tints.zip")
	address := s3test.Start(t).PutFolder("tints", "tints")
	hashOf := func(line string) string {
		return decode[inputs.DryRunJSON](t, command(t, strings.Fields(line+" --dry-run -o json")...)).RecipeHash
	}
	for _, c := range []struct{ flags, settings, spelledOut string }{
		{"", "", "--model auto"},
		{"--effort 2", "effort=2", "--model auto --effort 2"},
		{"--pretrained", "model.pretrained=true", "--model auto --pretrained"},
		{"--pretrained=false", "model.pretrained=false", "--model auto --pretrained=false --effort 1"},
		{"--model dinov2-small", "model=dinov2-small", "--model dinov2-small --pretrained"},
	} {
		want := hashOf("train tints " + c.spelledOut)
		for _, spelling := range []string{
			"train tints", "train --data tints", "train --data-dir tints", "train tints.zip", "train " + address, "train --job job.yaml",
			"job submit tints", "job submit tints.zip", "job submit job.yaml", "job submit job-file",
		} {
			if got := hashOf(spelling + " " + c.flags); got != want {
				t.Errorf("%s %s gives another job than train tints %s", spelling, c.flags, c.spelledOut)
			}
		}
		sweep, err := job.ParseSweep([]byte("data: tints\nsweep: {parameters: {priority: [1, 2]}}\n"), "sweep.yaml", strings.Fields(c.settings)...)
		must(t, err)
		prepared, err := train.Prepare(t.Context(), sweep.Trials[0].File, train.Options{})
		must(t, err)
		prepared.Close()
		if prepared.File.Model != dryRunModel(t, "tints "+c.spelledOut) {
			t.Errorf("%s: a sweep's trial has the model %s", c.settings, prepared.File.Model)
		}
		file, err := job.ParseOverrides(strings.Fields(c.settings)...)
		must(t, errors.Join(err, file.Set("data=tints")))
		prepared, err = train.Prepare(t.Context(), file, train.Options{})
		must(t, err)
		prepared.Close()
		if got := prepared.Recipe.Hash().String(); got != want {
			t.Errorf("%s: a Go program that sets the data after parsing gets another job:\n%s", c.settings, prepared.File.YAML())
		}
	}
}

func dryRunModel(t *testing.T, flags string) string {
	f, err := job.Parse([]byte(dryRunOf(t, flags).JobFile), "dry run")
	must(t, err)
	return f.Model
}

func TestOnlyOwnImagesGetPretrainedWeights(t *testing.T) {
	withTinyBackbones(t)
	t.Setenv("HF_HUB_OFFLINE", "1")
	amongTints(t, 8, "scratch.yaml", "model: {name: lenet, pretrained: false}\ndata: tints")
	must(t, errors.Join(writeIDX("sets/mnist", 20, 10), writeIDX("bars", 20, 10), os.CopyFS("cifar10", os.DirFS("tints")), os.CopyFS("digits", os.DirFS("tints"))))
	command(t, strings.Fields("data import bars --name fashion-mnist -o imported")...)
	const named = " --model mobilenet-v3-large --resize 28"
	for _, teaching := range []string{"digits", "sets/mnist", "--data-dir sets/mnist", "--data mnist --data-dir bars", "imported"} {
		for _, flags := range []string{"", named} {
			if got, want := dryRunOf(t, teaching+flags), dryRunOf(t, teaching+" --model lenet-relu --pretrained=false"+flags); got.JobFile != want.JobFile {
				t.Errorf("train %s%s gives\n%s\nwant\n%s", teaching, flags, got.JobFile, want.JobFile)
			}
		}
	}
	for _, own := range []string{"tints", "bars", "cifar10", "./digits"} {
		wantAll(t, 3, "train "+own, "--pretrained=false")
		wantAll(t, 3, "train "+own+named, "--pretrained=false")
	}
	record := dryRunOf(t, "--job scratch.yaml"+named)
	must(t, os.WriteFile("record.yaml", []byte(record.JobFile), 0o644))
	if again := dryRunOf(t, "--job record.yaml"); again.RecipeHash != record.RecipeHash {
		t.Errorf("the record of a job from scratch gives\n%s\nwant\n%s", again.JobFile, record.JobFile)
	}
	for _, name := range prepare.FetchNames() {
		if !jobfacts.IsTeachingSet(name) {
			t.Errorf("%s can be fetched, but is no teaching set", name)
		}
	}
}

// A coordinator resolves a job in this way, and so does weights.Load.
func TestJobWithoutItsWeightsIsRefused(t *testing.T) {
	amongTints(t, 8)
	set, err := data.OpenFolder("tints")
	must(t, err)
	for _, text := range []string{"model: resnet18\ndata: tints", "data: tints"} {
		typed, err := job.Parse([]byte(text), "job file")
		must(t, err)
		_, errLoad := weights.Load(typed, set, nil)
		f, r, err := resolve.Job(typed, set.Manifest)
		if err == nil {
			err = resolve.CheckWeightsLoaded(f, r)
		}
		for _, err := range []error{err, errLoad} {
			if err == nil || !strings.Contains(err.Error(), "job submit") || !strings.Contains(err.Error(), "pretrained: false") {
				t.Errorf("%q: %v", text, err)
			}
		}
	}
}
