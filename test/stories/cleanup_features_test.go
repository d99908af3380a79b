package stories

import (
	"context"
	"path/filepath"
	"testing"

	"convoy/api"
	"convoy/data"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/disk"
	"convoy/internal/test/skip"
	"convoy/test/clustertest"
)

// TestFeaturesGoWithTheirData: a coordinator that misses a deletion removes the set's features when it
// returns, except those of the images that the next version has too.
func TestFeaturesGoWithTheirData(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	const removed, images = 100, noiseTrain + noiseTest
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1, Steady: true})
	first, second := noiseSet(t, 0), noiseSet(t, removed)
	c.WaitDone(c.Submit(frozenJob, first))
	id, leader := c.Submit(streamedJob, second), c.Leader()
	c.WaitDone(id)
	c.WaitFiles(leader, id, second)
	all := disk.Size(filepath.Join(c.Dir, leader, rundir.Features))
	if all == 0 {
		t.Fatal("the leader has no features")
	}
	shows := func(want int64) {
		c.Eventually("the size of the features", func(ctx context.Context) bool {
			u, _ := c.Client.Usage(ctx, &api.UsageRequest{Sets: true})
			for _, d := range u.GetDisks() {
				if d.Replica == leader {
					return d.FeatureBytes != nil && *d.FeatureBytes == want
				}
			}
			return false
		})
	}
	remove := func(set *data.Set) {
		plan, err := c.Client.PlanDataDeletion(t.Context(), []string{set.Manifest.Digest().String()})
		c.Must(err, "plan the deletion")
		c.Must(c.Client.Delete(t.Context(), plan), "delete the set")
	}
	shows(all)
	c.StopReplica(leader)
	remove(first)
	c.Restart(leader)
	shows(all / images * (images - removed))
	remove(second)
	shows(0)
}
