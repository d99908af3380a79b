package protocol

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/ps/wire"
	"convoy/test/toyjob"
)

func auditAll(s *api.JobSubmit) { s.Audit = 1 }

// next publishes the current step with right results of all workers, so that the next one
// is audited from its start.
func (s *story) next() (actions []Action) {
	s.t.Helper()
	step := s.m.trainState.Step()
	for range 5 {
		for _, id := range s.workers {
			for _, n := range []tree.Node{{Low: 0, High: 1}, {Low: 1, High: 2}, {Low: 0, High: 2}, {Low: 2, High: 4}} {
				actions = append(actions, s.step(s.result(id, n, false))...)
				if s.m.trainState.Step() > step {
					return actions
				}
			}
		}
		actions = append(actions, s.pass(wire.TickInterval)...)
	}
	s.t.Fatalf("step %d does not end: %q", step, s.notes)
	return nil
}

// endOf returns the entry that ends the job, or nil.
func endOf(actions []Action) *api.Entry {
	for _, a := range actions {
		if p, ok := a.(Propose); ok && (p.Entry.GetJobFailed() != nil || p.Entry.GetJobSuspect() != nil) {
			return p.Entry
		}
	}
	return nil
}

// With audit: 1 a second worker is asked for every block immediately, and the step is
// published when two agree on each.
func TestAuditsCompareEveryBlock(t *testing.T) {
	s := newStory(t, 2, auditAll)
	got := s.next()
	s.pass(wire.TickInterval)
	s.expect("w1 computes w2's too", wants(got, "w1"), []string{"[2,4)*"})
	s.expect("w2 computes w1's too", wants(got, "w2"), []string{"[0,2)*"})
	s.sends("w1", 0, 2)
	s.sends("w2", 2, 4)
	s.publishesNothing("before the copies", s.sends("w1", 2, 4))
	if row := s.publishes(s.sends("w2", 0, 2)); row.Audited != 2 || told(row.Workers, row.Shares) != "w1 [0,2) w2 [2,4) " {
		t.Errorf("%d audited, %s", row.Audited, told(row.Workers, row.Shares))
	}
}

// With audit: 1 a single worker waits for a second one, and the status says so.
func TestAuditOfAllWaitsForASecondWorker(t *testing.T) {
	s := newStory(t, 1, auditAll)
	s.publishesNothing("nobody to compare with", s.sends("w1", 0, 4))
	s.publishesNothing("nobody to compare with", s.pass(20*time.Second))
	if _, waits := s.m.WorkerCountAndWaitReason(); !strings.Contains(waits, "waiting for a second worker to compute micro-batches [0,4) of step 0 too") {
		t.Errorf("it waits: %q", waits)
	}
	s.workers = append(s.workers, "w2")
	s.expect("w2 has come", wants(s.pass(2*wire.TickInterval), "w2"), []string{"[0,4)*"})
	s.publishes(s.sends("w2", 0, 4))
}

// With a smaller audit, a step waits no longer than a second result takes.
func TestAuditsOfSomeAreGivenUp(t *testing.T) {
	s := newStory(t, 2, func(s *api.JobSubmit) { s.Audit = 0.9999 })
	s.pass(20 * time.Millisecond)
	s.sends("w1", 0, 2)
	s.publishesNothing("copies are asked for", s.sends("w2", 2, 4))
	row := s.publishes(s.pass(unknownSpeedStragglerTimeout + 2*wire.TickInterval))
	if row.Audited != 0 {
		t.Errorf("%d audited", row.Audited)
	}
}

// If both results of an audited block are lost, the audit is given up, and its worker is
// asked for the block again.
func TestLostResultsOfAGivenUpAudit(t *testing.T) {
	s := newStory(t, 2, func(s *api.JobSubmit) { s.Audit = 0.9999 })
	s.next()
	s.sends("w2", 2, 4)
	s.pass(4 * unknownSpeedStragglerTimeout)
	if c := s.m.leader.redundancy.findCheck(tree.Node{Low: 0, High: 2}); c == nil || !c.isClosed() {
		t.Fatal("the audit of [0,2) is not given up")
	}
	s.expect("its own is lost", s.idles("w1"), []string{"[0,2)"})
	s.publishes(s.sends("w1", 0, 2))
}

// The audited share of the blocks is the requested one, and each time the same blocks.
func TestAuditedShare(t *testing.T) {
	s := newStory(t, 1, func(s *api.JobSubmit) { s.Audit = 0.25 })
	count := 0
	for step := range 1000 {
		s.m.leader.redundancy.results = newStepResults(job.Sequence{Train: 40000, Test: 5, Epochs: 1, Batch: 10, MicroBatches: 4}, step, s.m.trainState.GradientLayout())
		for _, n := range tree.Cover(1, 4) {
			if s.m.leader.redundancy.isSelectedForAudit(n) {
				count++
			}
		}
	}
	if count < 400 || count > 600 {
		t.Errorf("%d of 2000 blocks are audited, want about 500", count)
	}
}

// Of three workers, the odd one is quarantined: its results are dropped, others compute
// its blocks, and the step ends with the right gradient.
func TestTheOddOneIsQuarantined(t *testing.T) {
	s := newStory(t, 3, auditAll)
	s.next()
	chain := s.trueChain()
	s.sendsWrong("w1", 0, 1) // [0,1) [1,2) [2,4)
	s.sends("w2", 1, 2)
	s.sends("w3", 2, 4)
	var second, third string
	for _, id := range []string{"w2", "w3"} {
		if s.m.leader.results.wantedRedundantCopies[resultKey{id, tree.Node{Low: 0, High: 1}}] {
			second = id
		} else {
			third = id
		}
	}
	got := s.sends(second, 0, 1)
	s.expect("a third worker is asked", wants(got, third), []string{"[0,1)*"})
	s.publishesNothing("before it has answered", got)
	got = s.sends(third, 0, 1)
	if got := s.m.leader.scheduler.plan.assignment.String(); strings.Contains(got, "w1") {
		t.Errorf("the plan still has w1: %s", got)
	}
	if why, is := s.m.cfg.Quarantined.Has("w1", s.m.workers["w1"]); !is || !strings.Contains(why, "its sum of micro-batches [0,1) of step 1 differs from that of w2 and w3") {
		t.Errorf("w1 is quarantined: %v, %q", is, why)
	}
	s.step(s.result("w1", tree.Node{Low: 2, High: 4}, true)) // is not listened to
	for s.m.trainState.Step() == 1 {
		for _, id := range []string{"w2", "w3"} {
			for _, n := range []tree.Node{{Low: 1, High: 2}, {Low: 0, High: 2}, {Low: 2, High: 4}} {
				if s.m.trainState.Step() == 1 {
					got = append(got, s.step(s.result(id, n, false))...)
				}
			}
		}
		got = append(got, s.pass(wire.TickInterval)...)
	}
	if s.m.trainState.ChainHash() != chain {
		t.Error("the step ends with another result than the true one")
	}
	heads := bodies[*api.Envelope_Head](s.pass(leaderHeartbeatInterval))
	if len(heads) == 0 || len(heads[0].Head.Quarantined) != 1 || heads[0].Head.Quarantined[0].Worker != "w1" {
		t.Errorf("the other replicas hear %v", heads)
	}
	again := hello("w1", 2)
	again.GetHello().Incarnation = "another start"
	s.now += workerNameReuseDelay
	s.step(again)
	if _, is := s.m.cfg.Quarantined.Has("w1", s.m.workers["w1"]); is {
		t.Error("a new start of w1 is still in quarantine")
	}
}

// Results that differ hold up a step without an audit too: here the second one is that of
// a helper.
func TestABackupCopyThatDiffers(t *testing.T) {
	s := newStory(t, 3, nil) // [0,1) [1,2) [2,4)
	s.next()
	s.pass(20 * time.Millisecond)
	s.sends("w3", 2, 4)
	s.pass(minStragglerTimeout + wire.TickInterval)
	s.sends("w3", 0, 1)
	s.expect("w2 decides", wants(s.sendsWrong("w1", 0, 1), "w2"), []string{"[0,1)*"})
	s.publishesNothing("w1 and w3 differ", s.sends("w2", 1, 2))
	s.publishes(s.sends("w2", 0, 1))
	if _, is := s.m.cfg.Quarantined.Has("w1", s.m.workers["w1"]); !is {
		t.Error("w1 is not quarantined")
	}
}

// The job ends as suspect if two results differ and there is no third, or if three all
// differ.
func TestUndecidedCopiesEndTheJob(t *testing.T) {
	two := newStory(t, 2, auditAll)
	two.next()
	two.sends("w1", 0, 2)
	two.sendsWrong("w2", 0, 2)
	if e := endOf(two.pass(tieBreakTimeout - time.Second)); e != nil {
		t.Errorf("ended too early: %v", e)
	}
	if _, waits := two.m.WorkerCountAndWaitReason(); !strings.Contains(waits, "w1 and w2 computed different sums of micro-batches [0,2): waiting for a third worker") {
		t.Errorf("it waits: %q", waits)
	}
	e := endOf(two.pass(2 * time.Second))
	if e.GetJobSuspect().GetStep() != 1 || !strings.Contains(e.GetJobSuspect().GetEvidence(), "there was no third worker") {
		t.Errorf("two: %v", e)
	}

	three := newStory(t, 3, auditAll)
	three.next()
	n := tree.Node{Low: 0, High: 1}
	three.sends("w1", 0, 1)
	var asked []string
	for _, id := range []string{"w2", "w3"} {
		if three.m.leader.results.wantedRedundantCopies[resultKey{id, n}] {
			asked = append(asked, id)
		}
	}
	three.sendsWrong(asked[0], 0, 1)
	other := slices.DeleteFunc([]string{"w2", "w3"}, func(id string) bool { return id == asked[0] })[0]
	third := three.result(other, n, true)
	third.Data[0]++
	e = endOf(three.step(third))
	if e.GetJobSuspect() == nil || !strings.Contains(e.GetJobSuspect().Evidence, "no two agree") || !strings.Contains(e.GetJobSuspect().Evidence, "submit the job again") {
		t.Errorf("three: %v", e)
	}
}

// inLogAs has the log say that step 0 was committed, with this chain.
func (s *story) inLogAs(chain digest.Sum) {
	s.m.jobRecord.Committed = 1
	s.m.cfg.CommittedChainHashAfter = func(int) (digest.Sum, bool) { return chain, true }
}

// trueChain is the chain after the machine's step.
func (s *story) trueChain() digest.Sum {
	data, sums := toyjob.Partial(s.m.job, s.m.trainState.Step(), tree.Node{Low: 0, High: s.m.job.Recipe.MicroBatches}, s.m.trainState.State().Params)
	row, _ := s.m.trainState.AverageGradient(data, nil, sums)
	return digest.Sum(row.ChainNext)
}

// If a step is computed again and differs from the log, others compute it too, and the log
// tells which worker is wrong.
func TestTheLogTellsWhoIsWrong(t *testing.T) {
	s := newStory(t, 2, nil)
	s.inLogAs(s.trueChain())
	s.sendsWrong("w1", 0, 2)
	got := s.sends("w2", 2, 4)
	s.publishesNothing("it differs from the log", got)
	got = append(got, s.pass(wire.TickInterval)...)
	s.expect("w1 computes w2's", wants(got, "w1"), []string{"[2,4)*"})
	s.expect("w2 computes w1's", wants(got, "w2"), []string{"[0,2)*"})
	s.publishesNothing("half of it", s.sends("w1", 2, 4))
	row := s.publishes(s.sends("w2", 0, 2))
	if chain := s.trueChainOf(row); !chain {
		t.Error("the step ends with another result than the log's")
	}
	if _, is := s.m.cfg.Quarantined.Has("w1", s.m.workers["w1"]); !is {
		t.Errorf("w1 is not quarantined: %q", s.notes)
	}
}

func (s *story) trueChainOf(r *api.StepRow) bool {
	want, _ := s.m.cfg.CommittedChainHashAfter(int(r.Step))
	return string(want[:]) == string(r.ChainNext)
}

// Two independent computations that both differ from the log end the job.
func TestALogThatCannotBeReproduced(t *testing.T) {
	s := newStory(t, 2, nil)
	s.inLogAs(digest.Of([]byte("another")))
	s.sends("w1", 0, 2)
	s.sends("w2", 2, 4)
	s.pass(wire.TickInterval)
	s.sends("w2", 0, 2)
	e := endOf(s.sends("w1", 2, 4))
	if e.GetJobSuspect() == nil || !strings.Contains(e.GetJobSuspect().Evidence, "the log has") {
		t.Errorf("it ends: %v, notes %q", e, s.notes)
	}
	alone := newStory(t, 1, nil)
	alone.inLogAs(digest.Of([]byte("another")))
	alone.sends("w1", 0, 4)
	if e := endOf(alone.pass(tieBreakTimeout - second)); e != nil {
		t.Errorf("a worker alone ends the job too early: %v", e)
	}
	if e := endOf(alone.pass(2 * second)); e.GetJobSuspect() == nil || !strings.Contains(e.GetJobSuspect().Evidence, "there was no second worker") {
		t.Errorf("a worker alone: %v", e)
	}
}

// If a step is not finite, others compute it too before the job fails, since a machine may
// be wrong. A single worker is believed.
func TestAGradientThatIsNotFinite(t *testing.T) {
	s := newStory(t, 3, nil) // [0,1) [1,2) [2,4)
	s.next()
	s.pass(wire.TickInterval)
	bad := s.result("w1", tree.Node{Low: 0, High: 1}, false)
	bad.Data[3] = float32(math.Inf(1))
	s.step(bad)
	s.sends("w2", 1, 2)
	got := append(s.sends("w3", 2, 4), s.pass(wire.TickInterval)...)
	if e := endOf(got); e != nil {
		t.Fatalf("the job ends at once: %v", e)
	}
	var rows []*api.StepRow
	for _, id := range []string{"w2", "w3", "w2", "w1"} {
		for _, n := range []tree.Node{{Low: 0, High: 1}, {Low: 2, High: 4}, {Low: 1, High: 2}} {
			if s.m.trainState.Step() == 1 {
				rows = append(rows, closing(s.step(s.result(id, n, false)))...)
			}
		}
	}
	if _, is := s.m.cfg.Quarantined.Has("w1", s.m.workers["w1"]); !is || len(rows) != 1 {
		t.Errorf("w1 in quarantine: %v, %d rows; %q", is, len(rows), s.notes)
	}

	alone := newStory(t, 1, nil)
	bad = alone.result("w1", tree.Node{Low: 0, High: 4}, false)
	bad.Data[3] = float32(math.NaN())
	alone.step(bad)
	if e := endOf(alone.pass(2 * wire.TickInterval)); !strings.Contains(e.GetJobFailed().GetReason(), "diverged at step 0") {
		t.Errorf("a worker alone: %v", e)
	}
}
