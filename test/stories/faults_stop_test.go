package stories

import (
	"context"
	"sync/atomic"
	"testing"

	"convoy/internal/system/failpoint"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/test/clustertest"
)

// TestAWorkerStopsWithinAStep: a worker that is told to stop, as by SIGTERM, does not wait
// for the end of its arithmetic, which takes minutes for a large network.
func TestAWorkerStopsWithinAStep(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 1, Workers: 1})
	arithmetic, _ := testenv.PatientContext(t) // lasts until the test ends
	var computing atomic.Bool
	defer failpoint.OnStep("long-step", func(context.Context, int) {
		computing.Store(true)
		<-arithmetic.Done()
	})()
	c.Submit(tiny("long-step", 1), clustertest.Small())
	c.Eventually("the worker computes", func(context.Context) bool { return computing.Load() })
	c.StopWorker("w1")
	if arithmetic.Err() != nil {
		t.Error("the worker stopped only after its arithmetic had ended")
	}
}
