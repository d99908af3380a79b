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
	k, limits := leaderKeeper(0), Limits{OneState: true}
	d := newDriver(t, 0)
	d.step(planFor(1, 1, 0, 0), Joined{ID: testID, Job: k.Job(), Limits: limits}, FetchedState{Job: testID, Snapshot: k.Snapshot()})
	k = leaderKeeper(3)
	d.step(head(k), Tick{})
	d.now += wire.RepairDelay + 1
	d.step(Tick{})
	if len(asked[Drop](d.got)) != 1 || len(asked[Join](d.got)) != 1 || len(asked[FetchState](d.got)) != 0 || d.m.keeper != nil {
		t.Fatalf("three steps behind: %v", d.got)
	}
	d.step(Joined{ID: testID, Job: k.Job(), Limits: limits}, FetchedState{Job: testID, Snapshot: k.Snapshot()})
	if d.m.keeper.Chain() != k.Chain() {
		t.Errorf("at step %d, want 3", d.m.keeper.Step())
	}
}

// A worker keeps no more gradients than it has room for, and uses all that it has kept.
func TestGradientsAheadAreLimited(t *testing.T) {
	k := leaderKeeper(0)
	var gradients []Event
	for range 4 {
		g := gradientOf(k)
		gradients = append(gradients, broadcast(g)...)
		k.Apply(g)
	}
	for early, want := range map[int]int{3: 4, 2: 0} {
		d := newDriver(t, 0)
		d.step(planFor(1, 1, 0, 0), Joined{ID: testID, Job: k.Job(), Limits: Limits{Ahead: 1, Early: early}})
		d.step(gradients...)
		if len(d.m.early) != early+1 {
			t.Errorf("with room for %d more, it keeps %d gradients", early, len(d.m.early))
		}
		if d.step(FetchedState{Job: testID, Snapshot: leaderKeeper(0).Snapshot()}); d.m.keeper.Step() != want {
			t.Errorf("with room for %d more: at step %d, want %d", early, d.m.keeper.Step(), want)
		}
		if d.step(gradients[0]); early == 2 && d.m.keeper.Step() != 2 {
			t.Errorf("one gradient ahead leads to step %d, want 2", d.m.keeper.Step())
		}
	}
}

func TestOneJobHasTheMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turn, got := newTurn(), make(chan error, 1)
		wait := func() {
			wanted := turn.want(t.Context())
			go func() { got <- turn.await(wanted) }()
			synctest.Wait()
		}
		if wait(); <-got != nil {
			t.Fatal("the first job waits")
		}
		turn.giveUp()
		if wait(); len(got) > 0 {
			t.Fatal("the second job begins before the first has ended")
		}
		if turn.giveUp(); !errors.Is(<-got, context.Canceled) {
			t.Fatal("a job that was dropped gets the turn")
		}
		wait()
		if turn.end(); <-got != nil {
			t.Fatal("the third job does not get the turn")
		}
	})
}
