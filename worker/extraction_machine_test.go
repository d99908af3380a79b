package worker

import (
	"testing"

	"convoy/api"
	"convoy/internal/lists"
)

// TestExtractionComesFirst: no step is computed before the stage's features are here, or with those
// of a quarantined worker. A worker without blocks helps, and downloads once it gets some.
func TestExtractionComesFirst(t *testing.T) {
	ts := leaderState(0)
	d := joined(t, ts, 0, 0, 0)
	d.m.featureSharing.enabled = true
	next := func(events ...Event) Action {
		return lists.Find(d.step(events...), func(a Action) bool {
			_, extracts := a.(ExtractFeatures)
			_, computes := a.(ComputeBlocks)
			return extracts || computes
		})
	}
	extract := func(download bool, events ...Event) ExtractFeatures {
		t.Helper()
		action, is := next(events...).(ExtractFeatures)
		if !is || action.NeedsAllFeatures != download {
			t.Fatalf("want a turn with download %t, got %v", download, d.got)
		}
		return action
	}
	action := extract(false, Tick{})
	action = extract(false, FeaturesExtracted{ExtractFeatures: action, Progress: &api.Extraction{Done: 1, Total: 2}}, ComputationFinished{})
	if a := next(FeaturesExtracted{ExtractFeatures: action, Finished: true}, ComputationFinished{}); a != nil {
		t.Fatalf("without blocks it goes on with %v", a)
	}
	action = extract(true, planFor(1, 2, 0, 2))
	quarantine := leaderHeartbeat(ts)
	quarantine.GetHead().Quarantined = []*api.Quarantined{{Worker: "w2", Incarnation: "x"}}
	again := extract(true, quarantine, FeaturesExtracted{ExtractFeatures: action, Finished: true}, ComputationFinished{})
	if c, is := next(FeaturesExtracted{ExtractFeatures: again, Finished: true}, ComputationFinished{}).(ComputeBlocks); !is || c.FeatureCacheGeneration != again.FeatureCacheGeneration || again.FeatureCacheGeneration == action.FeatureCacheGeneration {
		t.Errorf("after turns %d and %d: %v", action.FeatureCacheGeneration, again.FeatureCacheGeneration, d.got)
	}
}
