package protocol

import (
	"fmt"
	"testing"
	"time"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/state"
	"convoy/ps/wire"
	"convoy/test/toyjob"
)

// Workers that were heard of before a job are invited when it begins.
func TestWorkersAreCalled(t *testing.T) {
	j, record := state.NewJob(toyjob.ID, toyjob.Recipe(4)), toyRecord(toyjob.Recipe(4))
	record.Phase = api.Phase_PHASE_QUEUED
	m := NewMachine(MachineConfig{Cluster: simCluster, Self: "r1", Voters: []string{"r1"}}, j, record)
	idle := hello("w1", 0)
	idle.Job = ""
	m.Step(0, idle)
	s := toyjob.Initial(j)
	m.Step(0, InitialStateLoaded{state.NewTrainState(j, s, 0, digest.Chain0(j.RecipeHash, s.Digest()))})
	m.Step(0, BecameLeader{Term: 1})
	begun := toyRecord(toyjob.Recipe(4))
	begun.Start = &api.JobStart{}
	if plans := bodies[*api.Envelope_Plan](m.Step(0, JobRecordChanged{begun})); len(plans) != 1 {
		t.Errorf("%d plans are sent as the job begins, want that of w1", len(plans))
	}
}

// A plan stands until the workers change. One that is silent, has a problem or does not
// catch up gets nothing.
func TestPlanFollowsTheWorkers(t *testing.T) {
	m := leading(t, 0)
	now := wire.TickInterval
	want := func(what string, workers ...string) {
		t.Helper()
		m.Step(now, Tick{})
		var have []string
		for _, a := range m.leader.scheduler.plan.assignment {
			have = append(have, a.WorkerID)
		}
		if fmt.Sprint(have) != fmt.Sprint(workers) {
			t.Errorf("%s: the plan has %v, want %v", what, have, workers)
		}
	}
	want("at first", "w1")
	version := m.leader.scheduler.plan.version
	m.Step(now, hello("w2", 0))
	want("another comes", "w1", "w2")
	if m.leader.scheduler.plan.version != version+1 {
		t.Errorf("version %d after %d", m.leader.scheduler.plan.version, version)
	}
	now += 290 * time.Millisecond
	m.Step(now, hello("w2", 0))
	now += 290 * time.Millisecond
	want("w1 is silent", "w2")
	bad := hello("w2", 0)
	bad.GetHello().Problem = "no data"
	m.Step(now, hello("w3", 0))
	m.Step(now, bad)
	want("w2 has a problem", "w3")
	now += second
	want("all are silent, the plan stands", "w3")
	leaving := hello("w3", 0)
	leaving.GetHello().Leaving = true
	m.Step(now, hello("w4", 0))
	m.Step(now, leaving)
	want("w3 leaves", "w4")
	m.Step(now, bad)
	now += 310 * time.Millisecond
	m.Step(now, Tick{})
	if _, waits := m.WorkerCountAndWaitReason(); waits != "" {
		t.Errorf("a moment without workers is called %q", waits)
	}
	now += second
	m.Step(now, Tick{})
	if _, waits := m.WorkerCountAndWaitReason(); waits != "waiting for workers: 0 of 1 are ready; w2 cannot work on it: no data" {
		t.Errorf("with nobody ready the status says %q", waits)
	}
}

// A worker that says it is ready and stays behind does not hold up the others for long.
func TestWorkersThatStayBehindAreLeftOut(t *testing.T) {
	m := leading(t, 0)
	m.trainState.Apply(toyGradient(m, 1))
	now := wire.TickInterval
	for range 30 {
		now += 100 * time.Millisecond
		m.Step(now, hello("w1", 0))
		m.Step(now, hello("w2", 1))
		m.Step(now, Tick{})
	}
	if p := m.leader.scheduler.plan.assignment; len(p) != 1 || p[0].WorkerID != "w2" {
		t.Errorf("after 3 s the plan is %+v", p)
	}
	m.Step(now, hello("w1", 1))
	m.Step(now, Tick{})
	if p := m.leader.scheduler.plan.assignment; len(p) != 2 {
		t.Errorf("w1 has caught up, and the plan is %+v", p)
	}
}

// The plan answers heartbeats that do not know it, and no others.
func TestHellosAreAnswered(t *testing.T) {
	m := leading(t, 0)
	now := m.leader.scheduler.plan.version
	for _, c := range []struct {
		job     string
		plan    uint64
		term    uint64
		answers int
	}{{toyjob.ID, now, 1, 0}, {toyjob.ID, 0, 1, 1}, {toyjob.ID, now, 0, 1}, {"", 0, 0, 1}} {
		h := hello("w1", 0)
		h.Job, h.Term, h.GetHello().Plan = c.job, c.term, c.plan
		if got := bodies[*api.Envelope_Plan](m.Step(wire.TickInterval, h)); len(got) != c.answers {
			t.Errorf("job %q, plan %d, term %d: %d answers, want %d", c.job, c.plan, c.term, len(got), c.answers)
		}
	}
}

func TestOnePlanAdmitsManyWorkers(t *testing.T) {
	s := newStoryOf(t, toyjob.Recipe(128), 100, nil)
	plan := &s.m.leader.scheduler.plan
	first := plan.version
	for i := range 20 {
		s.workers = append(s.workers, fmt.Sprint("x", i))
		s.pass(wire.TickInterval)
	}
	s.pass(maxWorkerJoinDelay)
	if plans := plan.version - first; len(plan.assignment) != 120 || plans > 3 {
		t.Errorf("%d plans have admitted %d of 20 workers", plans, len(plan.assignment)-100)
	}
}
