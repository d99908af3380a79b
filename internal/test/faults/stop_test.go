package faults

import (
	"context"
	"runtime/pprof"
	"slices"
	"strings"
	"testing"

	"convoy/internal/test/clustertest"
	"convoy/internal/test/skip"
)

// TestAWorkerStopsWithinAStep: a worker that is told to stop, as by SIGTERM, does not wait
// for the end of its arithmetic, which takes minutes for a large network.
func TestAWorkerStopsWithinAStep(t *testing.T) {
	skip.LongStory(t)
	t.Parallel()
	var c *clustertest.Cluster
	pprof.Do(t.Context(), pprof.Labels("test", t.Name()), func(context.Context) { // other tests simulate too
		c = clustertest.Start(t, clustertest.Config{Replicas: 1, Workers: 1})
	})
	computing := func(context.Context) bool {
		var stacks strings.Builder
		c.Must(pprof.Lookup("goroutine").WriteTo(&stacks, 1), "list the goroutines")
		return slices.ContainsFunc(strings.Split(stacks.String(), "\n\n"), func(stack string) bool {
			return strings.Contains(stack, `"test":"`+t.Name()) && strings.Contains(stack, "(*Computer).simulated")
		})
	}
	c.Submit("model: lenet-relu\ndata: digits\nbatch: 8\nmicro_batches: 1\nsimulate_compute_ms: 5000\n", nil)
	c.Eventually("the worker computes", computing)
	c.StopWorker("w1")
	if !computing(t.Context()) {
		t.Error("the worker stopped only after its arithmetic had ended")
	}
	c.Eventually("the arithmetic ends", func(ctx context.Context) bool { return !computing(ctx) })
}
