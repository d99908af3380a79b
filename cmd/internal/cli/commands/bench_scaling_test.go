package commands

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/api"
	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/internal/lab"
	"convoy/internal/test/skip"
	"convoy/test/clustertest"
)

// scalingOn returns the arguments that measure a small job on a cluster.
func scalingOn(t *testing.T, c *clustertest.Cluster, more ...string) []string {
	t.Helper()
	set := filepath.Join(t.TempDir(), "bars")
	must(t, writeIDX(set, 200, 20))
	return append([]string{"bench", "scaling", "--addr", c.Addresses(), "--model", "lenet-relu", "--data", set, "--batch", "16", "--lr", "0.001", "--seconds", "1", "-o", "json"}, more...)
}

func wantJobs(t *testing.T, c *clustertest.Cluster, n int) {
	t.Helper()
	jobs, err := c.Client.List(t.Context())
	if must(t, err); len(jobs) != n {
		t.Errorf("the cluster has %d jobs, want %d: %v", len(jobs), n, jobs)
	}
}

func awaitWorkers(c *clustertest.Cluster, n int) {
	c.Eventually("the leader hears all workers", func(ctx context.Context) bool {
		s, err := c.Client.Cluster(ctx)
		return err == nil && len(s.GetWorkers()) == n
	})
}

// awaitScalingJob waits until the only job runs, and its job file has the given size.
func awaitScalingJob(c *clustertest.Cluster, size string) {
	c.Eventually("the job with "+size+" runs", func(ctx context.Context) bool {
		jobs, err := c.Client.List(ctx)
		if err != nil || len(jobs) != 1 {
			return false
		}
		s, err := c.Client.Status(ctx, jobs[0].Job)
		return err == nil && s.Phase == api.Phase_PHASE_RUNNING && strings.Contains(s.JobFile, size)
	})
}

func TestScalingMeasuresACluster(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 2})
	awaitWorkers(c, 2)
	waiting := c.Submit(clustertest.OnWorkers(9, clustertest.Job(1, 1)), clustertest.Small())
	code, out, errs := ran(t, scalingOn(t, c)...)
	if code != 0 || !strings.Contains(errs, "measuring cluster test (3 coordinators, 2 workers)") || !strings.Contains(errs, waiting) {
		t.Fatalf("exit code %d, want 0, the cluster and the other job:\n%s", code, errs)
	}
	r := decode[lab.ScalingResult](t, out)
	if len(r.Points) != 2 || !r.OneHash || r.Data != "bars" || r.Verdict == "" || r.Points[1].Workers != 2 || len(r.Points[0].ComputedBy) == 0 {
		t.Errorf("want 1 and 2 workers with one digest: %s", out)
	}
	if len(r.Baselines) != 1 || strings.Contains(errs, "could not be compared") {
		t.Errorf("want a survey and a baseline: %s%s", errs, out)
	}
	if r.Train.Basis != lab.Estimated || r.Train.ImagesPerSec < r.Baselines[0].ImagesPerSec {
		t.Errorf("want an estimate of `train` that is at least as fast as one worker: %s", out)
	}
	wantJobs(t, c, 1)
	if code, _, errs := ran(t, scalingOn(t, c, "--workers", "3")...); code != 2 || !strings.Contains(errs, "the cluster's 2") {
		t.Errorf("3 of 2 workers: exit code %d, %s", code, errs)
	}
}

// An impossible batch ends the command once it has chosen its cluster.
func TestScalingTakesItsClusterFromTheVariable(t *testing.T) {
	skip.Long(t)
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1})
	awaitWorkers(c, 1)
	t.Setenv(client.AddressVariable, c.Addresses())
	const own = "measuring clusters of processes on this machine"
	for flags, want := range map[string]string{
		"": "measuring cluster test", "--local": own, "--replicas 1": own, "--simulate-compute 5ms": own,
	} {
		if _, _, errs := ran(t, strings.Fields("bench scaling --batch 0 "+flags)...); !strings.Contains(errs, want) {
			t.Errorf("%q: want %q:\n%s", flags, want, errs)
		}
	}
}

func TestInterruptedScalingKeepsItsResultsAndRemovesItsJob(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 2})
	awaitWorkers(c, 2)
	plot := filepath.Join(t.TempDir(), "scaling.svg")
	args := scalingOn(t, c, "--plot", plot)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var out, errs bytes.Buffer
	ended := make(chan error, 1)
	go func() { ended <- run(ctx, args, &out, &errs) }()
	for _, size := range []string{"max: 1", "max: 2"} { // the survey before them has two workers too
		awaitScalingJob(c, size)
	}
	interrupt()
	err := <-ended
	if code := cli.Exit("coordinator", &errs, err); code != 130 {
		t.Errorf("exit code %d, want that of an interrupt: %s", code, &errs)
	}
	if r := decode[lab.ScalingResult](t, out.String()); len(r.Points) != 1 || r.Problem == "" {
		t.Errorf("want the first point and the problem: %s", &out)
	}
	if svg, err := os.ReadFile(plot); err != nil || !bytes.Contains(svg, []byte("lenet-relu on bars")) {
		t.Errorf("the plot does not name the job: %v", err)
	}
	wantJobs(t, c, 0)
}

func TestScalingKeepsTheSmallerSizesIfAWorkerLeaves(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1})
	leaving := c.AddWorker()
	awaitWorkers(c, 2)
	args := scalingOn(t, c)
	var out, errs bytes.Buffer
	ended := make(chan error, 1)
	go func() { ended <- run(t.Context(), args, &out, &errs) }()
	awaitScalingJob(c, "max: 1")
	c.StopWorker(leaving)
	err := <-ended
	if code := cli.Exit("coordinator", &errs, err); code != 1 {
		t.Errorf("exit code %d, want 1: %s", code, &errs)
	}
	if r := decode[lab.ScalingResult](t, out.String()); len(r.Points) != 1 || !strings.Contains(r.Problem, "did not have 2 workers") || !strings.Contains(r.Problem, leaving) {
		t.Errorf("want the first point, and a problem that names %s: %s", leaving, &out)
	}
	wantJobs(t, c, 0)
}
