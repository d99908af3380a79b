//go:build long

package lab

import (
	"math"
	"testing"
	"time"

	"convoy/internal/numeric/threads"
)

const ms = time.Millisecond

func run(name string, n int, serial time.Duration, tasks ...time.Duration) threads.Span {
	return threads.Span{Name: name, Job: name + "Job", Threads: n, Serial: serial, Tasks: tasks}
}

func TestSchedule(t *testing.T) {
	var s Schedule
	s.Add([]threads.Span{
		run("even", 4, 0, ms, ms, ms, ms, ms, ms, ms, ms), // 2 ms
		run("narrow", 4, 3*ms, 8*ms, ms),                  // 3 + 8 ms
		{Name: "teams", Threads: 4, Teams: 2, Items: [][]threads.Span{ // 5 ms
			{run("first", 2, 0, 5*ms, 5*ms)}, {run("second", 2, 0, ms, ms)}, {run("third", 2, 0, 2*ms)},
		}},
	})
	if want := 18*ms + 3*barrier(4) + barrier(2); s.Path != want || s.Work != 34*ms || s.Barriers != 4 {
		t.Errorf("path %v, work %v, %d barriers, want %v, 34ms and 4", s.Path, s.Work, s.Barriers, want)
	}
	e := s.Estimate(4, 36*ms)
	if math.Abs(e.SpeedUp-2) > 0.01 || math.Abs(e.Busy/4+e.Waiting[Serial]+e.Waiting[FewTasks]+e.Waiting[Barriers]-1) > 1e-9 {
		t.Errorf("%+v: want a speed-up of 2, and shares that add up to 1", e)
	}
	if want := []WaitingPlace{{"narrow", "narrowJob", FewTasks}, {"narrow", "narrowJob", Serial}}; e.Losses[0].WaitingPlace != want[0] || e.Losses[1].WaitingPlace != want[1] {
		t.Errorf("the losses are %+v, want %+v first", e.Losses, want)
	}
}

func TestADisturbedTaskDoesNotCount(t *testing.T) {
	call := func(tasks ...time.Duration) []threads.Span {
		return []threads.Span{{Teams: 1, Items: [][]threads.Span{{run("a", 2, 0, tasks...)}}}}
	}
	got := typical([][]threads.Span{call(90*ms, ms), call(2*ms, 70*ms), call(ms), call(3*ms, 2*ms)})[0].Items[0][0].Tasks
	if got[0] != 3*ms || got[1] != 2*ms {
		t.Errorf("the tasks take %v, want the medians 3ms and 2ms", got)
	}
}

func TestOtherGoroutinesAreOneMoreTask(t *testing.T) {
	for beside, want := range map[time.Duration]time.Duration{2 * ms: 9 * ms, 20 * ms: 20 * ms} {
		var s Schedule
		span := run("a", 2, 0, 8*ms, 8*ms)
		span.Beside = beside
		if s.Add([]threads.Span{span}); s.Path != want+barrier(2) {
			t.Errorf("beside %v the path is %v, want %v and a barrier", beside, s.Path, want)
		}
	}
}
