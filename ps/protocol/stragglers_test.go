package protocol

import (
	"slices"
	"testing"
	"time"

	"convoy/internal/numeric/tree"
	"convoy/ps/wire"
)

// An idle worker computes a late block too. The first result wins, and the other one
// counts nowhere.
func TestLateBlocksAreComputedTwice(t *testing.T) {
	s := newStory(t, 2, nil)
	s.next()
	s.pass(20 * time.Millisecond)
	s.sends("w2", 2, 4)
	got := s.pass(minStragglerTimeout - 20*time.Millisecond)
	s.expect("before the floor", wants(got, "w2"), nil)
	got = s.pass(2 * wire.TickInterval)
	s.expect("w2 helps out", wants(got, "w2"), []string{"[0,2)*"})
	s.expect("once is enough", wants(s.pass(2*wire.TickInterval), "w2"), nil)
	late := s.result("w1", tree.Node{Low: 0, High: 2}, false)
	row := s.publishes(s.sends("w2", 0, 2))
	if !slices.Equal(row.Workers, []string{"w2"}) || len(row.Shares) != 2 {
		t.Errorf("the row gives %v to %v", row.Shares, row.Workers)
	}
	before := s.m.trainState.ChainHash()
	s.publishesNothing("the late copy", s.step(late))
	if s.m.trainState.ChainHash() != before || s.m.trainState.Step() != 2 {
		t.Error("the late copy moved the state")
	}
}

// A worker that is sometimes late but beats its helpers is given more time. One that they
// beat is not.
func TestHelpInVainTeachesPatience(t *testing.T) {
	s := newStory(t, 2, nil)
	s.next()
	late := func(first string) (after time.Duration) {
		if s.m.leader.scheduler.isEvaluationStep() {
			s.next()
		}
		s.m.leader.scheduler.plan.balanceCheckedAt = s.now // the plan stays
		s.m.workers["w1"].speed.trainSecondsPerExample = 0.004
		s.pass(20 * time.Millisecond)
		begun := s.now - 20*time.Millisecond
		s.sends("w2", 2, 4)
		for len(wants(s.pass(wire.TickInterval), "w2")) == 0 {
			if s.now-begun > time.Second {
				t.Fatalf("nobody helps: %q", s.notes)
			}
		}
		after = s.now - begun
		s.publishes(s.sends(first, 0, 2))
		return after
	}
	var after []time.Duration
	for _, first := range []string{"w1", "w1", "w1", "w2", "w2", "w2"} {
		after = append(after, late(first).Truncate(minStragglerTimeout))
	}
	if want := []time.Duration{1, 2, 4, 4, 2, 1}; !slices.EqualFunc(after, want, func(a, b time.Duration) bool { return a == b*minStragglerTimeout }) {
		t.Errorf("w2 helps after %v", after)
	}
}

// If the late result arrives while the step waits for something else, it is compared, and
// counted once.
func TestBothCopiesOfALateBlock(t *testing.T) {
	s := newStory(t, 3, nil) // [0,1) [1,2) [2,4)
	s.next()
	s.pass(20 * time.Millisecond)
	s.sends("w3", 2, 4)
	s.pass(minStragglerTimeout + wire.TickInterval)
	s.sends("w3", 0, 1)
	s.sends("w1", 0, 1)
	row := s.publishes(s.sends("w2", 1, 2))
	if told := told(row.Workers, row.Shares); told != "w3 [0,1) w2 [1,2) w3 [2,4) " || row.Audited != 1 {
		t.Errorf("the row has %s, %d compared", told, row.Audited)
	}
}

// The helper is the worker that should be done first, and none that still owes its block.
func TestTheFastestIdleWorkerHelps(t *testing.T) {
	s := newStory(t, 3, nil)
	s.next()
	s.pass(20 * time.Millisecond)
	s.sends("w3", 2, 4)
	s.pass(60 * time.Millisecond)
	s.sends("w2", 1, 2)
	got := s.pass(minStragglerTimeout + 200*time.Millisecond)
	s.expect("w3 is faster", wants(got, "w3"), []string{"[0,1)*"})
	s.expect("w2 is next when w3 does not deliver", wants(got, "w2"), []string{"[0,1)*"})
}
