package control

import (
	"slices"
	"strings"
	"testing"

	"convoy/api"
)

func resumeFailedEntry(id string, turn uint64) *api.Entry {
	return &api.Entry{Body: &api.Entry_JobResumeFailed{JobResumeFailed: &api.JobResumeFailed{Job: id, Turn: turn}}}
}

func TestAFailedJobContinues(t *testing.T) {
	c := severalFSM()
	fail, resume := failEntry("a"), resumeFailedEntry("a", 0)
	fail.UnixNanos, resume.UnixNanos = 100, 170
	resume.GetJobResumeFailed().Thresholds = map[string]*api.Thresholds{"a": {Values: []float32{0.5, 0}}}
	give(c, evaluatedEntry("a", 0, 5, measuredAs(0.5)), checkpointEntry("a", 2), fail)
	c = throughSnapshot(t, c)
	give(c, resume)
	r := c.Job("a")
	if r.Phase != api.Phase_PHASE_QUEUED || r.Reason != "" || r.EndedUnixNanos != 0 {
		t.Errorf("the job is %v since %d: %s", r.Phase, r.EndedUnixNanos, r.Reason)
	}
	if r.IdleNanos != 70 || !slices.Equal(r.Thresholds, []float32{0.5, 0}) {
		t.Errorf("it was idle for %d ns, and has the thresholds %v", r.IdleNanos, r.Thresholds)
	}
	give(c, trialSteps(r, 2, 1)...)
	if r := c.Job("a"); r.Committed != 7 || r.Checkpoint.GetStep() != 2 {
		t.Errorf("it has %d steps and the checkpoint %v, want it to go on from its committed steps", r.Committed, r.Checkpoint)
	}
	give(c, fail, resume)
	if r := c.Job("a"); r.Phase != api.Phase_PHASE_FAILED {
		t.Errorf("after a late retry the job is %v", r.Phase)
	}
}

func TestOnlyAFailedJobIsResumed(t *testing.T) {
	for _, end := range []*api.Entry{cancelEntry("a"), suspectEntry("a"), finishEntry("a", 3)} {
		c := runningAt(MaxLogVersion)
		give(c, end, endEntry("a"), resumeFailedEntry("a", 0))
		if r := c.Job("a"); !r.Phase.Ended() {
			t.Errorf("after %v the job is %v", end, r.Phase)
		}
	}
}

func TestFailedJobsThatCannotBeResumed(t *testing.T) {
	failure := func(f *api.JobFailed) *api.Entry { return &api.Entry{Body: &api.Entry_JobFailed{JobFailed: f}} }
	tuning := func() *FSM { return sweepFSM(upload(pictures, 0), upload(givenWeights, 0), fineTune("a", "request")) }
	folds := func() *FSM { return crossValidation(MaxLogVersion) }
	sweep := func() *FSM { return sweepFSM(partEntry("s", "accuracy", 0, 6)) }
	// pastTheRung returns a sweep that has decided its first rung without s1.
	pastTheRung := func() *FSM {
		c := sweep()
		give(c, failEntry("s1"))
		for _, r := range c.QueuedJobs() {
			runTrial(c, r.Submit.Job, 1)
		}
		return c
	}
	cancelSweep := &api.Entry{Body: &api.Entry_SweepCancel{SweepCancel: &api.SweepCancel{Sweep: "s"}}}
	for _, test := range []struct {
		start     func() *FSM
		entries   []*api.Entry
		job, want string
	}{
		{tuning, []*api.Entry{failure(&api.JobFailed{Job: "a", Cause: api.Cause_CAUSE_DIVERGED})}, "a", "has diverged"},
		{tuning, []*api.Entry{failure(&api.JobFailed{Job: "a", Reason: "the loss is not finite; lower the learning rate and submit again"})}, "a", "has diverged"},
		{tuning, []*api.Entry{failEntry("a"), dropPictures(0, nil)}, "a", "were deleted"},
		{folds, []*api.Entry{failEntry("a"), dropJobs(nil, "a-fold2")}, "a", "its fold a-fold2 was deleted"},
		{folds, []*api.Entry{failEntry("a-fold1"), failEntry("a")}, "a-fold1", "`coordinator job resume a` resumes both"},
		{folds, []*api.Entry{failEntry("a-fold1"), cancelEntry("a"), endEntry("a")}, "a-fold1", "job a, which is cancelled"},
		{folds, []*api.Entry{failEntry("a-fold1"), failEntry("a"), dropJobs(nil, "a")}, "a-fold1", "job a, which was deleted"},
		{sweep, []*api.Entry{failEntry("s1"), cancelSweep}, "s1", "its sweep s was cancelled"},
		{sweep, append(trialSteps(sweep().Job("s1"), 5, 1), failEntry("s1")), "s1", "before it had saved the epoch"},
		{pastTheRung, nil, "s1", "compared the other trials without it"},
	} {
		c := test.start()
		give(c, append(test.entries, resumeFailedEntry(test.job, 0))...)
		r := c.Job(test.job)
		if _, err := c.JobsResumedWith(r); err == nil || !strings.Contains(err.Error(), test.want) || r.Phase != api.Phase_PHASE_FAILED {
			t.Errorf("job %s is %v, with the refusal %v; want %q", test.job, r.Phase, err, test.want)
		}
	}
}

func TestResumedFolds(t *testing.T) {
	othersFinish := []*api.Entry{failEntry("a-fold1"), finishEntry("a-fold2", 3), finishEntry("a", 3)}
	for _, test := range []struct {
		what    string
		entries []*api.Entry
		want    string // the phases of both folds and their parent first
	}{
		{"the parent", []*api.Entry{failEntry("a-fold1"), failEntry("a"), resumeFailedEntry("a", 0)}, "queued queued queued data copy admissible"},
		{
			"a fold that a user has cancelled",
			[]*api.Entry{cancelEntry("a-fold1"), endEntry("a-fold1"), finishEntry("a-fold2", 3), failEntry("a"), resumeFailedEntry("a", 0)},
			"cancelled finished queued data copy admissible",
		},
		{"a fold", []*api.Entry{failEntry("a-fold1"), resumeFailedEntry("a-fold1", 0)}, "queued running running data copy admissible"},
		{
			"a fold after the parent has finished",
			slices.Concat(othersFinish, []*api.Entry{problemEntry, resumeFailedEntry("a-fold1", 0)}),
			"queued finished finished data copy unevaluated admissible",
		},
		{
			"a fold just before its failure is recorded in the result",
			slices.Concat(othersFinish, []*api.Entry{resumeFailedEntry("a-fold1", 0), problemEntry}),
			"queued finished queued data copy unevaluated admissible",
		},
	} {
		c := crossValidation(MaxLogVersion)
		give(c, test.entries...)
		if got := describeFolds(c); got != test.want {
			t.Errorf("resuming %s: %s, want %s", test.what, got, test.want)
		}
	}
}

// The best trial fails before each rung and after the last one, and is resumed in time.
func TestAResumedTrialLeavesItsSweepUnchanged(t *testing.T) {
	correct := map[string]uint32{"s1": 6, "s2": 3, "s3": 1, "s4": 3, "s5": 5, "s6": 2}
	run := func(fails bool) string {
		c := sweepFSM(partEntry("s", "accuracy", 0, 6))
		for c.QueueLen() > 0 {
			r := c.QueuedJobs()[0]
			if fails && r.Submit.Job == "s1" {
				give(c, append(trialSteps(r, 2, 6), failEntry("s1"), resumeFailedEntry("s1", r.Turn))...)
			}
			runTrial(c, r.Submit.Job, correct[r.Submit.Job])
		}
		return formatSweepTable(c.Sweep("s"))
	}
	if got, want := run(true), run(false); got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func TestEachEndOfAResumedJobIsReported(t *testing.T) {
	c := sweepFSM(&api.Entry{Body: &api.Entry_WebhookSwitch{WebhookSwitch: &api.WebhookSwitch{On: true}}})
	done := &api.Entry{Body: &api.Entry_WebhookDone{WebhookDone: &api.WebhookDone{Job: "a"}}}
	give(c, submitEntry("a"), failEntry("a"), resumeFailedEntry("a", 0), cancelEntry("a"), done, done)
	if s := c.WebhookStatus(); s.PendingCalls != 1 || s.NextJobToReport.Phase != api.Phase_PHASE_CANCELLED {
		t.Errorf("after the report of the failure: %+v, want the second end", s)
	}
}
