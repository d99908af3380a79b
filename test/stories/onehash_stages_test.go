package stories

import (
	"testing"

	"convoy/internal/test/skip"
	"convoy/test/clustertest"
)

// stagedJob has three stages of 42 steps. The leader adds the first; workers add the others, which
// have factors. Only the second has statistics in its gradient, which bfloat16 does not round.
const stagedJob = `model:
  layers:
    - {type: maxpool, kernel: 4}
    - {type: conv, out: 32, kernel: 3}
    - {type: batchnorm}
    - {type: relu}
    - {type: conv, out: 272, kernel: 5}
    - {type: flatten}
    - {type: linear, out: 256}
    - {type: tanh}
    - {type: linear, out: 10}
data: {name: small, dir: .}
epochs: 9
batch: 8
micro_batches: 4
augment: {shift: 1}
optimizer: {type: adamw, lr: 0.001}
average: {decay: 0.5}
wire: bf16
stages:
  - {epochs: 3, freeze: backbone, augment: false}
  - {epochs: 2.9, freeze: [1]}
  - {statistics: given, lr_factor: 0.5, backbone_lr_factor: [0.1, 0.5], warmup: 0.3}
`

const stagedDigest = "4914092c0dd23c1c3cc91904768b784f04191172b94bdfb04f07d77d28ff3946"

// TestStagesHaveOneHash kills the leader and a worker in each stage.
func TestStagesHaveOneHash(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 3})
	id := c.Submit(clustertest.OnWorkers(3, stagedJob), clustertest.Digits(99, 31, 4<<20))
	for i, worker := range []string{"w1", "w2", "w3"} {
		c.WaitStep(id, 42*i+6)
		leader := c.Leader()
		c.KillWorker(worker)
		c.Kill(leader)
		c.Restart(leader)
		c.AddWorker()
	}
	done := c.WaitDone(id)
	clustertest.CheckLedger(t, c.Rows(id), done)
	alone := clustertest.Start(t, clustertest.Config{Workers: 1})
	want := alone.WaitDone(alone.Submit(stagedJob, clustertest.Digits(99, 31, 4<<20)))
	if done.Digest != want.Digest || done.Digest != stagedDigest {
		t.Errorf("digest %s with faults, %s in one process, want %s", done.Digest, want.Digest, stagedDigest)
	}
}
