package cluster

import (
	"testing"
	"time"

	"convoy/cluster/lineage"
)

func TestLaterGenerationsContinueEarlierOnes(t *testing.T) {
	noon := time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)
	origin := lineage.New()
	recovered := lineage.NextGenerationIDAt(origin, noon, lineage.New())
	restored := lineage.NextGenerationIDAt(origin, noon.Add(time.Hour), lineage.New()) // from a backup before the recovery
	wrongClock := lineage.NextGenerationIDAt(restored, time.Time{}, lineage.New())
	line := []string{origin, recovered, restored, wrongClock, lineage.Next(wrongClock)}
	for i, uid := range line {
		for j, other := range line {
			if lineage.Continues(uid, other) != (i >= j) || lineage.Replaces(uid, other) != (i > j) || lineage.Differ(uid, other) != (i != j) {
				t.Errorf("%s is generation %d, and compares wrongly with generation %d, %s", uid, i, j, other)
			}
		}
		for _, stranger := range []string{lineage.New(), lineage.Next(lineage.New()), ""} {
			if lineage.Continues(uid, stranger) || lineage.Continues(stranger, uid) {
				t.Errorf("%s and %q count as one cluster", uid, stranger)
			}
		}
	}
}

func TestAClusterWithoutIdentityGetsAnOrigin(t *testing.T) {
	if uid := lineage.Next(""); uid == "" || lineage.Origin(uid) != uid {
		t.Errorf("identity %q", uid)
	}
}
