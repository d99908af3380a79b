package formats_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/formats/rundir"
)

func writeRunFile(t *testing.T, path string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, nil, 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestListCheckpoints(t *testing.T) {
	job := rundir.Job(t.TempDir(), "lenet-k3v9qa")
	if list := rundir.ListCheckpoints(job); list != nil {
		t.Errorf("no folder has %v", list)
	}
	want := []rundir.Checkpoint{{Path: rundir.CheckpointAt(job, 20), Step: 20}, {Path: rundir.CheckpointAt(job, 1_000_000_000), Step: 1_000_000_000}}
	for _, c := range want {
		writeRunFile(t, c.Path)
	}
	for _, other := range []string{"step-20.safetensors", "step-000000030.safetensors.tmp", "step-x.safetensors"} {
		writeRunFile(t, filepath.Join(rundir.Checkpoints(job), other))
	}
	if list := rundir.ListCheckpoints(job); !slices.Equal(list, want) {
		t.Errorf("found %v, want %v", list, want)
	}
}

func TestOnlyJob(t *testing.T) {
	run := t.TempDir()
	if _, err := rundir.OnlyJob(run); err == nil || !strings.Contains(err.Error(), "holds no run") {
		t.Errorf("an empty folder: %v", err)
	}
	a := rundir.Job(run, "a")
	writeRunFile(t, rundir.Ledger(a))
	for _, name := range []string{run, a} {
		if got, err := rundir.OnlyJob(name); got != a || err != nil {
			t.Errorf("%s: %s, %v", name, got, err)
		}
	}
	writeRunFile(t, rundir.Ledger(rundir.Job(run, "b")))
	if _, err := rundir.OnlyJob(run); err == nil || !strings.Contains(err.Error(), "holds 2 jobs") {
		t.Errorf("two jobs: %v", err)
	}
}
