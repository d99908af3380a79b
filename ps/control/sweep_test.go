package control

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"convoy/api"
	"convoy/internal/test/property"
	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/test/toyjob"
)

// partEntry has trials [first, first+n) of a sweep of six. Their epochs have five steps.
func partEntry(id, metric string, first, n int) *api.Entry {
	p := &api.SweepPart{First: uint32(first), Last: first+n == 6, Sweep: &api.SweepRecord{
		Sweep: id, Plan: &api.SweepPlan{Metric: metric, Rungs: []*api.Rung{{Epochs: 1, Keep: 4}, {Epochs: 2, Keep: 2}}},
	}}
	for i := range n {
		p.Jobs = append(p.Jobs, submitEntry(fmt.Sprint(id, first+i+1)).GetJobSubmit())
		p.Sweep.Trials = append(p.Sweep.Trials, &api.Trial{})
	}
	return &api.Entry{Body: &api.Entry_SweepPart{SweepPart: p}}
}

func sweepFSM(entries ...*api.Entry) *FSM {
	c := newFSM()
	give(c, &api.Entry{Body: &api.Entry_ClusterBegin{ClusterBegin: &api.ClusterBegin{Uid: "u", Version: MaxLogVersion}}})
	give(c, entries...)
	return c
}

// runTrial takes a job to its rung or its end, with this many correct answers.
func runTrial(c *FSM, id string, correct uint32) {
	r := c.Job(id)
	to, last := r.HoldStep, pausedEntry(id, r.HoldStep)
	if to == 0 {
		to, last = 20, finishEntry(id, 20)
	}
	give(c, trialSteps(r, int(to-r.Committed), correct)...)
	give(c, checkpointEntry(id, to), last)
}

func trialSteps(r *api.JobRecord, n int, correct uint32) []*api.Entry {
	id := r.Submit.Job
	commit := commitEntry(id, int(r.Committed), n)
	for _, row := range commit.GetStepCommit().Rows {
		row.Correct, row.LossSum = correct, float64(correct)
	}
	return []*api.Entry{{Body: &api.Entry_JobAdmit{JobAdmit: &api.JobAdmit{Job: id, Admissions: r.Admissions}}}, startEntry(id), commit}
}

func throughSnapshot(t rapid.TB, c *FSM) *FSM {
	b, err := proto.Marshal(c.State())
	if c = newFSM(); err == nil {
		err = c.Restore(io.NopCloser(bytes.NewReader(b)))
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func formatSweepTable(s *api.SweepRecord) (text string) {
	for _, t := range s.Trials {
		text += fmt.Sprintf("%s %d, ", strings.ToLower(strings.TrimPrefix(t.Outcome.String(), "OUTCOME_")), t.Epochs)
	}
	return text + fmt.Sprint("winner ", s.Winner)
}

func TestSweepIgnoresTiming(t *testing.T) {
	correct := map[string]uint32{"s1": 1, "s2": 3, "s3": 6, "s4": 3, "s5": 5, "s6": 3}
	for metric, want := range map[string]string{
		"accuracy": "stopped 1, finished 4, failed 1, stopped 2, finished 4, stopped 1, winner 5",
		"loss":     "finished 4, finished 4, stopped 1, stopped 2, stopped 1, stopped 2, winner 1",
	} {
		t.Run(metric, func(t *testing.T) {
			skip.Case(t, metric == "accuracy")
			property.Check(t, func(t *rapid.T) {
				c := sweepFSM(partEntry("s", metric, 0, 6))
				for len(c.QueuedJobs()) > 0 {
					r := rapid.SampledFrom(c.QueuedJobs()).Draw(t, "next")
					if id := r.Submit.Job; id == "s3" && r.Committed > 0 {
						give(c, append(trialSteps(r, rapid.IntRange(0, 5).Draw(t, "committed"), 6), failEntry(id))...)
					} else {
						runTrial(c, id, correct[id])
					}
					if rapid.Bool().Draw(t, "restart") {
						c = throughSnapshot(t, c)
					}
				}
				if got := formatSweepTable(c.Sweep("s")); got != want {
					t.Fatalf("by %s: %s, want %s", metric, got, want)
				}
				if r := c.Job("s4"); r.Phase != api.Phase_PHASE_FINISHED || r.Standing.StopStep != 10 {
					t.Fatalf("a stopped trial is %v with %v", r.Phase, r.Standing)
				}
			})
		})
	}
}

// The test examples prefer s2. s3 stops early at the rung, where it neither waits nor takes a place.
func TestValidationRanksTrials(t *testing.T) {
	entry := partEntry("s", "accuracy", 0, 4)
	part := entry.GetSweepPart()
	part.Last, part.Sweep.Plan.Rungs = true, []*api.Rung{{Epochs: 2, Keep: 2}}
	for i, j := range part.Jobs {
		r := toyjob.Recipe(4)
		if r.Data.Val = 10; i == 2 {
			r.EarlyStop = job.EarlyStop{Metric: job.MetricAccuracy, Patience: 1}
		}
		j.Recipe = r.Canonical()
	}
	c := sweepFSM(entry)
	validated := map[string]uint32{"s1": 5, "s2": 4, "s3": 3, "s4": 2}
	test := func(id string, model uint64, correct uint32) {
		give(c, checkpointEntry(id, model))
		give(c, trialSteps(c.Job(id), 1, correct)[2], finishEntry(id, model+1))
	}
	give(c, trialSteps(c.Job("s3"), 10, validated["s3"])...)
	if r := c.Job("s3"); TrialWaitsAtRung(r) || r.Standing.StopStep != 10 {
		t.Fatalf("a trial that stops early at a rung: held %v, %v", TrialWaitsAtRung(r), r.Standing)
	}
	test("s3", 10, 2)
	for _, id := range []string{"s1", "s2", "s4"} {
		runTrial(c, id, validated[id])
	}
	for id, correct := range map[string]uint32{"s1": 1, "s2": 6} {
		give(c, trialSteps(c.Job(id), 10, validated[id])...)
		test(id, 20, correct)
	}
	s := c.Sweep("s")
	if got, want := formatSweepTable(s), "finished 4, finished 4, finished 2, stopped 2, winner 1"; got != want {
		t.Fatalf("%s, want %s", got, want)
	}
	for i, want := range []float64{0.1, 0.6, 0.2, 0} {
		if got := s.Trials[i]; got.TestAccuracy != want || got.Tested() != (want > 0) || got.Validation.Accuracy != float64(validated[got.Job])/10 {
			t.Errorf("%v, want test accuracy %v", got, want)
		}
	}
}

func TestSweepIsSubmittedWholeOrNotAtAll(t *testing.T) {
	part := func(id string, first int) *api.Entry { return partEntry(id, "loss", first, 2) }
	for name, test := range map[string]struct {
		entries []*api.Entry
		jobs    int
	}{
		"cut short": {[]*api.Entry{part("a", 0), part("a", 2)}, 0},
		"a gap":     {[]*api.Entry{part("a", 0), part("a", 4)}, 0},
		"mixed":     {[]*api.Entry{part("a", 0), part("b", 2), part("a", 4)}, 0},
		"ID taken":  {[]*api.Entry{submitEntry("a6"), part("a", 0), part("a", 2), part("a", 4)}, 1},
		"retried":   {[]*api.Entry{part("a", 0), part("a", 2), part("a", 0), part("a", 2), part("a", 4), part("a", 4)}, 6},
	} {
		c := sweepFSM()
		for _, e := range test.entries {
			give(c, e)
			c = throughSnapshot(t, c)
		}
		if len(c.Jobs()) != test.jobs || len(c.Sweeps()) != test.jobs/6 {
			t.Errorf("%s: %d jobs and %d sweeps, want %d jobs", name, len(c.Jobs()), len(c.Sweeps()), test.jobs)
		}
	}
}

func TestSweepAndItsUsers(t *testing.T) {
	remove := func(ids ...string) *api.Entry {
		return &api.Entry{Body: &api.Entry_JobDelete{JobDelete: &api.JobDelete{Jobs: ids}}}
	}
	c := sweepFSM(partEntry("s", "loss", 0, 6), pauseEntry("s6", 0))
	for i := range uint32(5) {
		runTrial(c, fmt.Sprint("s", i+1), i)
	}
	if got := c.RungWaitReason(c.Job("s1")); got != "waiting for 1 of the trials of sweep s to finish epoch 1; job s6 is paused" {
		t.Error(got)
	}
	give(c, pauseEntry("s1", 0), pauseEntry("s5", 0), cancelEntry("s6"), remove("s5", "s6"))
	if len(c.Jobs()) != 6 || len(c.QueuedJobs()) != 3 {
		t.Errorf("%d jobs, %d in the queue: want 6 and 3", len(c.Jobs()), len(c.QueuedJobs()))
	}
	give(c, &api.Entry{Body: &api.Entry_SweepCancel{SweepCancel: &api.SweepCancel{Sweep: "s"}}}, remove("s1", "s2", "s4", "s5", "s6"))
	if got := formatSweepTable(c.Sweep("s")); got != "cancelled 1, cancelled 1, cancelled 1, cancelled 1, stopped 1, cancelled 0, winner 0" {
		t.Error(got)
	}
	if give(c, remove("s3")); c.Sweep("s") != nil || len(c.Sweeps()) > 0 {
		t.Error("the sweep outlives its last trial")
	}
}
