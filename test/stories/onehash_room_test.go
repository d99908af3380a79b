package stories

import (
	"context"
	"strings"
	"testing"

	jobs "convoy/job"
	"convoy/models"
	"convoy/test/clustertest"
	"convoy/worker"
)

// wideJob has large activations and few parameters, so single micro-batches need least.
const wideJob = `data: {name: small, dir: .}
model: {layers: [{type: conv, out: 16, kernel: 3}, {type: relu}, {type: gap}, {type: linear, out: 10}]}
epochs: 2
batch: 8
micro_batches: 8
`

// TestLittleMemory: a worker with memory for a single micro-batch computes its share and
// evaluates one by one, and one with less says what it lacks. The model is the same.
func TestLittleMemory(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{})
	id := c.Submit(wideJob, clustertest.Small())
	recipe, err := jobs.ParseRecipe([]byte(c.Status(id).Recipe))
	c.Must(err, "read the recipe")
	need, err := models.NeedOf(recipe)
	c.Must(err, "reckon with memory")
	short := c.AddWorkerWith(func(cfg *worker.Config) { cfg.MemoryBytes = need.Worker - 1 })
	c.Eventually("a reason why "+short+" takes no part", func(ctx context.Context) bool {
		s, err := c.Client.Cluster(ctx)
		return err == nil && len(s.Workers) == 1 && strings.Contains(s.Workers[0].Problem, "of memory on worker "+short)
	})
	c.AddWorkerWith(func(cfg *worker.Config) { cfg.MemoryBytes, cfg.Threads = need.Worker, 2 })
	done := c.WaitDone(id)
	if want := clustertest.Alone(t, wideJob); done.Digest != want {
		t.Errorf("digest %s, want %s", done.Digest, want)
	}
	if first := c.Rows(id)[0]; len(first.Shares) != recipe.MicroBatches {
		t.Errorf("a step was computed in %d parts, want %d", len(first.Shares), recipe.MicroBatches)
	}
}
