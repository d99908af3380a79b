package protocol

import (
	"slices"
	"strings"
	"testing"
	"time"

	"convoy/api"
	"convoy/internal/lists"
	"convoy/ps/division"
)

// runFor runs steps for some time. Their arithmetic takes 80 ms, divided among the workers,
// and each worker adds overhead.
func (s *story) runFor(d, overhead time.Duration) {
	for end := s.now + d; s.now < end; {
		plan := slices.Clone(s.m.leader.scheduler.plan.assignment)
		n := time.Duration(len(plan))
		computes := func(a division.WorkerShare) time.Duration {
			return 80 * time.Millisecond * time.Duration(s.m.leader.scheduler.exampleCount(a.Blocks)) / time.Duration(s.m.job.Recipe.Batch)
		}
		s.pass(slices.Max(lists.Map(plan, computes)) + n*overhead)
		for _, a := range plan {
			for _, node := range a.Blocks {
				r := s.result(a.WorkerID, node, false)
				r.GetPartial().ComputeNanos = uint64(computes(a))
				s.step(r)
			}
		}
	}
}

func TestJobsTakeTheWorkersThatHelp(t *testing.T) {
	for name, c := range map[string]struct {
		overhead time.Duration
		least    uint32
		workers  int
		says     string
	}{
		"all help":      {5 * time.Millisecond, 0, 4, "4 workers are 1.14 times as fast as 2; a step takes 42.0 ms"},
		"half of them":  {10 * time.Millisecond, 0, 2, "2 workers are as fast as 4: batch 10 is small for this network; a step takes 57"},
		"one is enough": {50 * time.Millisecond, 0, 1, "1 worker is as fast as 4"},
		"workers.min":   {50 * time.Millisecond, 4, 4, "a step takes 22"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newStory(t, 4, func(submit *api.JobSubmit) { submit.WorkersMin = c.least })
			s.runFor(45*time.Second, c.overhead)
			if n, _ := s.m.WorkerCountAndWaitReason(); n != c.workers || !strings.HasPrefix(s.m.ScalingSummary(), c.says) {
				t.Errorf("%d workers, %q; want %d, %q", n, s.m.ScalingSummary(), c.workers, c.says)
			}
		})
	}
}

// A job gives its reserve to other jobs, and asks for it again only when a new measurement is due.
func TestTheReserveIsForOtherJobs(t *testing.T) {
	s := newStory(t, 4, nil)
	s.runFor(25*time.Second, 50*time.Millisecond)
	for _, id := range s.workers[1:] {
		s.step(WorkerRevoked{id})
	}
	s.workers = s.workers[:1]
	s.pass(time.Second)
	if got := describeJob(s.m.jobRecord, s.m).MaxUsefulWorkers; got != 1 {
		t.Errorf("the job asks for %d workers, but one is as fast", got)
	}
	s.now += 5 * time.Minute
	s.pass(time.Second)
	if got := describeJob(s.m.jobRecord, s.m).MaxUsefulWorkers; got != 4 {
		t.Errorf("much later it asks for %d workers, want 4", got)
	}
}

func TestTheReserveReplacesALostWorker(t *testing.T) {
	s := newStory(t, 4, nil)
	s.runFor(25*time.Second, 50*time.Millisecond)
	only := s.m.leader.scheduler.plan.assignment[0].WorkerID
	s.workers = slices.DeleteFunc(s.workers, func(id string) bool { return id == only })
	s.pass(400 * time.Millisecond)
	if got := s.m.leader.scheduler.plan.eligibleWorkers; len(got) != 1 || got[0] == only {
		t.Errorf("without %s the plan is for %v", only, got)
	}
}
