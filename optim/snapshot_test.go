package optim

import (
	"sync"
	"testing"
	"time"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// TestSnapshots: each stays what it was, whoever copies which leaf, while the state goes on.
func TestSnapshots(t *testing.T) {
	const n = 3*minDigestLeavesToParallelise*digest.LeafFloats + 77
	pool := kernels.NewPool(minThreadsToSplitDigestLeaves)
	defer pool.Close()
	for _, runner := range []Runner{nil, pool} {
		o := SGD{Momentum: 0.9}
		u := New(o, runner)
		s := StateOf(o, weights(n), wave(n, 1))
		g := gradient.Summed(wave(n, 2))
		var readers sync.WaitGroup
		for step := range 8 {
			c, want := s.Snapshot(), s.Digest()
			for range step % 3 { // none: the updates copy everything
				readers.Go(func() { c.State() })
			}
			late := s.Snapshot()
			u.Apply(s, g, Step{LR: 0.1, Clip: 1}, false)
			u.Apply(s, g, Step{LR: 0.1, Clip: 1}, false)
			if len(s.pendingSnapshots) != 0 && step%3 == 0 {
				t.Errorf("%d snapshots wait for what has been overwritten", len(s.pendingSnapshots))
			}
			readers.Wait()
			for _, c := range []*Snapshot{c, late} {
				if c.State().Digest() != want {
					t.Errorf("step %d: the snapshot has changed", step)
				}
				c.Release()
			}
		}
	}
}

// TestDroppedSnapshot: nothing is copied for it.
func TestDroppedSnapshot(t *testing.T) {
	s := StateOf(SGD{}, weights(5), wave(5, 1))
	c := s.Snapshot()
	c.Drop()
	New(SGD{}, nil).Apply(s, gradient.Summed(wave(5, 2)), Step{LR: 0.1, Clip: 1}, false)
	if c.numUncopiedDigestLeaves.Load() != 1 || len(s.pendingSnapshots) != 0 {
		t.Errorf("%d leaves left, %d snapshots wait", c.numUncopiedDigestLeaves.Load(), len(s.pendingSnapshots))
	}
}

// BenchmarkSnapshot is how long a state of AlexNet's size keeps whoever updates it from
// going on: when it is copied at once, and by a snapshot that the next update has to copy
// as a whole, or that was copied beside it.
func BenchmarkSnapshot(b *testing.B) {
	const n = 46_800_000
	pool := kernels.NewPool(2)
	defer pool.Close()
	o := SGD{Momentum: 0.9}
	s, g, u := StateOf(o, weights(n), floats.Make(n)), gradient.Summed(floats.Make(n)), New(o, pool)
	held := func(name string, checkpoint func(), beside func() *Snapshot) {
		b.Run(name, func(b *testing.B) {
			var longest, took time.Duration
			for b.Loop() {
				begun := time.Now()
				checkpoint()
				took = time.Since(begun)
				c := beside()
				begun = time.Now()
				u.Apply(s, g, Step{LR: 0.1, Clip: 1}, false)
				longest = max(longest, took+time.Since(begun))
				if c != nil {
					c.State()
					c.Release()
				}
			}
			b.ReportMetric(longest.Seconds()*1e3, "longest-ms")
		})
	}
	var c *Snapshot
	snapshot := func() { c = s.Snapshot() }
	held("none", func() {}, func() *Snapshot { return nil })
	held("snapshot", snapshot, func() *Snapshot { return c })
	held("beside", snapshot, func() *Snapshot { c.State(); return c })
}
