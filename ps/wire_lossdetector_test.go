package ps_test

import (
	"strings"
	"testing"
	"time"

	"convoy/api"
	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/cluster/state"
	"convoy/job"
	"convoy/optim"
	"convoy/ps/wire"
)

// keeperWith returns a training state at step 0 that has so many of its gradient's 2 floats as parts.
func keeperWith(t *testing.T, floats int) *state.TrainState {
	t.Helper()
	j := state.NewJob("job-1", job.Recipe{
		Model: "toy", Data: job.Data{Name: "toy", Manifest: strings.Repeat("ab", 32), Train: 20, Test: 1, Classes: 2, Channels: 1, Height: 1, Width: 1},
		Epochs: 1, Batch: 1, MicroBatches: 1, Algorithm: job.AlgorithmAuto, Loss: job.LossAuto,
		Optimizer: job.Optimizer{LR: 1}, Wire: job.WireFloat32, ArithmeticVersion: job.ArithmeticVersion,
	})
	var chain digest.Sum
	ts := state.NewTrainState(j, optim.StateOf(j.UpdateRule, []gradient.Tensor{{Name: "w", Dims: []int{2}}}, make([]float32, 2)), 0, chain)
	for i := range uint64(floats) {
		if err := ts.AddReducedChunk(&api.Part{RecipeHash: j.RecipeHash[:], Chain: chain[:], First: i}, []float32{1}); err != nil {
			t.Fatal(err)
		}
	}
	return ts
}

func TestMissingIsLateAfter(t *testing.T) {
	const busy = 3 * time.Second
	for name, c := range map[string]struct {
		floats, sent int
		bytesFor     time.Duration // direct connections bring bytes
		chunksFor    time.Duration // the bus brings chunks
		want         time.Duration
	}{
		"nothing arrives": {sent: 1, want: wire.MissingGradientFetchDelay},
		"chunks arrive":   {sent: 1, chunksFor: busy, want: busy + wire.MissingGradientFetchDelay},
		"parts stall":     {floats: 1, sent: 1, want: wire.DirectConnectionStallTimeout},
		"parts crawl":     {floats: 1, sent: 1, bytesFor: busy, want: busy + wire.DirectConnectionStallTimeout},
		"far behind":      {floats: 1, sent: state.MaxBufferedGradients, bytesFor: busy, want: wire.MissingGradientFetchDelay},
	} {
		var m wire.MissingGradientDetector
		ts := keeperWith(t, c.floats)
		for passed := time.Duration(0); passed <= c.want+wire.TickInterval; passed += wire.TickInterval {
			if passed <= c.chunksFor {
				m.ResetWaitTimer()
			}
			if late := m.ShouldFetch(time.Minute+passed, ts, c.sent, uint64(min(passed, c.bytesFor))); late != (passed > c.want) {
				t.Errorf("%s: late after %v: %v, want it after %v", name, passed, late, c.want)
				break
			}
		}
	}
}

func TestMissingWaitsAgainForEachStep(t *testing.T) {
	var m wire.MissingGradientDetector
	ts := keeperWith(t, 0)
	m.ShouldFetch(time.Second, ts, 2, 0)
	ts.Restore(ts.State(), 1, ts.ChainHash(), nil)
	if m.ShouldFetch(time.Minute, ts, 2, 0) {
		t.Error("the wait for gradient 0 counts for gradient 1")
	}
}
