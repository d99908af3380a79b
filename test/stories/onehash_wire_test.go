package stories

import (
	"testing"

	"convoy/internal/test/skip"
	"convoy/test/clustertest"
)

// TestOneHashOverNarrowWire: rounded to bfloat16 a job has a hash of its own, and
// the same whoever computes it; so it has through the loss of a worker and of the
// leader.
func TestOneHashOverNarrowWire(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	plain := clustertest.Job(2, 1)
	seen := map[string]bool{clustertest.Alone(t, plain): true}
	for _, wire := range []string{"{format: bf16, unit: 1}", "{format: bf16, unit: 4}"} {
		file := plain + "wire: " + wire + "\n"
		want := clustertest.Alone(t, file)
		seen[want] = true
		t.Run(wire+", 5 workers", func(t *testing.T) {
			t.Parallel()
			if got := clustertest.HashOf(t, clustertest.Config{Replicas: 3, Workers: 5, ChunkFloats: 4096}, file); got != want {
				t.Errorf("digest %s, want %s", got, want)
			}
		})
		t.Run(wire+", faults", func(t *testing.T) {
			t.Parallel()
			c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 3, ChunkFloats: 4096})
			job := c.Submit(file, clustertest.Small())
			c.WaitStep(job, 4)
			c.KillWorker("w2")
			c.Kill(c.Leader())
			if got := c.WaitDone(job).Digest; got != want {
				t.Errorf("digest %s, want %s", got, want)
			}
		})
	}
	if len(seen) != 3 {
		t.Errorf("another wire, the same digest: %v", seen)
	}
}
