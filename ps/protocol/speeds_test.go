package protocol

import (
	"strings"
	"testing"
	"time"

	"convoy/api"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/ps/wire"
	"convoy/test/toyjob"
)

// Plans follow the workers' recent speeds. A worker that would slow down the others gets
// nothing, and is tried again after a while.
func TestPlansFollowTheSpeed(t *testing.T) {
	s := newStory(t, 2, nil)
	s.next()
	for _, c := range []struct {
		name  string
		each  time.Duration
		plan  string
		plans uint64
	}{
		{"equally fast", 4 * time.Millisecond, "w1 [0,2), w2 [2,4)", 0},
		{"a little slower", 5 * time.Millisecond, "w1 [0,2), w2 [2,4)", 0},
		{"three times slower", 12 * time.Millisecond, "w1 [0,1), w2 [1,4)", 1},
		{"of no use", 80 * time.Millisecond, "w2 [0,4)", 2}, // the second lets it stand by
	} {
		before := s.m.leader.scheduler.plan.version
		s.run(100, c.each)
		if got := s.m.leader.scheduler.plan.assignment.String(); got != c.plan || s.m.leader.scheduler.plan.version-before != c.plans {
			t.Errorf("%s: %s, %d plans later, want %s", c.name, got, s.m.leader.scheduler.plan.version-before, c.plan)
		}
	}
	s.run(2000, 4*time.Millisecond)
	if got := s.m.leader.scheduler.plan.assignment.String(); got != "w1 [0,2), w2 [2,4)" {
		t.Errorf("after a while: %s", got)
	}
}

// A worker that is stopped loses its blocks within a fraction of a second, and gets some
// again when it wakes. Its results of an earlier step change nothing.
func TestAStoppedWorkerIsPassedOverAndTakenBack(t *testing.T) {
	s := newStory(t, 2, nil)
	stopped, from := s.workers[:1], s.now
	zombie := s.result("w1", tree.Node{Low: 0, High: 2}, false)
	s.workers = s.workers[1:]
	for s.m.trainState.Step() < 2 {
		for _, n := range []tree.Node{{Low: 0, High: 4}, {Low: 0, High: 2}, {Low: 2, High: 4}} {
			s.step(s.result("w2", n, false))
		}
		s.pass(wire.TickInterval)
		if s.now-from > 500*time.Millisecond {
			t.Fatal("half a second after w1 was stopped the job stands")
		}
	}
	if got := s.m.leader.scheduler.plan.assignment.String(); got != "w2 [0,4)" && s.now-from > 300*time.Millisecond {
		t.Errorf("plan %s", got)
	}
	s.pass(300 * time.Millisecond)
	before := s.m.trainState.ChainHash()
	s.publishesNothing("a zombie's partial", s.step(zombie))
	if s.m.trainState.ChainHash() != before {
		t.Error("a zombie's partial moved the state")
	}
	s.workers = append(s.workers, stopped...)
	s.pass(wire.TickInterval)
	if got := s.m.leader.scheduler.plan.assignment.String(); !strings.Contains(got, "w1") {
		t.Errorf("w1 is awake, the plan is %s", got)
	}
}

// Steps of a new stage may take much longer. Nobody is late or gone for that, and the plan stays.
func TestANewStageIsMeasuredAgain(t *testing.T) {
	r := toyjob.Recipe(4)
	r.Epochs, r.Schedule.WarmupSteps, r.Stages = 200, 0, []job.Stage{{Epochs: 2}, {}}
	s := &story{t: t, m: leadingOn(t, r, 0, func(*api.JobSubmit) {}), now: wire.TickInterval, workers: []string{"w1", "w2"}}
	s.pass(wire.TickInterval)
	s.next()
	s.run(2*r.Sequence().PerEpoch()-1, 4*time.Millisecond)
	before := s.m.leader.scheduler.plan.version
	for range 2 {
		s.pass(10 * time.Second)
		s.sends("w2", 2, 4)
		s.pass(time.Second)
		s.publishes(s.sends("w1", 0, 2))
	}
	if notes := strings.Join(s.notes, "\n"); strings.Contains(notes, "late") || s.m.leader.scheduler.plan.version != before {
		t.Errorf("%d new plans, and the notes\n%s", s.m.leader.scheduler.plan.version-before, notes)
	}
}
