package stories

import (
	"fmt"
	"strings"
	"testing"

	"convoy/internal/test/skip"
	"convoy/test/clustertest"
)

// lowRankJob has two stages of 26 steps. The first freezes a sketched layer, and the second trains it.
// Checkpoints fall inside both stages, so they hold the bases.
const lowRankJob = `model:
  layers:
    - {type: maxpool, kernel: 4}
    - {type: conv, out: 32, kernel: 3}
    - {type: relu}
    - {type: conv, out: 24, kernel: 3, padding: 1, bias: false}
    - {type: batchnorm}
    - {type: relu}
    - {type: flatten}
    - {type: linear, out: 32}
    - {type: tanh}
    - {type: linear, out: 10}
data: {name: small, dir: .}
epochs: 2
batch: 16
micro_batches: 8
low_rank: 4
optimizer: {type: adamw, lr: 0.001, clip_norm: 1}
average: {decay: 0.5}
checkpoint: {every: 10}
audit: 0.2
wire: bf16
stages:
  - {epochs: 1, freeze: [3]}
  - {statistics: given, backbone_lr_factor: [0.1, 0.5], warmup: 0.3}
`

// lowRankDigest is pinned, so it is the same for all instruction sets.
const lowRankDigest = "d9fc6d93de4d1406ca1529100af858aa767b487d593e8a414a169fc70d0c8d82"

// TestLowRankGradientsHaveOneHash: the digest is the same for 1, 3 and 8 workers, although the leader and
// a worker are killed in each stage.
func TestLowRankGradientsHaveOneHash(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	for _, workers := range []int{1, 3, 8} {
		t.Run(fmt.Sprint(workers, " workers"), func(t *testing.T) {
			t.Parallel()
			c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: workers})
			id := c.Submit(clustertest.OnWorkers(workers, lowRankJob), clustertest.Digits(400, 31, 4<<20))
			for stage := range 2 {
				c.WaitStep(id, 26*stage+12)
				leader := c.Leader()
				c.KillWorker(fmt.Sprint("w", stage+1))
				c.Kill(leader)
				c.Restart(leader)
				c.AddWorker()
			}
			done := c.WaitDone(id)
			clustertest.CheckLedger(t, c.Rows(id), done)
			if done.Digest != lowRankDigest {
				t.Errorf("digest %s, want %s", done.Digest, lowRankDigest)
			}
		})
	}
}

// TestWorkersAddSketchesWithOneHash: an all-reduce of sketches reaches the states of one process, also
// after the loss of the leader.
func TestWorkersAddSketchesWithOneHash(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	file := strings.Replace(clustertest.AllReduceJob(longEpochs), "optimizer: {", "low_rank: 64\noptimizer: {type: muon, ", 1)
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 4})
	id := c.Submit(clustertest.OnWorkers(4, file), clustertest.Small())
	waitSums(c, id, "added by 4 workers")
	c.Kill(c.Leader())
	waitSums(c, id, "added by 4 workers")
	compareWithOneProcess(c, id, file)
}
