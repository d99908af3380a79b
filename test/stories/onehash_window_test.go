package stories

import (
	"context"
	"strings"
	"testing"

	"convoy/internal/test/skip"
	"convoy/test/clustertest"
)

// TestWindow mixes examples among two shards at a time. The model is the same
// whether workers hold the set, or load shards as they need them and drop them
// again, and another than where all examples are mixed.
func TestWindow(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	set := clustertest.Sharded()
	file := strings.Replace(clustertest.Job(2, 1), "dir: .", "dir: ., window: 2", 1)
	digest := func(cfg clustertest.Config, file string) string {
		c := clustertest.Start(t, cfg)
		return c.WaitDone(c.Submit(file, set)).Digest
	}
	want := digest(clustertest.Config{Workers: 1}, file)
	memory := set.Manifest.Needs(2)
	if memory >= set.Manifest.Bytes() {
		t.Fatalf("all %d bytes fit into %d", set.Manifest.Bytes(), memory)
	}
	for _, cfg := range []clustertest.Config{
		{Workers: 1, DataMemory: memory},
		{Workers: 3, Threads: 2, DataMemory: memory},
		{Replicas: 3, Workers: 2, DataMemory: memory},
	} {
		if got := digest(cfg, file); got != want {
			t.Errorf("%+v: digest %s, want %s", cfg, got, want)
		}
	}
	if digest(clustertest.Config{Workers: 1}, clustertest.Job(2, 1)) == want {
		t.Error("a window of two shards gives the model of a whole permutation")
	}
}

// TestWithoutWindow mixes all examples of a set that is larger than the workers'
// memory and their caches.
func TestWithoutWindow(t *testing.T) {
	t.Parallel()
	set := clustertest.Sharded()
	digest := func(cfg clustertest.Config) string {
		c := clustertest.Start(t, cfg)
		return c.WaitDone(c.Submit(clustertest.Job(2, 1), set)).Digest
	}
	want := digest(clustertest.Config{Workers: 1})
	if got := digest(clustertest.Config{Workers: 2, Threads: 2, DataMemory: set.Manifest.Bytes() / 3}); got != want {
		t.Errorf("digest %s, want %s", got, want)
	}
}

// TestTooLittleMemoryIsSeen: a worker that cannot hold what a job needs says so where
// a user looks, in the status of the job and of the cluster.
func TestTooLittleMemoryIsSeen(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Workers: 1, DataMemory: clustertest.Sharded().Manifest.IndexBytes() - 1})
	job := c.Submit(clustertest.Job(1, 1), clustertest.Sharded())
	const advice = "set data.window in the job file, or let it hold more (--data-memory)"
	c.Eventually("reason in the job's status", func(context.Context) bool { return strings.Contains(c.Status(job).Reason, advice) })
	c.Eventually("problem in the cluster's status", func(ctx context.Context) bool {
		s, err := c.Client.Cluster(ctx)
		return err == nil && len(s.Workers) == 1 && strings.Contains(s.Workers[0].Problem, advice)
	})
}
