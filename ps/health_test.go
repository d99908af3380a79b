package ps_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"convoy/api"
	"convoy/ps/health"
)

// healthStory feeds a tracker with the heartbeats of workers that compute the job "j" on one host.
type healthStory struct {
	health.Tracker
	now       time.Duration
	startedAt map[string]time.Duration // of the processes that run, by worker ID
	frozen    map[string]bool
}

func newHealthStory(workers ...string) *healthStory {
	s := &healthStory{now: time.Second, startedAt: map[string]time.Duration{}, frozen: map[string]bool{}}
	for _, id := range workers {
		s.startedAt[id] = s.now
	}
	s.pass(time.Second)
	return s
}

func (s *healthStory) heartbeat(id string, leaving bool) {
	up := uint64(s.now - s.startedAt[id])
	h := &api.Hello{Incarnation: fmt.Sprint(s.startedAt[id]), HostIds: []string{"host"}, Ready: true, UpNanos: up, ComputeNanos: up, Step: uint64(s.now / time.Second), Leaving: leaving}
	s.ObserveHeartbeat(s.now, id, h, health.Work{Job: "j", CanBlameJob: true})
}

func (s *healthStory) pass(d time.Duration) {
	for end := s.now + d; s.now < end; {
		s.now += 100 * time.Millisecond
		for _, id := range slices.Sorted(maps.Keys(s.startedAt)) {
			if !s.frozen[id] {
				s.heartbeat(id, false)
			}
		}
		s.IdentifyNewProcesses(s.now)
	}
}

// restart replaces a worker's process by one with the ID successor.
func (s *healthStory) restart(id, successor string) {
	delete(s.startedAt, id)
	s.pass(100 * time.Millisecond)
	s.startedAt[successor] = s.now
	s.pass(500 * time.Millisecond)
}

func (s *healthStory) freeze(d time.Duration, ids ...string) {
	for _, id := range ids {
		s.frozen[id] = true
	}
	s.pass(d)
	clear(s.frozen)
	s.pass(time.Second)
}

func (s *healthStory) state(id string) string { return s.Status(s.now, id).GetState() }

func TestEachFailedTrialDoublesTheBackoff(t *testing.T) {
	s := newHealthStory("w")
	for _, want := range []float64{0, 10, 20, 40, 80, 160, 320, 320} {
		s.restart("w", "w")
		got := s.Status(s.now, "w").GetRetrySeconds()
		if got > want || got < want-1 {
			t.Fatalf("the next trial is in %.1f s, want %.0f s after the crash", got, want)
		}
		// The worker has no job during its back-off, so that time does not count in its favour.
		s.now += time.Duration(want) * time.Second
		s.pass(200 * time.Millisecond)
	}
	if s.pass(50 * time.Second); s.state("w") != health.StateOnTrial {
		t.Errorf("after 50 s of good steps the state is %q", s.state("w"))
	}
	if s.pass(15 * time.Second); s.state("w") != "" {
		t.Errorf("after 65 s of good steps the state is %q", s.state("w"))
	}
}

func TestACrashDuringABackoffOnlyRestartsIt(t *testing.T) {
	s := newHealthStory("w")
	for range 30 {
		s.restart("w", "w")
	}
	if got := s.Status(s.now, "w").GetRetrySeconds(); got < 9 || got > 10 {
		t.Errorf("the next trial is in %.1f s", got)
	}
}

func TestARecordFollowsItsMachineUnderNewIDs(t *testing.T) {
	s := newHealthStory("good", "bad1")
	s.restart("bad1", "bad2")
	s.restart("bad2", "bad3")
	s.startedAt["new"] = s.now
	s.pass(time.Second)
	for id, want := range map[string]string{"bad3": health.StateBackedOff, "good": "", "new": ""} {
		if s.state(id) != want || s.IsUnidentified(id) {
			t.Errorf("%s has the state %q, want %q; unidentified: %v", id, s.state(id), want, s.IsUnidentified(id))
		}
	}
	if deaths := s.DeathsByJob(s.now)["j"]; len(deaths) != 2 || deaths[0].SuccessorID != "bad3" {
		t.Errorf("the deaths are %+v", deaths)
	}
	if s.ForgiveCrashes("j", 0); s.state("bad3") != "" {
		t.Errorf("after the job has been blamed, the state is %q", s.state("bad3"))
	}
}

func TestACleanRestartIsNoFault(t *testing.T) {
	s := newHealthStory("w")
	for range 5 {
		s.heartbeat("w", true)
		s.restart("w", "w")
	}
	if s.state("w") != "" || len(s.DeathsByJob(s.now)) > 0 {
		t.Errorf("the state is %q, and the deaths are %v", s.state("w"), s.DeathsByJob(s.now))
	}
}

func TestOnlyFrequentFreezesOfFewMachinesCount(t *testing.T) {
	for name, c := range map[string]struct {
		frozen []string
		pause  time.Duration
		want   string
	}{
		"one machine, often":  {[]string{"a"}, 0, health.StateBackedOff},
		"one machine, rarely": {[]string{"a"}, 30 * time.Second, ""},
		"all machines":        {[]string{"a", "b", "c"}, 0, ""},
	} {
		s := newHealthStory("a", "b", "c")
		for range 3 {
			s.pass(c.pause)
			s.freeze(600*time.Millisecond, c.frozen...)
		}
		if s.state("a") != c.want {
			t.Errorf("%s: the state is %q, want %q", name, s.state("a"), c.want)
		}
	}
}
