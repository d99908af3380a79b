package control

import (
	"bytes"
	"testing"

	"convoy/api"
	"convoy/job"
)

func TestRatesChangeOnlyForTheStepsThatRemain(t *testing.T) {
	// pausedAfter returns a log whose job has trained two epochs, and then got the entries.
	pausedAfter := func(entries ...*api.Entry) *FSM {
		c := sweepFSM(submitEntry("a"))
		give(c, trialSteps(c.Job("a"), 2*stepSequenceOf(c.Job("a")).PerEpoch(), 1)...)
		give(c, entries...)
		return c
	}
	step := pausedAfter().Job("a").Committed
	saved := &api.Entry{Body: &api.Entry_CheckpointRecord{CheckpointRecord: &api.CheckpointRecord{Job: "a", Step: step}}}
	pause := []*api.Entry{pauseEntry("a", 0), pausedEntry("a", step), saved}
	for _, c := range []struct {
		what    string
		before  []*api.Entry
		after   int
		turn    uint64
		applies bool
	}{
		{"from the next epoch on", pause, 2, 1, true},
		{"for an epoch that was trained", pause, 1, 1, false},
		{"a late retry", pause, 2, 0, false},
		{"of a running job", nil, 2, 0, false},
	} {
		for _, spliced := range []bool{false, true} { // stored logs have whole recipes
			fsm := pausedAfter(c.before...)
			recipe, err := fsm.Recipe(fsm.Job("a"))
			if err != nil {
				t.Fatal(err)
			}
			recipe.Schedule.Changes = []job.RateChange{{After: c.after, Factor: 0.5}}
			change := &api.JobRatesChange{Job: "a", Turn: c.turn, Recipe: recipe.Canonical()}
			if spliced {
				change.Recipe, change.RecipeSplice = nil, api.NewSplice(fsm.Job("a").Submit.Recipe, recipe.Canonical())
				if n := len(change.RecipeSplice.Replacement); n > 40 {
					t.Errorf("%s: the entry has %d bytes of the recipe", c.what, n)
				}
			}
			give(fsm, &api.Entry{Body: &api.Entry_JobRatesChange{JobRatesChange: change}})
			if applied := bytes.Equal(throughSnapshot(t, fsm).Job("a").Submit.Recipe, recipe.Canonical()); applied != c.applies {
				t.Errorf("%s, spliced %v: the change has applied: %v", c.what, spliced, applied)
			}
		}
	}
}
