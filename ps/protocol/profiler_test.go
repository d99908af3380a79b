package protocol

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"convoy/api"
	"convoy/internal/numeric/tree"
	"convoy/test/toyjob"
)

func TestTimingDividesAStep(t *testing.T) {
	s := newStory(t, 2, nil)
	for range 12 {
		for i, id := range s.workers {
			s.pass(20 * time.Millisecond)
			r := s.result(id, tree.Node{Low: 2 * i, High: 2*i + 2}, false)
			r.GetPartial().ComputeNanos = uint64(15 * time.Millisecond)
			s.step(r)
		}
	}
	var got []string
	for _, w := range s.m.AverageStepTiming().Workers {
		got = append(got, fmt.Sprintf("%.3f %.3f %.3f %s", w.ComputeSeconds, w.SendSeconds, w.WaitSeconds, w.WaitsFor))
	}
	s.expect("compute, send, wait", got, []string{"0.015 0.005 0.020 w2", "0.015 0.025 0.000 "})
}

// slowLogStep lets the only worker finish a step, just before r3 acknowledges the previous one.
// The Raft log commits only if logLags is true, and then makes the step wait for 300 ms.
func (s *story) slowLogStep(logLags bool) {
	n := s.m.trainState.Step()
	if logLags {
		s.now += maxCommitLag
	}
	for _, ev := range []Event{
		hello("w1", uint64(n)), s.result("w1", tree.Node{High: 4}, false),
		Continue{},
		AckEvent(&api.Ack{Job: toyjob.ID, Replica: "r3", Received: uint64(n), Applied: uint64(n)}),
		Continue{},
	} {
		s.now += time.Millisecond
		s.m.Step(s.now, ev)
	}
	if logLags {
		s.now += 300 * time.Millisecond
		s.appended(&api.Entry{Body: &api.Entry_StepCommit{StepCommit: &api.StepCommit{First: uint64(n)}}})
		s.m.Step(s.now, hello("w1", uint64(n)))
		s.m.Step(s.now, Continue{})
	}
	if s.m.trainState.Step() != n+1 {
		s.t.Fatalf("step %d is not published", n)
	}
}

func TestLateAcksDoNotHideASlowLog(t *testing.T) {
	s := newStory(t, 1, nil)
	for step := range 18 {
		s.slowLogStep(step%4 == 3)
	}
	if got := s.m.AverageStepTiming(); got.HeldBy != "" || got.HoldSeconds < 0.05 {
		t.Errorf("want a wait for the log: %v", got)
	}
}

func TestASlowCoordinatorBesideADeadOneIsNamed(t *testing.T) {
	for _, by := range []adders{leaderAdds, workersAdd} {
		u := clusterShape{replicas: 3, microBatches: 8, steps: 1200, by: by}.start(t, 1, usualKind, usualKind)
		u.pass(u.repairedAt + time.Second)
		u.slowCoordinators([]float64{1, 25, 1})
		leader := slices.Index(u.replicas, u.leader())
		slow, dead := u.replicas[(leader+1)%3], u.replicas[(leader+2)%3]
		dead.crash(time.Hour)
		u.pass(20 * time.Second)
		for range 10 {
			u.pass(time.Second)
			why := u.why().Why
			namesBoth := strings.Contains(why, "coordinators ("+slow.id+")") && strings.Contains(why, dead.id+" does not respond")
			if !namesBoth || strings.Contains(why, "disk") {
				t.Fatalf("%s is slow and %s is dead, but: %s", slow.id, dead.id, why)
			}
		}
	}
}
