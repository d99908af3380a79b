package commands

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/api"
	"convoy/cmd/internal/cli/commands/jobcmd"
	"convoy/internal/formats/rundir"
	"convoy/internal/runs"
	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/test/clustertest"
)

// A job is held against the workers that are there when it is submitted, or as
// many of them as it takes.
func TestUnsuitedWorkers(t *testing.T) {
	for _, c := range []struct {
		workers, most int
		want          string
	}{
		{0, 0, ""},
		{4, 0, ""},
		{5, 0, "8 micro-batches divide badly among 5 workers: the busiest computes 2, efficiency 0.80; use 4 workers, or another micro_batches, which is part of the recipe"},
		{6, 0, "efficiency 0.67"},
		{16, 0, "`--plan-for 16` chooses one if that pays"},
		{6, 4, ""},
	} {
		f := job.Default()
		f.Workers.Max = c.most
		workers := append(slices.Repeat([]*api.WorkerStatus{{Threads: 1}}, c.workers),
			&api.WorkerStatus{Threads: 1, Drain: &api.Drain{}}, &api.WorkerStatus{Threads: 1, Health: &api.WorkerHealth{State: "backed_off"}}, &api.WorkerStatus{Problem: "lost"})
		got := strings.Join(jobcmd.WorkerWarnings(f, job.Recipe{}, &api.ClusterStatus{Workers: workers}), "; ")
		if (c.want == "") != (got == "") || !strings.Contains(got, c.want) {
			t.Errorf("%d workers, at most %d: %q, want %q", c.workers, c.most, got, c.want)
		}
	}
}

// A suspect job is an error, and its reason says what to do.
func TestSuspectJobsAreErrors(t *testing.T) {
	s := &api.JobStatus{Job: "lenet-k3v9qa", Phase: api.Phase_PHASE_SUSPECT, Reason: "suspect at step 7: test the machines"}
	if err := runs.Ending(s); err == nil || err.Error() != "job lenet-k3v9qa: suspect at step 7: test the machines" {
		t.Errorf("got %v", err)
	}
	if s.Phase.Name() != "suspect" {
		t.Errorf("the phase is called %s", s.Phase.Name())
	}
}

// What a job is trained and tested on stands in everything that a cluster says of it.
func TestSubmitTellsItsData(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1})
	dir := filepath.Join(t.TempDir(), "Post codes")
	if err := writeIDX(dir, 60, 20); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "job.yaml")
	if err := os.WriteFile(file, []byte("model: lenet-relu\ndata: {dir: "+dir+"}\nepochs: 1\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	want := runs.DataJSON{Data: "post-codes", Classes: 10, TrainExamples: 60, TestExamples: 20, TestSource: "the set's own"}
	code, out, errs := ran(t, "job", "submit", file, "--watch", "-o", "json", "--addr", c.Addresses())
	if code != 0 {
		t.Fatalf("submit --watch: exit code %d, %s", code, errs)
	}
	watched := decode[runs.StatusJSON](t, out)
	if watched.DataJSON != want || !strings.Contains(errs, "data "+want.String()) {
		t.Errorf("submit --watch: %+v, %q, want %+v", watched.DataJSON, errs, want)
	}
	want.TestSource = "" // which the cluster does not know
	code, out, _ = ran(t, "job", "status", watched.Job, "-o", "json", "--addr", c.Addresses())
	if status := decode[runs.StatusJSON](t, out); code != 0 || status.DataJSON != want {
		t.Errorf("status: exit code %d, %+v, want %+v", code, status.DataJSON, want)
	}
	code, out, _ = ran(t, "job", "status", watched.Job, "--addr", c.Addresses())
	if code != 0 || !strings.Contains(out, want.String()) {
		t.Errorf("status: exit code %d, %s, want %s", code, out, want)
	}
}

func TestSubmitTakesTheFlagsOfTrain(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	c, dir := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1}), t.TempDir()
	set, model := filepath.Join(dir, "bars"), filepath.Join(dir, "bars.safetensors")
	must(t, writeIDX(set, 60, 20))
	digestOf := func(args ...string) string {
		code, out, errs := ran(t, append(args, "--data", set, "--model", "lenet", "--epochs", "2", "--batch", "16", "--seed", "5", "-o", "json")...)
		var result struct{ Digest string }
		if err := json.Unmarshal([]byte(out), &result); code != 0 || err != nil || result.Digest == "" {
			t.Fatalf("%s: exit code %d, %v\n%s%s", args, code, err, out, errs)
		}
		return result.Digest
	}
	want := digestOf("train", "--out", filepath.Join(dir, "run"))
	if got := digestOf("job", "submit", "--out", model, "--addr", c.Addresses()); got != want {
		t.Errorf("digest %s, want that of train, %s", got, want)
	}
	fetched, err := os.ReadFile(model)
	must(t, err)
	trained, err := os.ReadFile(filepath.Join(dir, "run", rundir.Model))
	must(t, err)
	if !bytes.Equal(fetched, trained) {
		t.Error("the downloaded model differs from that of train")
	}
}

func TestSubmitSavesNoModelOfAFailedJob(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	c, dir := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1}), t.TempDir()
	set, model := filepath.Join(dir, "bars"), filepath.Join(dir, "bars.safetensors")
	must(t, writeIDX(set, 60, 20))
	code, _, errs := ran(t, "job", "submit", "--model", "lenet-relu", "--data", set, "--lr", "1e30", "--out", model, "--addr", c.Addresses())
	if code != 1 || rundir.Exists(model) {
		t.Errorf("exit code %d, want 1 and no file: %s", code, errs)
	}
}
