package worker

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"convoy/ps/wire"
)

// A worker without room for a second state drops its own before it fetches another.
func TestOneStateAtATime(t *testing.T) {
	ts, limits := leaderState(0), MemoryLimits{OnlyOneStateFits: true}
	d := newDriver(t, 0)
	d.step(planFor(1, 1, 0, 0), JobPrepared{JobID: testID, Job: ts.Job(), MemoryLimits: limits}, StateFetched{JobID: testID, Snapshot: ts.Snapshot()})
	ts = leaderState(3)
	d.step(leaderHeartbeat(ts), Tick{})
	d.now += wire.MissingGradientFetchDelay + 1
	d.step(Tick{})
	if len(asked[ReleaseJob](d.got)) != 1 || len(asked[PrepareJob](d.got)) != 1 || len(asked[FetchState](d.got)) != 0 || d.m.trainState != nil {
		t.Fatalf("three steps behind: %v", d.got)
	}
	d.step(JobPrepared{JobID: testID, Job: ts.Job(), MemoryLimits: limits}, StateFetched{JobID: testID, Snapshot: ts.Snapshot()})
	if d.m.trainState.ChainHash() != ts.ChainHash() {
		t.Errorf("at step %d, want 3", d.m.trainState.Step())
	}
}

// A worker keeps no more gradients than it has room for, and uses all that it has kept.
func TestGradientsAheadAreLimited(t *testing.T) {
	ts := leaderState(0)
	var gradients []Event
	for range 4 {
		g := gradientOf(ts)
		gradients = append(gradients, broadcast(g)...)
		ts.Apply(g)
	}
	for early, want := range map[int]int{3: 4, 2: 0} {
		d := newDriver(t, 0)
		d.step(planFor(1, 1, 0, 0), JobPrepared{JobID: testID, Job: ts.Job(), MemoryLimits: MemoryLimits{MaxBufferedGradients: 1, MaxBufferedGradientsOnJoin: early}})
		d.step(gradients...)
		if len(d.m.messagesAwaitingSnapshot) != early+1 {
			t.Errorf("with room for %d more, it keeps %d gradients", early, len(d.m.messagesAwaitingSnapshot))
		}
		if d.step(StateFetched{JobID: testID, Snapshot: leaderState(0).Snapshot()}); d.m.trainState.Step() != want {
			t.Errorf("with room for %d more: at step %d, want %d", early, d.m.trainState.Step(), want)
		}
		if d.step(gradients[0]); early == 2 && d.m.trainState.Step() != 2 {
			t.Errorf("one gradient ahead leads to step %d, want 2", d.m.trainState.Step())
		}
	}
}

func TestOneJobHasTheMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turn, got := newExclusiveJobSlot(), make(chan error, 1)
		wait := func() {
			wanted := turn.prepareContext(t.Context())
			go func() { got <- turn.acquire(wanted) }()
			synctest.Wait()
		}
		if wait(); <-got != nil {
			t.Fatal("the first job waits")
		}
		turn.abortPreparation()
		if wait(); len(got) > 0 {
			t.Fatal("the second job begins before the first has ended")
		}
		if turn.abortPreparation(); !errors.Is(<-got, context.Canceled) {
			t.Fatal("a job that was dropped gets the turn")
		}
		wait()
		if turn.release(); <-got != nil {
			t.Fatal("the third job does not get the turn")
		}
	})
}
