package worker

import (
	"testing"

	"convoy/api"
	"convoy/internal/lists"
)

// TestExtractionComesFirst: no step is computed before the stage's features are here, or with those
// of a quarantined worker. A worker without blocks helps, and downloads once it gets some.
func TestExtractionComesFirst(t *testing.T) {
	k := leaderKeeper(0)
	d := joined(t, k, 0, 0, 0)
	d.m.sharing.on = true
	next := func(events ...Event) Action {
		return lists.Find(d.step(events...), func(a Action) bool {
			_, extracts := a.(Extract)
			_, computes := a.(Compute)
			return extracts || computes
		})
	}
	extract := func(download bool, events ...Event) Extract {
		t.Helper()
		x, is := next(events...).(Extract)
		if !is || x.Download != download {
			t.Fatalf("want a turn with download %t, got %v", download, d.got)
		}
		return x
	}
	x := extract(false, Tick{})
	x = extract(false, Extracted{Extract: x, Progress: &api.Extraction{Done: 1, Total: 2}}, Idle{})
	if a := next(Extracted{Extract: x, Over: true}, Idle{}); a != nil {
		t.Fatalf("without blocks it goes on with %v", a)
	}
	x = extract(true, planFor(1, 2, 0, 2))
	quarantine := head(k)
	quarantine.GetHead().Quarantined = []*api.Quarantined{{Worker: "w2", Incarnation: "x"}}
	again := extract(true, quarantine, Extracted{Extract: x, Over: true}, Idle{})
	if c, is := next(Extracted{Extract: again, Over: true}, Idle{}).(Compute); !is || c.Differed != again.Differed || again.Differed == x.Differed {
		t.Errorf("after turns %d and %d: %v", x.Differed, again.Differed, d.got)
	}
}
