package stories

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"convoy/api"
	"convoy/data"
	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/formats/rundir"
	"convoy/internal/test/skip"
	"convoy/test/clustertest"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("error %v, want %q", err, want)
	}
}

// overlapping returns two sets that share some shards.
func overlapping() (a, b *data.Set) {
	return clustertest.Digits(23, 5, 4<<10), clustertest.Digits(12, 5, 4<<10)
}

// awaitFiles waits until every replica has exactly so many jobs and shards.
func awaitFiles(c *clustertest.Cluster, jobs, shards int) {
	c.T.Helper()
	for id := range c.Replicas {
		for folder, want := range map[string]int{rundir.Jobs: jobs, "data/shards": shards} {
			c.Eventually(fmt.Sprint(want, " entries in ", folder, " of ", id), func(context.Context) bool {
				list, err := os.ReadDir(filepath.Join(c.Dir, id, folder))
				return err == nil && len(list) == want
			})
		}
	}
}

func TestEveryReplicaRemovesFiles(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	c, ctx := clustertest.Start(t, clustertest.Config{Replicas: 3}), t.Context()
	a, b := overlapping()
	both, file := len(a.Manifest.Shards)+1, clustertest.Job(1, 1)
	first, second := c.Submit(file, a), c.Submit(file, b)
	setA := []string{a.Manifest.Digest().String()[:8]}
	for name, want := range map[string]string{first: "job cancel", first[:len(first)-1]: "whole id", c.Status(first).Name: "2 jobs"} {
		_, err := c.Client.PlanJobDeletion(ctx, []string{name}, false)
		wantError(t, err, want)
	}
	for name, want := range map[string]string{setA[0]: first + " needs", "small": "2 data sets", "": "no data set"} {
		_, err := c.Client.PlanDataDeletion(ctx, []string{name})
		wantError(t, err, want)
	}
	c.AddWorker()
	done := c.WaitDone(first)
	c.WaitDone(second)
	awaitFiles(c, 2, both)

	down := c.Follower()
	c.Kill(down)
	plan, err := c.Client.PlanDataDeletion(ctx, setA)
	must(t, err)
	plan.Jobs = []*api.JobUsage{{Job: first}}
	must(t, c.Client.Delete(ctx, plan))
	wantError(t, c.Client.Watch(ctx, first, func(*api.JobStatus) error { return nil }), "was deleted")
	c.Restart(down)
	awaitFiles(c, 1, len(b.Manifest.Shards))

	// The set returns. It survives a late retry of its deletion, and the replay of the log.
	c.WaitDone(c.Submit(file, a))
	must(t, c.Client.Delete(ctx, plan))
	for _, m := range c.Members {
		c.Kill(m.ID)
	}
	for _, m := range c.Members {
		c.Restart(m.ID)
	}
	c.Leader()
	awaitFiles(c, 2, both)
	if again := c.WaitDone(c.Submit(file, a)); again.Digest != done.Digest {
		t.Errorf("digest %s, want %s", again.Digest, done.Digest)
	}
}

func TestStoreRemovesOnlyWhatIsGone(t *testing.T) {
	a, b := overlapping()
	sumA, sumB := a.Manifest.Digest(), b.Manifest.Digest()
	deleted := func(n uint64) func(*core.Store) error {
		return func(s *core.Store) error { return s.RemoveDeleted(map[digest.Sum]uint64{sumA: n}) }
	}
	abandoned := func(after time.Duration) func(*core.Store) error {
		return func(s *core.Store) error { return s.RemoveAbandoned([]digest.Sum{sumB}, time.Now().Add(after)) }
	}
	for name, c := range map[string]struct {
		remove func(*core.Store) error
		gone   bool
	}{
		"an empty log": {deleted(0), false}, "a replayed deletion": {deleted(1), false}, "a new deletion": {deleted(2), true},
		"a recent upload": {abandoned(time.Minute), false}, "an old upload": {abandoned(2 * time.Hour), true},
	} {
		store, err := core.OpenStore(t.TempDir())
		must(t, err)
		must(t, store.Pin(sumA, 1))
		for _, set := range []*data.Set{a, b} {
			must(t, store.PutManifest(set.Manifest))
			for _, shard := range set.Manifest.Shards {
				content, err := set.Shard(shard)
				must(t, err)
				must(t, store.Put(shard.Digest(), content))
			}
		}
		must(t, c.remove(store))
		_, err = store.Manifest(sumA)
		if ofA, ofB := len(store.Lacking(a.Manifest)), len(store.Lacking(b.Manifest)); (ofA > 0) != c.gone || (err != nil) != c.gone || ofB > 0 {
			t.Errorf("%s: the set lacks %d shards (manifest: %v), the other set %d", name, ofA, err, ofB)
		}
	}
}
