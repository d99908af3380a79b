package stories

import (
	"fmt"
	"testing"

	"convoy/api"
	"convoy/internal/cluster/ledger"
	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/test/clustertest"
)

// plateauJob has 14 steps in an epoch. Its metric needs the answers for all examples, and its
// checkpoints fall inside the epochs. As a record without data.rules, it may follow the test split.
const plateauJob = `record: true
model:
  layers:
    - {type: maxpool, kernel: 2}
    - {type: flatten}
    - {type: linear, out: 10}
data: {name: small, dir: .}
epochs: 10
batch: 32
optimizer: {lr: 0.5, momentum: 0.9}
schedule: {type: plateau, metric: balanced_accuracy, factor: 0.5, patience: 1, cooldown: 1, threshold: 0.05}
checkpoint: {every: 10}
`

// plateauDigest is pinned, so it is the same for all instruction sets.
const plateauDigest = "61e94f50796d26867313bf72d460fe02ae7ee8b457eb2903e6f20d85fe74981b"

// TestPlateauHasOneHash: the digest is the same for 1 and 3 workers, although the leader and a worker are
// killed just before an evaluation, and again after the rate has fallen.
func TestPlateauHasOneHash(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	for _, workers := range []int{1, 3} {
		t.Run(fmt.Sprint(workers, " workers"), func(t *testing.T) {
			t.Parallel()
			c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: workers})
			id := c.Submit(clustertest.OnWorkers(workers, plateauJob), clustertest.Digits(400, 31, 4<<20))
			for i, step := range []int{3*14 - 1, 7*14 + 3} {
				c.WaitStep(id, step)
				leader := c.Leader()
				c.KillWorker(fmt.Sprint("w", i+1))
				c.Kill(leader)
				c.Restart(leader)
				c.AddWorker()
			}
			done := c.WaitDone(id)
			rows := c.Rows(id)
			clustertest.CheckLedger(t, rows, done)
			if done.Digest != plateauDigest {
				t.Errorf("digest %s, want %s", done.Digest, plateauDigest)
			}
			if rate := rateAfter(t, done, rows[:7*14+1]); rate >= 0.5 {
				t.Errorf("the rate was still %v at the second fault", rate)
			}
		})
	}
}

// rateAfter returns the learning rate of the last of a job's first rows.
func rateAfter(t *testing.T, status *api.JobStatus, rows []*api.LedgerRow) float32 {
	recipe, err := job.ParseRecipe([]byte(status.Recipe))
	if err != nil {
		t.Fatal(err)
	}
	var rates ledger.RateTracker
	for _, row := range rows {
		rates.AddRow(&recipe, row)
	}
	return rates.Rate(&recipe)
}
