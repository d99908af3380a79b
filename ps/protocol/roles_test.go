package protocol

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"convoy/api"
	"convoy/gradient"
	"convoy/internal/cluster/bus"
	"convoy/job"
	"convoy/test/toyjob"
)

// takeSteps runs steps in which a worker takes some time for an example, and the rest takes overhead for
// each worker with blocks.
func (s *story) takeSteps(steps int, computes func(id string) time.Duration, overhead time.Duration) {
	for range steps {
		plan := slices.Clone(s.m.leader.scheduler.plan.assignment)
		longest := time.Duration(0)
		for _, a := range plan {
			longest = max(longest, computes(a.WorkerID)*time.Duration(s.m.leader.scheduler.exampleCount(a.Blocks)))
		}
		s.pass(longest + time.Duration(len(plan))*overhead)
		for _, a := range plan {
			for _, node := range a.Blocks {
				r := s.result(a.WorkerID, node, false)
				r.GetPartial().ComputeNanos = uint64(computes(a.WorkerID)) * uint64(r.GetPartial().Examples)
				s.step(r)
			}
		}
	}
}

func computing(d time.Duration) func(string) time.Duration {
	return func(string) time.Duration { return d }
}

// roles says which workers have blocks, and which stand by.
func (s *story) roles() string {
	var active []string
	for _, a := range s.m.leader.scheduler.plan.assignment {
		active = append(active, a.WorkerID)
	}
	return fmt.Sprint(active, s.m.leader.scheduler.plan.standbyWorkers)
}

func (s *story) expectRoles(when, want string) {
	s.t.Helper()
	if got := s.roles(); got != want {
		s.t.Errorf("%s: with blocks and standing by are %s, want %s\n%s", when, got, want, strings.Join(s.notes, "\n"))
	}
}

// twoBlocks is a recipe with two micro-batches and some stages. The toy network's head has 12 of its
// 40 parameters, so three of its gradients are smaller than the parameters.
func twoBlocks(stages ...job.Stage) job.Recipe {
	r := toyjob.Recipe(2)
	r.Epochs, r.Schedule.WarmupSteps, r.Stages = 200, 0, stages
	return r
}

func headFor(epochs float32) job.Stage {
	return job.Stage{Epochs: epochs, Freeze: []string{gradient.Backbone}}
}

func TestWorkersBeyondTheBlocksStandBy(t *testing.T) {
	for want, change := range map[string]func(*api.JobSubmit){
		"[w1 w2] [w3 w4 w5]": nil,
		"[w1 w2] [w4 w5]":    func(s *api.JobSubmit) { s.WorkersMin = 3 },
		"[w1 w2] [w5]":       func(s *api.JobSubmit) { s.Audit = 1 },
	} {
		s := newStoryOf(t, twoBlocks(), 5, change)
		s.expectRoles("before the first step", want)
		if says := s.m.ScalingSummary(); says != "more workers need more micro_batches (--plan-for)" {
			t.Errorf("the status says %q", says)
		}
	}
}

func TestSpareWorkersReplaceOthers(t *testing.T) {
	s := newStoryOf(t, twoBlocks(), 4, nil)
	s.workers = s.workers[1:]
	s.pass(400 * time.Millisecond)
	s.expectRoles("without w1", "[w2 w3] [w4]")

	s.workers = append(s.workers, "w0")
	s.pass(100 * time.Millisecond)
	s.expectRoles("with a new worker", "[w2 w3] [w0 w4]")

	s.takeSteps(50, func(id string) time.Duration {
		if id == "w2" {
			return 60 * time.Millisecond
		}
		return 20 * time.Millisecond
	}, 0)
	s.expectRoles("with a slow w2", "[w0 w3] [w2 w4]")
}

func TestAWorkerThatJoinsLateFetchesNoState(t *testing.T) {
	s := newStoryOf(t, twoBlocks(), 2, nil)
	loading := hello("w3", 0)
	loading.GetHello().Ready = false
	s.step(loading)
	s.step(Tick{})
	s.expectRoles("while w3 loads the job", "[w1 w2] [w3]")
}

func TestATrivialStageTakesOneWorker(t *testing.T) {
	const brief, overhead = 10 * time.Microsecond, 300 * time.Microsecond
	s := newStoryOf(t, twoBlocks(headFor(20), job.Stage{}), 4, nil)
	s.expectRoles("before the features are computed", "[w1 w2] []")
	s.extraction = &api.Extraction{Total: 1 << 30}
	s.takeSteps(1, computing(time.Minute), overhead)
	s.extraction = nil
	s.expectRoles("after the first step", "[w1 w2] [w3 w4]")
	if speed := s.m.workers["w1"].speed.trainSecondsPerExample; speed != 0 {
		t.Errorf("the first step has given w1 a speed of %g s", speed)
	}
	s.takeSteps(40, computing(brief), overhead)
	s.expectRoles("after 40 steps", "[w1] [w2 w3 w4]")
	if says := s.m.ScalingSummary(); !strings.HasPrefix(says, "1 worker is as fast as 2") {
		t.Errorf("the status says %q", says)
	}
	left := func() int {
		step := s.m.trainState.Step()
		return s.m.job.Recipe.StageAt(0).End - s.m.job.StepSequence.TrainingBefore(step)
	}
	for left() > 3 {
		s.takeSteps(1, computing(brief), overhead)
	}
	s.expectRoles("shortly before the next stage", "[w1] [w3 w4]")
	for s.m.job.Recipe.StageAt(s.m.trainState.Step()).Index == 0 {
		s.takeSteps(1, computing(brief), overhead)
	}
	s.expectRoles("in the next stage", "[w1 w2] [w3 w4]")
}

// A worker keeps its state if following the rest of a stage costs less than fetching it.
func TestTheReserveFollowsACheapStage(t *testing.T) {
	r := twoBlocks(headFor(20), job.Stage{})
	r.Model = toyjob.Deep
	s := newStoryOf(t, r, 4, nil)
	s.takeSteps(40, func(id string) time.Duration { // w2 seems slow, but its state is worth more
		if id == "w2" {
			return 20 * time.Microsecond
		}
		return 5 * time.Microsecond
	}, 300*time.Microsecond)
	s.expectRoles("after 40 steps", "[w1] [w3 w4]")
}

// A head's gradients pass through the leader, but the links are probed for the all-reduce of a later stage.
func TestProbesTakeThePathOfTheLargestGradients(t *testing.T) {
	for minFloats, wantDirect := range map[int]bool{2 * toyjob.Floats: true, 3 * toyjob.Floats: false} {
		l := newStoryOf(t, twoBlocks(headFor(20), job.Stage{}), 2, nil).m.leader
		l.reduction.policy.minTotalGradientFloats = minFloats
		l.chooseAllReduceLayout(0)
		if s := &l.scheduler; !s.leaderMustSum || s.leaderMustSumInAllStages == wantDirect {
			t.Errorf("with all-reduce from %d floats, the leader sums the head: %t; all stages: %t", minFloats, s.leaderMustSum, s.leaderMustSumInAllStages)
		}
	}
}

// The row lets a sole worker begin the next step. With its old plan, it would compute the shares of all workers.
func TestASoleWorkerGetsTheNextStagesPlanBeforeItsRow(t *testing.T) {
	const brief, overhead = 10 * time.Microsecond, 300 * time.Microsecond
	s := newStoryOf(t, twoBlocks(headFor(20), job.Stage{}), 2, nil)
	for !s.m.leader.isLastStepOfStage(s.m.trainState.Step()) {
		s.takeSteps(1, computing(brief), overhead)
	}
	s.expectRoles("in the head's last step", "[w1] []")
	s.m.workers["w1"].Heartbeat.OwnSum = true
	var got []string
	for _, a := range s.sends("w1", 0, 2) {
		switch send, _ := a.(Send); {
		case send.Subject != bus.WorkerInboxSubject(simCluster, "w1"):
		case send.Message.GetPlan() != nil:
			got = append(got, "plan")
		case send.Message.GetRow() != nil:
			got = append(got, "row")
		}
	}
	s.expect("w1's messages", got, []string{"plan", "row"})
}

// Workers wait for a plan at the start of a stage, so the leader must send one even if it is the same.
func TestEveryStageGetsAPlan(t *testing.T) {
	s := newStoryOf(t, twoBlocks(headFor(3), job.Stage{}), 1, nil)
	for !s.m.leader.isLastStepOfStage(s.m.trainState.Step()) {
		s.takeSteps(1, computing(time.Millisecond), time.Millisecond)
	}
	firstOfStage := uint64(s.m.trainState.Step() + 1)
	isPlanOfStage := func(a Action) bool {
		send, _ := a.(Send)
		return send.Message.GetPlan().GetStep() == firstOfStage
	}
	if !slices.ContainsFunc(s.sends("w1", 0, 2), isPlanOfStage) {
		t.Errorf("no plan for step %d was sent", firstOfStage)
	}
}
