package commands

import (
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/cmd/internal/cli/commands/jobcmd"
	"convoy/digest"
	"convoy/internal/formats/rundir"
	"convoy/internal/runs"
	"convoy/internal/test/skip"
	"convoy/job"
)

// contents are the digests of a folder's files.
func contents(t *testing.T, dir string) string {
	t.Helper()
	var all strings.Builder
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		all.WriteString(path + " " + digest.Of(b).String() + "\n")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all.String()
}

// continuedRecipe is what a result's recipe says of the state that the run began with.
func continuedRecipe(t *testing.T, r runs.Result) job.Start {
	t.Helper()
	var recipe job.Recipe
	if err := json.Unmarshal(r.Recipe, &recipe); err != nil {
		t.Fatal(err)
	}
	return recipe.Schedule.Start
}

// TestContinue trains 2 epochs, goes on up to 4 from the run and up to 5 from that
// run's checkpoint, and gets the state of 5 epochs in one run. What a run needs is in its
// own folder.
func TestContinue(t *testing.T) {
	t.Parallel()
	flags := append(tiny(t), "--momentum", "0.5", "--lr", "0.05", "--set", "augment.shift=1")
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	whole, _ := trained(t, append(flags, "--epochs", "5", "--out", at("whole"))...)
	two, _ := trained(t, append(flags, "--out", at("two"))...)
	before := contents(t, at("two"))

	four, shown := trained(t, "train", "--resume", at("two"), "--epochs", "4", "--out", at("four"), "--threads", "1", "-o", "json")
	if start := continuedRecipe(t, four); start.Epochs != 2 || start.State != two.Digest || !strings.Contains(shown, "continues from epoch 2 of "+at("two")) {
		t.Errorf("it began with %+v, want state %s\n%s", start, two.Digest, shown)
	}
	if four.History[0].Epoch != 3 || len(four.History) != 2 || four.Epochs != 4 || *four.History[1].TestLoss != *whole.History[3].TestLoss {
		t.Errorf("epochs %+v, want the last two of %+v", four.History, whole.History[:4])
	}
	if contents(t, at("two")) != before {
		t.Error("the run that was continued has changed")
	}
	if err := os.RemoveAll(at("two")); err != nil {
		t.Fatal(err)
	}
	five, _ := trained(t, "train", "--resume", filepath.Join(at("four"), rundir.Model), "--data-dir", flags[4], "--epochs", "5", "--out", at("five"), "-o", "json")
	if five.Digest != whole.Digest {
		t.Errorf("2, 2 and 1 epochs give %s, 5 epochs %s", five.Digest, whole.Digest)
	}
	again, _ := trained(t, "train", "--job", filepath.Join(at("four"), rundir.JobFile), "--workers", "2", "--out", at("again"), "-o", "json")
	if again.Digest != four.Digest {
		t.Errorf("the job file gives %s, the run gave %s", again.Digest, four.Digest)
	}
	code, stdout, stderr := ran(t, "job", "verify", at("four"), "-o", "json")
	if v := decode[jobcmd.VerdictJSON](t, stdout); code != 0 || !v.Verified || v.VerifiedSteps != 12 {
		t.Errorf("verify: exit code %d, %+v, %s", code, v, stderr)
	}
}

// TestContinueInterrupted interrupts a run that continues another one, resumes it, and
// gets the state of a run that nothing happened to.
func TestContinueInterrupted(t *testing.T) {
	skip.Long(t)
	flags, dir := tiny(t), t.TempDir()
	first, rest := filepath.Join(dir, "first"), filepath.Join(dir, "rest")
	trained(t, append(flags, "--out", first)...)
	whole, _ := trained(t, "train", "--resume", first, "--epochs", "10", "--out", filepath.Join(dir, "whole"), "-o", "json")
	err := broken(t, "tiny", "loss", "train", "--resume", first, "--epochs", "10", "--out", rest)
	if err == nil || !strings.Contains(err.Error(), "--resume "+rest) {
		t.Fatalf("an interrupt ends with %v, want how to go on", err)
	}
	if got, _ := trained(t, "train", "--resume", rest, "-o", "json"); got.Digest != whole.Digest || got.History[0].Epoch != 3 {
		t.Errorf("digest %s, want %s; epochs %+v", got.Digest, whole.Digest, got.History)
	}
	code, stdout, stderr := ran(t, "job", "diff", rest, filepath.Join(dir, "whole"), "-o", "json")
	if p := decode[jobcmd.DiffJSON](t, stdout); code != 0 || !p.Equal || p.Common != 8*6 {
		t.Errorf("diff: exit code %d, %+v, %s", code, p, stderr)
	}
}

// TestContinueRefuses names what cannot be gone on from, and writes nothing.
func TestContinueRefuses(t *testing.T) {
	flags, dir := small(t), t.TempDir()
	t.Chdir(dir)
	trained(t, append(flags, "--out", "run", "--set", "checkpoint={every: 3, keep: 9}")...)
	middle, err := filepath.Glob("run/jobs/*/checkpoints/*3.safetensors")
	if err != nil || len(middle) != 1 {
		t.Fatal(middle, err)
	}
	damaged, err := os.ReadFile("run/model.safetensors")
	if err != nil {
		t.Fatal(err)
	}
	damaged[len(damaged)-5] ^= 1
	if err := os.WriteFile("damaged.safetensors", damaged, 0o600); err != nil {
		t.Fatal(err)
	}
	data := "--data-dir=" + flags[4]
	for _, c := range []struct{ args, want string }{
		{"run --epochs 2", "run has already trained 2 epochs"},
		{"run --epochs 1", "run has already trained 2 epochs"},
		{"run --epochs 4 --max-steps 2", "--max-steps shortens a new job"},
		{"run --lr 0.1", "give the total of the new job with --epochs"},
		{"run/model.safetensors " + data, "give the total of the new job with --epochs"},
		{"run --epochs 4 --set model={layers:[{type:flatten},{type:linear,out:10}]}", "does not fit"},
		{"run --epochs 4 --resize 64", "does not fit"},
		{middle[0] + " --epochs 4 " + data, "from the middle of an epoch"},
		{"damaged.safetensors --epochs 4 " + data, "the file is damaged"},
		{"run --epochs 4 --out run", "already has a run"},
		{"run/data.json --epochs 4", "run/data.json is neither the folder of a run nor a checkpoint"},
	} {
		code, _, stderr := ran(t, append([]string{"train", "--resume"}, strings.Fields(c.args)...)...)
		if code != 2 || !strings.Contains(stderr, c.want) || strings.Count(stderr, "\n") != 1 {
			t.Errorf("%s: exit code %d, %q, want one line about %q", c.args, code, stderr, c.want)
		}
	}
	if err := writeIDX(flags[4], 71, 30); err != nil {
		t.Fatal(err)
	}
	if code, _, stderr := ran(t, "train", "--resume", "run", "--epochs", "4"); code != 2 || !strings.Contains(stderr, "is not the one that run was trained on") {
		t.Errorf("other data: exit code %d, %s", code, stderr)
	}
	path := filepath.Join("run", rundir.JobFile)
	b, err := os.ReadFile(path)
	if err == nil {
		err = os.WriteFile(path, []byte(strings.Replace(string(b), "batch: 16", "batch: 8", 1)), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	if code, _, stderr := ran(t, "train", "--resume", "run", "--epochs", "4"); code != 2 || !strings.Contains(stderr, "batch is 8, and the run had 16") {
		t.Errorf("an edited job file: exit code %d, %s", code, stderr)
	}
	if _, err := os.Stat("runs"); err == nil {
		t.Error("a folder was made")
	}
}
