package commands

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/runs"
	"convoy/internal/runs/rundir"
)

// TestTrainFromWeights: the values decide, not their path, and the run's folder has all that
// is needed to verify, repeat and continue it.
func TestTrainFromWeights(t *testing.T) {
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
	if !strings.Contains(shown, "5 of 5 layers") || *tuned.History[0].TestLoss >= *first.History[0].TestLoss {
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
