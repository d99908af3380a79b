package cluster

import (
	"testing"
	"time"

	"convoy/internal/cluster/rpc"
)

func TestLaterGenerationsContinueEarlierOnes(t *testing.T) {
	noon := time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)
	origin := rpc.NewClusterID()
	recovered := rpc.NextGenerationIDAt(origin, noon, rpc.NewClusterID())
	restored := rpc.NextGenerationIDAt(origin, noon.Add(time.Hour), rpc.NewClusterID()) // from a backup before the recovery
	wrongClock := rpc.NextGenerationIDAt(restored, time.Time{}, rpc.NewClusterID())
	line := []string{origin, recovered, restored, wrongClock, rpc.NextGenerationID(wrongClock)}
	for i, uid := range line {
		for j, other := range line {
			if rpc.IsSameOrLaterGeneration(uid, other) != (i >= j) || rpc.IsLaterGeneration(uid, other) != (i > j) || rpc.AreKnownAndDifferentClusterIDs(uid, other) != (i != j) {
				t.Errorf("%s is generation %d, and compares wrongly with generation %d, %s", uid, i, j, other)
			}
		}
		for _, stranger := range []string{rpc.NewClusterID(), rpc.NextGenerationID(rpc.NewClusterID()), ""} {
			if rpc.IsSameOrLaterGeneration(uid, stranger) || rpc.IsSameOrLaterGeneration(stranger, uid) {
				t.Errorf("%s and %q count as one cluster", uid, stranger)
			}
		}
	}
}

func TestAClusterWithoutIdentityGetsAnOrigin(t *testing.T) {
	if uid := rpc.NextGenerationID(""); uid == "" || rpc.WithoutGeneration(uid) != uid {
		t.Errorf("identity %q", uid)
	}
}
