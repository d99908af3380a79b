package faults

import (
	"context"
	"runtime/pprof"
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
	c := clustertest.Start(t, clustertest.Config{Replicas: 1, Workers: 1})
	computing := func(context.Context) bool { // no other test of this package simulates
		var stacks strings.Builder
		c.Must(pprof.Lookup("goroutine").WriteTo(&stacks, 1), "list the goroutines")
		return strings.Contains(stacks.String(), "(*Computer).simulated")
	}
	c.Submit("model: lenet-relu\ndata: digits\nbatch: 8\nmicro_batches: 1\nsimulate_compute_ms: 5000\n", nil)
	c.Eventually("the worker computes", computing)
	c.StopWorker("w1")
	if !computing(t.Context()) {
		t.Error("the worker stopped only after its arithmetic had ended")
	}
	c.Eventually("the arithmetic ends", func(ctx context.Context) bool { return !computing(ctx) })
}
