package stories

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/test/clustertest"
)

const regressionJob = `model:
  layers: [{type: maxpool, kernel: 2}, {type: flatten}, {type: linear, out: 2}]
data: {name: small, dir: .}
epochs: 6
batch: 8
micro_batches: 4
optimizer: {lr: 0.01}
wire: bf16
audit: 0.5
`

// TestRegressionHasOneHash kills the leader and a worker of a job whose targets have very different units.
func TestRegressionHasOneHash(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	digits := clustertest.Digits(240, 61, 4<<20)
	about := digits.Manifest
	about.Target, about.Classes, about.ClassNames = job.TargetNumbers, 2, []string{"metres", "year"}
	for digit := range 10 {
		about.Numbers = append(about.Numbers, float64(digit)/1e6, float64(1995+digit))
	}
	set, err := core.Import(about, digits.Train, digits.Test)
	if err != nil {
		t.Fatal(err)
	}
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1, ChunkFloats: 64})
	victim := c.AddWorker()
	id := c.Submit(clustertest.OnWorkers(2, regressionJob), set)
	c.WaitStep(id, 32) // the first evaluation is done
	c.Kill(c.Leader())
	c.WaitStep(id, 90)
	c.KillWorker(victim)
	done := c.WaitDone(id)

	alone := clustertest.Start(t, clustertest.Config{Workers: 1})
	want := alone.WaitDone(alone.Submit(regressionJob, set))
	if done.Digest != want.Digest || done.CheckpointSha256 != want.CheckpointSha256 || !proto.Equal(done.Best, want.Best) {
		t.Errorf("with faults:\n%v\nin one process:\n%v", done, want)
	}
	if !slices.EqualFunc(c.Rows(id), alone.Rows(want.Job), func(a, b *api.LedgerRow) bool { return proto.Equal(a.Measured, b.Measured) }) {
		t.Error("the ledgers have other metrics")
	}
	targets := done.TestMeasured.GetTargets()
	unlearned := func(e *api.TargetErrors) bool { return e.Mae >= e.ConstantMae }
	if len(targets) != 2 || slices.ContainsFunc(targets, unlearned) {
		t.Errorf("the test has the targets %v, want two that beat the constant guess", targets)
	}
}
