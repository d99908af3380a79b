package threads

import (
	"runtime"
	"testing"

	"convoy/internal/test/skip"
)

// sleepingThread returns a thread of the system that gets no CPU time, like one that is descheduled.
func sleepingThread(t *testing.T) int {
	skip.Under(t, skip.Emulation, "the clocks of threads are the emulator's")
	if first, second := clock(), clock(); first == second {
		t.Skip("the clocks of threads are coarse")
	}
	id, end, ended := make(chan int), make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		id <- systemThread()
		<-end
	}()
	t.Cleanup(func() { close(end); <-ended })
	return <-id
}

func TestAThreadWithoutCPUTimeIsStalled(t *testing.T) {
	p, checked := unstartedPool(3), 0
	if p.nextIsStalled(&checked) {
		t.Error("a pool whose members all wait has a stalled one")
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	p.members[0].compute()
	if p.nextIsStalled(&checked) {
		t.Error("the running thread is stalled")
	}
	p.members[2].computesOn.Store(int64(sleepingThread(t)))
	for !p.nextIsStalled(&checked) { // until the thread has fallen asleep
		runtime.Gosched()
	}
	if checked != 2 {
		t.Errorf("member %d is stalled, want 2", checked)
	}
}

func TestOnlyWorkingMembersAreChecked(t *testing.T) {
	for _, p := range pools(t, 4)[:2] {
		job := tasks(func(th *Thread, _ int) {
			if p.members[th.Index].computesOn.Load() == 0 {
				t.Errorf("member %d has a task and no thread", th.Index)
			}
		})
		p.Run(64, job)
		p.Teams(2, 5, items(func(team *Pool, _, _ int) {
			team.Begin("", "")
			team.Run(4, tasks(func(*Thread, int) {}))
			if team.members[0].computesOn.Load() == 0 {
				t.Error("a team's leader has an item and no thread")
			}
		}))
		for i, m := range p.members {
			if m.computesOn.Load() != 0 {
				t.Errorf("member %d waits, but would count as stalled", i)
			}
		}
	}
}
