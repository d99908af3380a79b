package commands

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"convoy/cmd/internal/cli"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/platform"
	"convoy/internal/test/skip"
	"convoy/test/clustertest"
)

// broken runs args until a line of stderr contains sign, interrupts it there and
// returns what it ended with. The job of this name must have more than 30 steps left.
func broken(t *testing.T, name, sign string, args ...string) error {
	t.Helper()
	defer clustertest.StallAfter(name, 30)()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	stderr := &stderrFunc{see: func(line string) {
		if strings.Contains(line, sign) {
			cancel()
		}
	}}
	var stdout bytes.Buffer
	err := run(ctx, args, &stdout, stderr)
	if code := cli.Exit("coordinator", stderr, err); code != 130 || stdout.Len() > 0 {
		t.Fatalf("interrupted at %q: exit code %d, stdout %q, %v", sign, code, &stdout, err)
	}
	return err
}

// An interrupted run has a checkpoint of the step that its message names, and ends
// like one that was not interrupted.
func TestInterruptSavesTheStep(t *testing.T) {
	skip.Long(t)
	flags := append(tiny(t), "--epochs", "20")
	whole, _ := trained(t, append(flags, "--out", filepath.Join(t.TempDir(), "whole"))...)

	dir := filepath.Join(t.TempDir(), "it's [1]")
	err := broken(t, "tiny", "  loss", append(flags, "--out", dir)...)
	at := regexp.MustCompile(`interrupted at step (\d+) of 120, which is saved`).FindStringSubmatch(err.Error())
	if at == nil || !strings.Contains(err.Error(), "train --resume "+platform.Quote(dir)) {
		t.Fatal(err)
	}
	jobs, err := os.ReadDir(filepath.Join(dir, "jobs"))
	if err != nil || len(jobs) != 1 {
		t.Fatal(jobs, err)
	}
	name := "step-" + strings.Repeat("0", 9-len(at[1])) + at[1] + ".safetensors"
	if _, err := os.Stat(filepath.Join(dir, "jobs", jobs[0].Name(), "checkpoints", name)); err != nil {
		t.Error(err)
	}
	if _, err := scoring.Open(dir); err != nil {
		t.Error(err)
	}
	for _, sign := range []string{"job ", "  loss"} { // immediately, and a little later
		if err := broken(t, "tiny", sign, "train", "--resume", dir); strings.Contains(err.Error(), "step 0") {
			t.Error(err)
		}
	}

	path := filepath.Join(dir, rundir.JobFile)
	original := contentOf(t, path)
	edited := strings.Replace(string(original), "batch: 16", "batch: 32", 1)
	for text, want := range map[string]string{
		edited:                            "batch is 32, the run has 16;",
		string(original) + "audit: 0.5\n": "audit is 0.5, the run has none;",
		strings.Replace(string(original), "keep: 2", "keep: 3", 1): "checkpoint.keep is 3, the run has 2;",
	} {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		err := run(t.Context(), []string{"train", "--resume", dir}, &bytes.Buffer{}, &bytes.Buffer{})
		if err == nil || !strings.Contains(err.Error(), want) || cli.Exit("", &bytes.Buffer{}, err) != 2 {
			t.Errorf("%v, want %s", err, want)
		}
	}
	if err := os.WriteFile(path, original, 0o644); err != nil {
		t.Fatal(err)
	}
	rest, shown := trained(t, "train", "--resume", dir, "-o", "json")
	if rest.Digest != whole.Digest || rest.DataJSON != whole.DataJSON {
		t.Errorf("digest %s of %+v after interrupts, %s of %+v without\n%s", rest.Digest, rest.DataJSON, whole.Digest, whole.DataJSON, shown)
	}
	if err := os.WriteFile(path, []byte(edited), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := run(t.Context(), []string{"train", "--resume", dir}, &bytes.Buffer{}, &bytes.Buffer{}); err == nil || !strings.Contains(err.Error(), "batch is 32") {
		t.Errorf("a finished run whose job file was edited: %v", err)
	}
}

// What a diverged run advises works when it is typed.
func TestAdviceAfterDivergence(t *testing.T) {
	skip.Long(t)
	flags := small(t)
	t.Chdir(t.TempDir())
	err := run(t.Context(), append(flags, "--lr", "1e30"), &bytes.Buffer{}, &bytes.Buffer{})
	for range 2 { // again when it is resumed
		if err == nil || cli.Exit("", &bytes.Buffer{}, err) != 1 {
			t.Fatal(err)
		}
		advice := regexp.MustCompile("`(?:coordinator|go run ./cmd/coordinator) (train --job [^`]*--set optimizer.lr=[^`]*)`").FindStringSubmatch(err.Error())
		if advice == nil {
			t.Fatal(err)
		}
		if res, _ := trained(t, append(strings.Fields(advice[1]), "-o", "json")...); res.Steps != 10 {
			t.Errorf("%s: %+v", advice[1], res)
		}
		err = run(t.Context(), []string{"train", "--resume", "runs/lenet-relu-1"}, &bytes.Buffer{}, &bytes.Buffer{})
	}
}
