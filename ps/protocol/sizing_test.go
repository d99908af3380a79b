package protocol

import (
	"slices"
	"strings"
	"testing"
	"time"

	"convoy/api"
)

// runFor runs steps for some time. Their arithmetic takes 80 ms, divided among the workers,
// and each worker adds overhead.
func (s *story) runFor(d, overhead time.Duration) {
	for end := s.now + d; s.now < end; {
		plan := slices.Clone(s.m.lead.schedule.plan.assigned)
		n := time.Duration(len(plan))
		s.pass(80*time.Millisecond/n + n*overhead)
		for _, a := range plan {
			for _, node := range a.Blocks {
				r := s.result(a.Worker, node, false)
				r.GetPartial().ComputeNanos = uint64(80 * time.Millisecond / n)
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
		"all help":      {5 * time.Millisecond, 0, 4, "4 workers are 1.25 times as fast as 2; a step takes 40.0 ms"},
		"half of them":  {10 * time.Millisecond, 0, 2, "2 workers are as fast as 4: batch 10 is small for this network; a step takes 60.0 ms"},
		"one is enough": {50 * time.Millisecond, 0, 1, "1 worker is as fast as 4"},
		"workers.min":   {50 * time.Millisecond, 4, 4, "a step takes 220.0 ms"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t, 4, func(submit *api.JobSubmit) { submit.WorkersMin = c.least })
			s.runFor(25*time.Second, c.overhead)
			if n, _ := s.m.Planned(); n != c.workers || !strings.HasPrefix(s.m.Scaling(), c.says) {
				t.Errorf("%d workers, %q; want %d, %q", n, s.m.Scaling(), c.workers, c.says)
			}
		})
	}
}

// A job gives its reserve to other jobs, and asks for it again only when a new measurement is due.
func TestTheReserveIsForOtherJobs(t *testing.T) {
	s := newStory(t, 4, nil)
	s.runFor(25*time.Second, 50*time.Millisecond)
	for _, id := range s.workers[1:] {
		s.step(Revoked{id})
	}
	s.workers = s.workers[:1]
	s.pass(time.Second)
	if got := demand(s.m.record, s.m).Helps; got != 1 {
		t.Errorf("the job asks for %d workers, but one is as fast", got)
	}
	s.now += trialEvery * sizingTime
	s.pass(time.Second)
	if got := demand(s.m.record, s.m).Helps; got != 4 {
		t.Errorf("much later it asks for %d workers, want 4", got)
	}
}

func TestTheReserveReplacesALostWorker(t *testing.T) {
	s := newStory(t, 4, nil)
	s.runFor(25*time.Second, 50*time.Millisecond)
	only := s.m.lead.schedule.plan.assigned[0].Worker
	s.workers = slices.DeleteFunc(s.workers, func(id string) bool { return id == only })
	s.pass(400 * time.Millisecond)
	if got := s.m.lead.schedule.plan.workers; !slices.Equal(got, s.workers) {
		t.Errorf("without %s the plan is for %v", only, got)
	}
}

// A trial of half as many doubles five steps. A job that ends soon cannot win them back.
func TestFewerWorkersAreTriedOnlyIfThatCanPay(t *testing.T) {
	for _, c := range []struct {
		left       int
		arithmetic time.Duration // of a step of one second
		tries      bool
	}{{7, 300 * time.Millisecond, false}, {100, 900 * time.Millisecond, false}, {100, 300 * time.Millisecond, true}, {1000, 900 * time.Millisecond, true}} {
		z := sizing{batch: 256, least: 1, most: 8, left: c.left}
		for range firstTrial * sizingSteps {
			z.add(cost{8, time.Second, c.arithmetic})
		}
		if z.trying != c.tries {
			t.Errorf("%d steps are left, with %v of arithmetic: it tries fewer: %v", c.left, c.arithmetic, z.trying)
		}
	}
}

// Workers come back from the reserve when they help again, and trials cost little.
func TestSizingFollowsChanges(t *testing.T) {
	z := sizing{batch: 256, least: 1, most: 16, left: 1000}
	run := func(steps int, overhead time.Duration) (spent time.Duration) {
		for range steps {
			n := 8
			if z.limit > 0 {
				n = z.limit
			}
			arithmetic := 8 * time.Second / time.Duration(n)
			c := cost{n, arithmetic + time.Duration(n)*overhead, arithmetic}
			z.add(c)
			spent += c.step
		}
		return spent
	}
	if run(100, 300*time.Millisecond); z.limit != 4 {
		t.Errorf("on slow links the limit is %d, want 4", z.limit)
	}
	const want = "8 workers are 2.00 times as fast as 4; a step takes 1000.0 ms, 100 % of it arithmetic; one more worker gains at most 12 %"
	if run(600, 0); z.limit != 0 || z.String() != want {
		t.Errorf("on fast links the limit is %d: %s", z.limit, &z)
	}
	if spent := run(5000, 0); spent > 5055*time.Second {
		t.Errorf("5000 steps of a second take %v", spent)
	}
}
