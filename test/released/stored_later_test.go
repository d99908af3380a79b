//go:build released

package released

import (
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"

	"convoy/internal/test/testenv"
)

// The tests of this file open what is stored since release 2.

const sweepFile = tinyNetwork + `data: digits
batch: 500
micro_batches: 2
epochs: 3
sweep:
  method: halving
  parameters:
    optimizer.lr: [0.001, 0.01, 0.1]
`

// trials returns the results of a sweep's trials from its JSON.
func trials(t *testing.T, text string) []result {
	t.Helper()
	var sweep struct{ Trials []result }
	if err := json.Unmarshal([]byte(text), &sweep); err != nil || len(sweep.Trials) != 3 || sweep.Trials[2].Digest == "" {
		t.Fatalf("want three trials with digests: %v in\n%s", err, text)
	}
	return sweep.Trials
}

// removeReports deletes the reports below dir, and the scores from which they are made. Runs have both since
// release 7. For the 10,000 test images of the digits they are too large to record, so only the tests with
// fewer images keep them.
func removeReports(t *testing.T, dir string) {
	t.Helper()
	must(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && (entry.Name() == "report.html" || entry.Name() == "scores-test.f32") {
			return os.Remove(path)
		}
		return err
	}))
}

// TestStoredSweeps opens a sweep that finished, and continues one that was killed.
func TestStoredSweeps(t *testing.T) { since(t, 2, testStoredSweeps) }

func testStoredSweeps(t *testing.T, old *release) {
	now, dir := testenv.BuildPrograms(t), t.TempDir()
	sweep := []string{"train", "--sweep", "sweep.yaml", "--no-progress", "-o", "json", "--out"}
	want := recall(t, old, dir, func(old *built) []result {
		write(t, dir, "sweep.yaml", sweepFile)
		killed := (&cluster{dir: dir}).process(t, old.programs, "coordinator", append(sweep, "killed")...)
		endAt(t, killed, syscall.SIGKILL, filepath.Join(dir, "killed", "jobs", "*", "*", "*.safetensors"))
		whole := trials(t, succeed(t, old.programs, "coordinator", dir, append(sweep, "whole")...))
		removeReports(t, dir)
		return whole
	})
	commands := [][]string{
		{"train", "--resume", "whole", "--no-progress", "-o", "json"},
		{"train", "--resume", "killed", "--no-progress", "-o", "json"},
	}
	for _, args := range commands {
		if got := trials(t, succeed(t, now, "coordinator", dir, args...)); !reflect.DeepEqual(got, want) {
			t.Errorf("%v gives %+v, the release %+v", args, got, want)
		}
	}
	// A new sweep holds out a validation split, but a trial's record repeats that trial without one.
	if got := parse(t, succeed(t, now, "coordinator", dir, "train", "--job", "whole/job.yaml", "--no-progress", "-o", "json")); !slices.ContainsFunc(want, func(trial result) bool { return trial.Digest == got.Digest }) {
		t.Errorf("the winner's job file gives %+v, the release's trials %+v", got, want)
	}
	succeed(t, now, "coordinator", dir, "job", "compare", "whole")
	succeed(t, now, "coordinator", dir, "model", "eval", "whole/trial-1")
}

// TestBackupAndKeys restores a backup of the release, and runs the new cluster with the release's
// keys. The backup has a finished job and a paused one that started from pretrained weights.
func TestBackupAndKeys(t *testing.T) { since(t, 2, testBackupAndKeys) }

func testBackupAndKeys(t *testing.T, old *release) {
	now, c := testenv.BuildPrograms(t), newCluster(t)
	c.flags, c.workerFlags = []string{"--id", "a", "--tls", "keys/a", "--http", "off"}, []string{"--tls", "keys/w1"}
	command := func(bin string, args ...string) string {
		t.Helper()
		return strings.TrimSpace(succeed(t, bin, "coordinator", c.dir, append(args, "--addr", c.addr, "--tls", "keys/ada")...))
	}
	type jobs struct {
		Finished, Paused string
		Results          []result
	}
	stored := recall(t, old, c.dir, func(old *built) jobs {
		for _, command := range []string{"init keys", "add keys coordinator a", "add keys worker w1", "add keys admin ada"} {
			succeed(t, old.programs, "coordinator", c.dir, append([]string{"keys"}, strings.Fields(command)...)...)
		}
		write(t, c.dir, "job.yaml", tinyJob)
		c.startRelease(t, old)
		finished := command(old.programs, "job", "submit", "job.yaml", "--set", "batch=1000")
		command(old.programs, "job", "watch", finished)
		succeed(t, old.programs, "coordinator", c.dir, "model", "export", finished, "-o", "given.safetensors", "--addr", c.addr, "--tls", "keys/ada")
		write(t, c.dir, "tuned.yaml", strings.Replace(tinyJob, "model:\n", "model:\n  weights: given.safetensors\n", 1))
		must(t, c.worker.Process.Signal(syscall.SIGSTOP)) // so that the job cannot finish before its pause
		paused := command(old.programs, "job", "submit", "tuned.yaml")
		command(old.programs, "job", "pause", paused)
		must(t, c.worker.Process.Signal(syscall.SIGCONT))
		command(old.programs, "cluster", "backup", "backup.tar")
		want := []result{
			parse(t, command(old.programs, "job", "status", finished, "-o", "json")),
			parse(t, succeed(t, old.programs, "coordinator", c.dir, "train", "--job", "tuned.yaml", "--out", "run", "--no-progress", "-o", "json")),
		}
		c.stop(t)
		removeReports(t, c.dir)
		return jobs{finished, paused, want}
	})

	succeed(t, now, "coordinator", c.dir, "cluster", "restore", "backup.tar", "--store", "restored")
	succeed(t, now, "coordinator", c.dir, "keys", "add", "keys", "user", "bob")
	succeed(t, now, "coordinator", c.dir, "job", "verify", "run", "--steps", "0:30")
	c.flags = append(slices.Clone(c.flags), "--store", "restored")
	c.start(t)
	command(now, "job", "resume", stored.Paused)
	for i, job := range []string{stored.Finished, stored.Paused} {
		command(now, "job", "watch", job)
		if got := parse(t, command(now, "job", "status", job, "-o", "json")); got.Digest != stored.Results[i].Digest || got.Digest == "" {
			t.Errorf("job %s has digest %s, in the release %s", job, got.Digest, stored.Results[i].Digest)
		}
	}
	command(now, "job", "verify", stored.Finished, "--steps", "0:30")
	succeed(t, now, "coordinator", c.dir, "job", "list", "--addr", c.addr, "--tls", "keys/bob")
	c.stop(t)
}
