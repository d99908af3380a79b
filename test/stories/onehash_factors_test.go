package stories

import (
	"bytes"
	"strings"
	"testing"

	"convoy/internal/test/skip"
	"convoy/test/clustertest"
)

// TestFactorsHaveOneHash: a network whose large fully connected layers travel as
// their factors ends in the same bits whoever computes it, through the loss of the
// leader and of a worker, with dropout and a last batch that is smaller; and so
// do the ledgers' chains.
func TestFactorsHaveOneHash(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	const file = "name: wide\nmodel: {layers: [{type: conv, out: 2, kernel: 3}, {type: relu}, {type: flatten}, {type: linear, out: 120}, {type: relu}, " +
		"{type: dropout, rate: 0.5}, {type: linear, out: 600}, {type: tanh}, {type: linear, out: 10}]}\n" +
		"data: {name: small, dir: .}\nepochs: 3\nbatch: 8\noptimizer: {lr: 0.05, momentum: 0.5, clip_norm: 1}\nwire: "
	for _, wire := range []string{"fp32", "bf16"} {
		alone := clustertest.Start(t, clustertest.Config{Workers: 1})
		want := alone.WaitDone(alone.Submit(file+wire+"\n", clustertest.Small()))
		rows := alone.Rows(want.Job)
		chain := rows[len(rows)-1].Chain
		for _, s := range []struct {
			name    string
			workers int
			fault   func(c *clustertest.Cluster)
		}{
			{"1 worker", 1, nil},
			{"3 workers", 3, nil},
			{"the leader is killed", 3, func(c *clustertest.Cluster) { c.Kill(c.Leader()) }},
			{"a worker is killed", 3, func(c *clustertest.Cluster) { c.KillWorker("w2") }},
		} {
			t.Run(wire+", "+s.name, func(t *testing.T) {
				t.Parallel()
				c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: s.workers, ChunkFloats: 4096})
				job := c.Submit(file+wire+"\n", clustertest.Small())
				if s.fault != nil {
					c.WaitStep(job, 5)
					s.fault(c)
				}
				done, rows := c.WaitDone(job), c.Rows(job)
				clustertest.CheckLedger(t, rows, done)
				if last := rows[len(rows)-1].Chain; done.Digest != want.Digest || !bytes.Equal(last, chain) {
					t.Errorf("digest %s and chain %x, want %s and %x", done.Digest, last, want.Digest, chain)
				}
			})
		}
	}
}

// TestKeptProductsHaveOneHash: in a large batch that is clipped, coordinators multiply the factors
// while the sums arrive. The bits are those of a job without all-reduce.
func TestKeptProductsHaveOneHash(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	const file = "model: {layers: [{type: flatten}, {type: linear, out: 1200}, {type: relu}, {type: linear, out: 10}]}\n" +
		"data: {name: small, dir: .}\nepochs: 4\nbatch: 300\noptimizer: {lr: 0.05, momentum: 0.5, clip_norm: 0.1}\n"
	set := clustertest.Digits(870, 16, 1<<20)
	alone := clustertest.Start(t, clustertest.Config{Workers: 1})
	want := alone.WaitDone(alone.Submit(file, set))
	if !strings.Contains(want.Recipe, `"factors"`) {
		t.Fatalf("the job has no factors: %s", want.Recipe)
	}
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 2})
	job := c.Submit(file+"workers: {min: 2}\n", set)
	c.WaitStep(job, 5)
	c.Kill(c.Leader())
	if done := c.WaitDone(job); done.Digest != want.Digest {
		t.Errorf("digest %s, want %s", done.Digest, want.Digest)
	}
}
