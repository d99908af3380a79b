package stories

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"convoy/checkpoint"
	"convoy/digest"
	"convoy/internal/formats/rundir"
	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/test/clustertest"
)

// TestStatisticsAndFrozenLayers: statistics keep their bits among bfloat16 and frozen layers
// send nothing, whoever adds the sums, and also if only factors are left.
func TestStatisticsAndFrozenLayers(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	const more = "wire: bf16\naverage: {decay: 0.5, every: 2, lookahead: true}\n"
	for name, c := range map[string]struct {
		freeze, sums string
		workers      int
	}{
		"star":         {"1", "leader", 1},
		"exchange":     {"1", "added by 3 workers", 3},
		"only factors": {"1, 2, 3, 7", "", 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := strings.NewReplacer("{type: relu}", "{type: batchnorm}", "lr: 0.01, momentum: 0.5", "type: adamw",
				"model:\n", "model:\n  freeze: ["+c.freeze+"]\n").Replace(clustertest.AllReduceJob(longEpochs)) + more
			cluster := clustertest.Start(t, clustertest.Config{Replicas: 2, Workers: c.workers})
			id := cluster.Submit(clustertest.OnWorkers(c.workers, file), clustertest.Small())
			waitSums(cluster, id, c.sums)
			compareWithOneProcess(cluster, id, file)
		})
	}
}

// TestMuon: with factors, bfloat16, stages and audits, the loss of the leader changes no bit.
func TestMuon(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	file := strings.Replace(clustertest.AllReduceJob(longEpochs), "lr: 0.01, momentum: 0.5", "type: muon, iterations: 2, block_rows: 16", 1) +
		"wire: bf16\naudit: 0.2\nstages: [{epochs: 0.5, freeze: [backbone]}, {lr_factor: 0.5}]\n"
	cluster := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 3})
	id := cluster.Submit(clustertest.OnWorkers(3, file), clustertest.Small())
	cluster.WaitStep(id, 20)
	cluster.Kill(cluster.Leader())
	cluster.WaitMore(id)
	compareWithOneProcess(cluster, id, file)
}

// TestEarlyStopAndBest: a job ends at the same step and keeps the same best checkpoint after
// the loss of the leader, a pause, and the loss of all replicas. A late replica gets the file.
func TestEarlyStopAndBest(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	// Simulated steps last long enough on any machine. The decay changes the state.
	file := strings.Replace(clustertest.Job(longEpochs, 3), "momentum", "weight_decay", 1) +
		"simulate_compute_ms: 10\nearly_stop: {patience: 20}\ncheckpoint: {every: 30, keep: 1}\n"
	file = strings.Replace(file, "data: {", "data: {validation: 0.25, ", 1)
	small, err := clustertest.Small().WithValidation(t.Context(), job.ValidationUnit/4, nil)
	if err != nil {
		t.Fatal(err)
	}
	alone := clustertest.Start(t, clustertest.Config{Workers: 1})
	want := alone.WaitDone(alone.Submit(file, small))
	if !want.StoppedEarly || want.Epoch != want.Best.GetEpoch()+20 {
		t.Fatalf("the job ends after epoch %d, its best is %v", want.Epoch, want.Best)
	}

	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 2})
	id := c.Submit(file, small)
	c.WaitStep(id, int(want.Best.Step))
	first := c.Leader()
	c.Kill(first)
	c.Pause(id)
	c.WaitPaused(id)
	c.Resume(id)
	c.WaitMore(id)
	for _, m := range c.Members {
		if m.ID != first {
			c.Kill(m.ID)
		}
	}
	for _, m := range c.Members {
		c.Restart(m.ID)
	}
	got := c.WaitDone(id)
	if got.Step != want.Step || got.Digest != want.Digest || got.BestSha256 != want.BestSha256 {
		t.Fatalf("step %d, digest %s, best %v; want %d, %s, %v", got.Step, got.Digest, got.Best, want.Step, want.Digest, want.Best)
	}
	clustertest.CheckLedger(t, c.Rows(id), got)
	sum, err := digest.Parse(want.BestSha256)
	c.Must(err, "read the SHA-256")
	path := filepath.Join(t.TempDir(), rundir.Best)
	_, err = c.Client.BestModel(t.Context(), id, path)
	c.Must(err, "download the best checkpoint")
	c.Must(checkpoint.Verify(path, sum), "verify it")
	path = rundir.CheckpointAt(rundir.Job(filepath.Join(c.Dir, c.AddReplica()), id), int(want.Best.Step))
	c.Eventually("the late replica has the best checkpoint", func(context.Context) bool { return checkpoint.Verify(path, sum) == nil })
}
