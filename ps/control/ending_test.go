package control

import (
	"fmt"
	"testing"

	"convoy/api"
)

func endEntry(id string) *api.Entry {
	return &api.Entry{Body: &api.Entry_JobEnd{JobEnd: &api.JobEnd{Job: id}}}
}

// runningAt returns a log of a version in which job a has committed three steps.
func runningAt(version uint32) *FSM {
	c := newFSM()
	give(c, &api.Entry{Body: &api.Entry_ClusterBegin{ClusterBegin: &api.ClusterBegin{Uid: "u", Version: version}}}, submitEntry("a"))
	give(c, trialSteps(c.Job("a"), 3, 1)...)
	return c
}

func TestEndings(t *testing.T) {
	saving := failEntry("a")
	saving.GetJobFailed().Save = true
	rests := []*api.Entry{commitEntry("a", 3, 1), pausedEntry("a", 4), checkpointEntry("a", 4)}
	for name, test := range map[string]struct {
		version uint32
		before  []*api.Entry
		want    string // after the rest and its JobEnd
	}{
		"version 1":           {1, []*api.Entry{cancelEntry("a")}, "cancelled at 3 with 0"},
		"version 2":           {2, []*api.Entry{cancelEntry("a")}, "cancelled at 3 with 0"},
		"failure, version 2":  {2, []*api.Entry{saving}, "failed at 3 with 0"},
		"cancel":              {3, []*api.Entry{cancelEntry("a")}, "cancelled at 4 with 4"},
		"while pausing":       {3, []*api.Entry{pauseEntry("a", 0), cancelEntry("a"), resumeEntry("a", 1)}, "cancelled at 4 with 4"},
		"the first end holds": {3, []*api.Entry{saving, cancelEntry("a")}, "failed at 4 with 4"},
		"diverged":            {3, []*api.Entry{failEntry("a")}, "failed at 3 with 0"},
		"suspect":             {3, []*api.Entry{suspectEntry("a")}, "suspect at 4 with 4"},
		"suspect, repeated":   {3, []*api.Entry{commitEntry("a", 3, 1), suspectEntry("a")}, "suspect at 4 with 0"},
		"out of time":         {3, []*api.Entry{cancelEntry("a"), endEntry("a")}, "cancelled at 3 with 0"},
		"no ending":           {3, nil, "running at 4 with 4"},
	} {
		c := runningAt(test.version)
		give(c, test.before...)
		c = throughSnapshot(t, c)
		give(c, append(rests, endEntry("a"))...)
		r := c.Job("a")
		if got := fmt.Sprintf("%s at %d with %d", r.Phase.Name(), r.Committed, r.Checkpoint.GetStep()); got != test.want || r.Active == r.Phase.Ended() {
			t.Errorf("%s: %s, active %v; want %s", name, got, r.Active, test.want)
		}
	}
}

func TestACancelledSweepEndsWithItsLastTrial(t *testing.T) {
	c := sweepFSM(partEntry("s", "loss", 0, 6))
	runTrial(c, "s1", 1)
	give(c, trialSteps(c.Job("s2"), 2, 1)...)
	give(c, &api.Entry{Body: &api.Entry_SweepCancel{SweepCancel: &api.SweepCancel{Sweep: "s"}}})
	if s := c.Sweep("s"); s.Ended || c.Job("s2").Ending == nil || len(c.QueuedJobs()) > 0 {
		t.Errorf("while a trial saves its state: ended %v, %s", s.Ended, formatSweepTable(s))
	}
	give(c, checkpointEntry("s2", 2), endEntry("s2"))
	const want = "cancelled 1, cancelled 0, cancelled 0, cancelled 0, cancelled 0, cancelled 0, winner 0"
	if s := c.Sweep("s"); !s.Ended || !s.Cancelled || formatSweepTable(s) != want {
		t.Errorf("afterwards: ended %v, %s", s.Ended, formatSweepTable(s))
	}
}

func TestEndingsHaveTheirCause(t *testing.T) {
	const released = "diverged at step 3: the gradient or the loss is not finite; lower the learning rate and submit again"
	for _, c := range []struct {
		record *api.JobRecord
		want   api.Cause
	}{
		{&api.JobRecord{Phase: api.Phase_PHASE_FAILED, Reason: "other words", Cause: api.Cause_CAUSE_DIVERGED}, api.Cause_CAUSE_DIVERGED},
		{&api.JobRecord{Phase: api.Phase_PHASE_FAILED, Reason: released}, api.Cause_CAUSE_DIVERGED},
		{&api.JobRecord{Phase: api.Phase_PHASE_FAILED, Reason: "other words"}, api.Cause_CAUSE_UNSPECIFIED},
	} {
		if e := TerminalStatusOf(c.record); e.GetCause() != c.want || e.GetPhase() != c.record.Phase {
			t.Errorf("%v ends with %v, want %v", c.record, e, c.want)
		}
	}
	if e := TerminalStatusOf(&api.JobRecord{Phase: api.Phase_PHASE_PAUSED}); e != nil {
		t.Errorf("a paused job has ended: %v", e)
	}
}

func cancelAllEntry(ids ...string) *api.Entry {
	return &api.Entry{Body: &api.Entry_JobsCancel{JobsCancel: &api.JobsCancel{Jobs: ids}}}
}

func TestOneEntryCancelsManyJobs(t *testing.T) {
	c := crossValidation(MaxLogVersion)
	give(c, failEntry("a-fold1"), resumeFailedEntry("a-fold1", 0), submitEntry("b"), submitEntry("c"), failEntry("c"))
	give(c, cancelAllEntry("a", "gone", "b", "c"))
	if got, want := describeFolds(c), "cancelled running running cancelled failed data copy"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	if c.Job("a").Ending == nil || c.Job("a-fold2").Ending == nil {
		t.Error("the running jobs do not save their states and end")
	}
}

// The last trial that trains is cancelled together with the best one, which waits at the rung.
func TestASweepDoesNotRankTrialsThatAreCancelledTogether(t *testing.T) {
	c := sweepFSM(partEntry("s", "accuracy", 0, 6))
	for i, id := range []string{"s2", "s3", "s4", "s5", "s6"} {
		runTrial(c, id, uint32(i+1))
	}
	give(c, cancelAllEntry("s1", "s6"))
	if got, want := formatSweepTable(c.Sweep("s")), "cancelled 0, pending 1, pending 1, pending 1, pending 1, cancelled 1, winner 0"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
