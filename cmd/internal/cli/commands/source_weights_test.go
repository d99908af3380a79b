package commands

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/formats/rundir"
	"convoy/internal/runs"
	"convoy/internal/test/skip"
)

// TestTrainFromWeights: the values decide, not their path, and the run's folder has all that
// is needed to verify, repeat and continue it.
func TestTrainFromWeights(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	flags, dir := small(t), t.TempDir()
	at := func(names ...string) string { return filepath.Join(dir, filepath.Join(names...)) }
	train := func(out string, more ...string) (runs.Result, string) {
		return trained(t, slices.Concat(flags, []string{"--epochs", "1", "--out", at(out)}, more)...)
	}
	refused := func(want string, args ...string) {
		t.Helper()
		if code, _, shown := ran(t, args...); code != 2 || !strings.Contains(shown, want) {
			t.Errorf("%v: exit code %d, %s, want %q", args, code, shown, want)
		}
	}
	first, _ := train("first")
	tuned, shown := train("tuned", "--weights", at("first"))
	if !strings.Contains(notesIn(t, at("tuned")), "5 of 5 layers") || *tuned.History[0].TestLoss >= *first.History[0].TestLoss {
		t.Errorf("%+v after %+v\n%s", tuned.History, first.History, shown)
	}
	model, err := os.ReadFile(at("first", rundir.Model))
	if err != nil {
		t.Fatal(err)
	}
	model[len(model)-4] ^= 1 // a velocity
	if err := os.WriteFile(at("edited.safetensors"), model, 0o600); err != nil {
		t.Fatal(err)
	}
	refused("--weights FILE", "model", "eval", at("edited.safetensors"))
	edited, shown := train("edited", "--weights", at("edited.safetensors"), "--seed", "2")
	if edited.Digest == tuned.Digest || !strings.Contains(shown, "it was edited") {
		t.Errorf("digest %s\n%s", edited.Digest, shown)
	}

	if err := os.RemoveAll(at("first")); err != nil {
		t.Fatal(err)
	}
	command(t, "job", "verify", at("tuned"))
	again := []string{"train", "--job", at("tuned", rundir.JobFile), "-o", "json", "--out", at("again")}
	refused("there is no", append(again, "--weights", at("other"))...)
	refused("there is no", append(again, "--model", "lenet")...)
	if r, _ := trained(t, append(again, "--seed", "2")...); r.Digest != edited.Digest || string(r.Recipe) != string(edited.Recipe) {
		t.Errorf("digest %s from the run's copy, %s from a file", r.Digest, edited.Digest)
	}
	more := []string{"train", "--resume", at("tuned"), "--epochs", "2", "-o", "json", "--out", at("more")}
	refused("leave out --weights", append(more, "--weights", at("edited"))...)
	if r, _ := trained(t, more...); continuedRecipe(t, r).State != tuned.Digest {
		t.Errorf("it continued from %+v", continuedRecipe(t, r))
	}
}

func TestWeightsBringTheirNetwork(t *testing.T) {
	skip.Long(t)
	amongFiles(t, "job.yaml", "model: {layers: [{type: conv, out: 4, kernel: 3}, {type: flatten}, {type: linear, out: 2}]}")
	for i, name := range strings.Fields("two/b two/c three/a three/b three/c") {
		glowing(t, name+"/1.png", i, 8, 1)
		glowing(t, name+"/2.png", i, 8, 2)
	}
	const train = "train --epochs 1 --threads 1 "
	says(t, 0, train+"--job job.yaml --data two --resize 6 --fit pad --out run")
	const dryRun = "job submit --dry-run "
	for _, from := range []string{"run", "run/" + rundir.Model} {
		says(t, 0, dryRun+"--data three --weights "+from, "input.resize=6, input.fit=pad", "2 of 2 layers")
		says(t, 0, train+"--data three --weights "+from, "2 of 3 classes", "new: a")
	}
	says(t, 0, train+"--data three --weights run --resize 7", "1 of 2 layers")
	says(t, 0, train+"--job job.yaml --data two --weights run", "input.resize=6, input.fit=pad")
	says(t, 0, train+"--model lenet-relu --data two --resize 28 --out default")
	says(t, 0, dryRun+"--data two --weights default", "5 of 5 layers")
}

// notesIn returns the file with all notes of a run.
func notesIn(t *testing.T, run string) string {
	t.Helper()
	notes, err := os.ReadFile(filepath.Join(run, rundir.Notes))
	must(t, err)
	return string(notes)
}
