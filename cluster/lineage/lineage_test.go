package lineage

import (
	"testing"
	"time"
)

func TestLaterGenerationsContinueEarlierOnes(t *testing.T) {
	noon := time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)
	origin := New()
	recovered := NextAt(origin, noon, New())
	restored := NextAt(origin, noon.Add(time.Hour), New()) // from a backup before the recovery
	wrongClock := NextAt(restored, time.Time{}, New())
	line := []string{origin, recovered, restored, wrongClock, Next(wrongClock)}
	for i, uid := range line {
		for j, other := range line {
			if Continues(uid, other) != (i >= j) || Replaces(uid, other) != (i > j) || Differ(uid, other) != (i != j) {
				t.Errorf("%s is generation %d, and compares wrongly with generation %d, %s", uid, i, j, other)
			}
		}
		for _, stranger := range []string{New(), Next(New()), ""} {
			if Continues(uid, stranger) || Continues(stranger, uid) {
				t.Errorf("%s and %q count as one cluster", uid, stranger)
			}
		}
	}
}

func TestAClusterWithoutIdentityGetsAnOrigin(t *testing.T) {
	if uid := Next(""); uid == "" || Origin(uid) != uid {
		t.Errorf("identity %q", uid)
	}
}
