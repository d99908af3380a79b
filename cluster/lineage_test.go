package cluster

import (
	"testing"
	"time"

	"convoy/cluster/lineage"
)

func TestLaterGenerationsContinueEarlierOnes(t *testing.T) {
	noon := time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)
	origin := lineage.NewClusterID()
	recovered := lineage.NextGenerationIDAt(origin, noon, lineage.NewClusterID())
	restored := lineage.NextGenerationIDAt(origin, noon.Add(time.Hour), lineage.NewClusterID()) // from a backup before the recovery
	wrongClock := lineage.NextGenerationIDAt(restored, time.Time{}, lineage.NewClusterID())
	line := []string{origin, recovered, restored, wrongClock, lineage.NextGenerationID(wrongClock)}
	for i, uid := range line {
		for j, other := range line {
			if lineage.IsSameOrLaterGeneration(uid, other) != (i >= j) || lineage.IsLaterGeneration(uid, other) != (i > j) || lineage.AreKnownAndDifferentClusterIDs(uid, other) != (i != j) {
				t.Errorf("%s is generation %d, and compares wrongly with generation %d, %s", uid, i, j, other)
			}
		}
		for _, stranger := range []string{lineage.NewClusterID(), lineage.NextGenerationID(lineage.NewClusterID()), ""} {
			if lineage.IsSameOrLaterGeneration(uid, stranger) || lineage.IsSameOrLaterGeneration(stranger, uid) {
				t.Errorf("%s and %q count as one cluster", uid, stranger)
			}
		}
	}
}

func TestAClusterWithoutIdentityGetsAnOrigin(t *testing.T) {
	if uid := lineage.NextGenerationID(""); uid == "" || lineage.WithoutGeneration(uid) != uid {
		t.Errorf("identity %q", uid)
	}
}
