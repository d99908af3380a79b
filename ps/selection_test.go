package ps_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"convoy/internal/lists"
	"convoy/ps/division"
	"convoy/ps/selection"
)

// Workers come, go, change and fetch the state at any moment of a trial, and steps take any time.
func TestSomeWorkerAlwaysComputes(t *testing.T) {
	for seed := range uint64(60) {
		r := rand.New(rand.NewPCG(seed, 1))
		c := selection.JobView{MinWorkers: 1 + r.IntN(2), MaxWorkers: 8, MaxUsefulWorkers: 4, StepsLeftInStage: 1e6, Batch: division.StepCostModel{MicroBatchCount: 4, MinMicroBatchesPerBlock: 1, FastestLinkGradientSeconds: division.LinkTransferSeconds{Up: 0.3, Down: 0.3}}}
		for i := range 2 + r.IntN(4) {
			c.Workers = append(c.Workers, selection.Worker{Worker: division.Worker{ID: fmt.Sprint("w", i), SecondsPerMicroBatch: 1}, HasOrCanFetchTrainState: true})
		}
		var s selection.WorkerSelector
		for turn := range 400 {
			c.Now, c.Workers = c.Now+time.Duration(r.IntN(8))*time.Second, slices.Clone(c.Workers)
			switch w := &c.Workers[r.IntN(len(c.Workers))]; r.IntN(40) {
			case 0, 1:
				w.HasOrCanFetchTrainState, w.HasTrainState = false, false
			case 2, 3, 4, 5, 6:
				w.HasOrCanFetchTrainState = true
			case 7, 8:
				w.SecondsPerMicroBatch, w.SlowLinkGradientSeconds.Up = 0.1+5*r.Float64(), float64(r.IntN(2))
			case 9:
				w.Reachability = division.Reachability(r.IntN(3))
			case 10, 11, 12:
				w.HasNoMicroBatches = !w.HasNoMicroBatches
			case 13:
				c.MaxWorkers = c.MinWorkers + r.IntN(5)
			}
			s.Update(c)
			present, idle := lists.Where(c.Workers, func(w selection.Worker) bool { return w.HasOrCanFetchTrainState }), s.WorkersNeedingNoTrainState()
			computing := lists.Where(present, func(w selection.Worker) bool { return s.MayCompute(w.ID) })
			if len(computing) < min(c.MinWorkers, len(present)) {
				t.Fatalf("seed %d, turn %d: %d of %d workers compute, want at least %d", seed, turn, len(computing), len(present), c.MinWorkers)
			}
			s.ObserveStep(selection.StepTiming{Total: time.Duration(3+r.IntN(4)) * time.Second, SlowestWorkerCompute: time.Second, WorkerCount: len(computing)}, true)
			for i, w := range c.Workers {
				c.Workers[i].HasTrainState = w.HasOrCanFetchTrainState && !slices.Contains(idle, w) && (w.HasTrainState || r.IntN(2) == 0)
			}
		}
	}
}

// A worker that seems to catch up again and again would keep the step from ending.
func TestAWorkerReturnsOnceItHasCaughtUp(t *testing.T) {
	var s selection.WorkerSelector
	computes := func(reached int, present bool) bool {
		s.Update(selection.JobView{Step: 2, MinWorkers: 1, MaxWorkers: 2, MaxUsefulWorkers: 2, Batch: division.StepCostModel{MicroBatchCount: 2, MinMicroBatchesPerBlock: 1}, Workers: []selection.Worker{
			{Worker: division.Worker{ID: "a", SecondsPerMicroBatch: 1}, HasOrCanFetchTrainState: true, HasTrainState: true},
			{Worker: division.Worker{ID: "b", SecondsPerMicroBatch: 1}, HasOrCanFetchTrainState: present, HasTrainState: present, TrainStateStep: reached},
		}})
		return s.MayCompute("b")
	}
	got := []bool{computes(1, true), computes(1, false), computes(1, true), computes(2, true)}
	if want := []bool{true, false, false, true}; !slices.Equal(got, want) {
		t.Errorf("it computes %v, want %v", got, want)
	}
}
