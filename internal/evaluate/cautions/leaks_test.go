package cautions

import (
	"strings"
	"testing"

	"convoy/api"
	"convoy/job"
)

func TestLeaks(t *testing.T) {
	e := Evaluated{Split: TestSplit, Recipe: job.Recipe{Data: job.Data{Val: 100, Test: 1_000}}}
	e.Set.Counts = &api.Copies{NearTest: 10, GroupedValidation: 7, TrainedTest: 9}
	got := e.leaks()
	if len(got) != 2 || got[0].Kind != NearCopies || got[0].TestCopies != 10 || got[1].Kind != SharedGroups || !strings.Contains(got[1].Text, "7 of the 100 validation") {
		t.Fatalf("cautions %+v", got)
	}
	if got[0].IsGrave() || got[1].IsGrave() || !strings.Contains(got[1].Text, "the validation figures") {
		t.Errorf("a leak of 1 %%, and one that spares the test split: %+v", got)
	}
	e.Set.Counts = &api.Copies{GroupedTest: 70}
	if got := e.leaks(); len(got) != 1 || !got[0].IsGrave() {
		t.Errorf("a leak of 7 %% of the test split: %+v", got)
	}
}
