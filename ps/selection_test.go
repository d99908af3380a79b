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
		c := selection.Cluster{MinWorkers: 1 + r.IntN(2), MaxWorkers: 8, UsefulWorkers: 4, StepsLeft: 1e6, Batch: division.Batch{MicroBatches: 4, Unit: 1, FastLink: division.TransferSeconds{Up: 0.3, Down: 0.3}}}
		for i := range 2 + r.IntN(4) {
			c.Workers = append(c.Workers, selection.Worker{Worker: division.Worker{ID: fmt.Sprint("w", i), SecondsPerMicroBatch: 1}, Present: true})
		}
		var s selection.Selector
		for turn := range 400 {
			c.Now, c.Workers = c.Now+time.Duration(r.IntN(8))*time.Second, slices.Clone(c.Workers)
			switch w := &c.Workers[r.IntN(len(c.Workers))]; r.IntN(40) {
			case 0, 1:
				w.Present, w.Ready = false, false
			case 2, 3, 4, 5, 6:
				w.Present = true
			case 7, 8:
				w.SecondsPerMicroBatch, w.Link.Up = 0.1+5*r.Float64(), float64(r.IntN(2))
			case 9:
				w.Reachability = division.Reachability(r.IntN(3))
			case 10, 11, 12:
				w.HasNoShare = !w.HasNoShare
			case 13:
				c.MaxWorkers = c.MinWorkers + r.IntN(5)
			}
			s.Update(c)
			present, idle := lists.Where(c.Workers, func(w selection.Worker) bool { return w.Present }), s.IdleWorkers()
			computing := lists.Where(present, func(w selection.Worker) bool { return s.Computes(w.ID) })
			if len(computing) < min(c.MinWorkers, len(present)) {
				t.Fatalf("seed %d, turn %d: %d of %d workers compute, want at least %d", seed, turn, len(computing), len(present), c.MinWorkers)
			}
			s.ObserveStep(selection.StepTiming{Total: time.Duration(3+r.IntN(4)) * time.Second, Compute: time.Second, Workers: len(computing)}, true)
			for i, w := range c.Workers {
				c.Workers[i].Ready = w.Present && !slices.Contains(idle, w) && (w.Ready || r.IntN(2) == 0)
			}
		}
	}
}

// A worker that seems to catch up again and again would keep the step from ending.
func TestAWorkerReturnsOnceItHasCaughtUp(t *testing.T) {
	var s selection.Selector
	computes := func(reached int, present bool) bool {
		s.Update(selection.Cluster{Step: 2, MinWorkers: 1, MaxWorkers: 2, UsefulWorkers: 2, Batch: division.Batch{MicroBatches: 2, Unit: 1}, Workers: []selection.Worker{
			{Worker: division.Worker{ID: "a", SecondsPerMicroBatch: 1}, Present: true, Ready: true},
			{Worker: division.Worker{ID: "b", SecondsPerMicroBatch: 1}, Present: present, Ready: present, StateStep: reached},
		}})
		return s.Computes("b")
	}
	got := []bool{computes(1, true), computes(1, false), computes(1, true), computes(2, true)}
	if want := []bool{true, false, false, true}; !slices.Equal(got, want) {
		t.Errorf("it computes %v, want %v", got, want)
	}
}
