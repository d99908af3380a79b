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
		c := selection.Cluster{Min: 1 + r.IntN(2), Max: 8, Useful: 4, StepsLeft: 1e6, Batch: division.Batch{MicroBatches: 4, Unit: 1, Best: division.Link{Up: 0.3, Down: 0.3}}}
		for i := range 2 + r.IntN(4) {
			c.Workers = append(c.Workers, selection.Worker{Worker: division.Worker{ID: fmt.Sprint("w", i), Each: 1}, Present: true})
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
				w.Each, w.Link.Up = 0.1+5*r.Float64(), float64(r.IntN(2))
			case 9:
				w.Port = division.Port(r.IntN(3))
			case 10, 11, 12:
				w.Shareless = !w.Shareless
			case 13:
				c.Max = c.Min + r.IntN(5)
			}
			s.Update(c)
			present, idle := lists.Where(c.Workers, func(w selection.Worker) bool { return w.Present }), s.Idle()
			computing := lists.Where(present, func(w selection.Worker) bool { return s.Computes(w.ID) })
			if len(computing) < min(c.Min, len(present)) {
				t.Fatalf("seed %d, turn %d: %d of %d workers compute, want at least %d", seed, turn, len(computing), len(present), c.Min)
			}
			s.Stepped(selection.Step{Took: time.Duration(3+r.IntN(4)) * time.Second, Arithmetic: time.Second, Workers: len(computing)}, true)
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
		s.Update(selection.Cluster{Step: 2, Min: 1, Max: 2, Useful: 2, Batch: division.Batch{MicroBatches: 2, Unit: 1}, Workers: []selection.Worker{
			{Worker: division.Worker{ID: "a", Each: 1}, Present: true, Ready: true},
			{Worker: division.Worker{ID: "b", Each: 1}, Present: present, Ready: present, Reached: reached},
		}})
		return s.Computes("b")
	}
	got := []bool{computes(1, true), computes(1, false), computes(1, true), computes(2, true)}
	if want := []bool{true, false, false, true}; !slices.Equal(got, want) {
		t.Errorf("it computes %v, want %v", got, want)
	}
}
