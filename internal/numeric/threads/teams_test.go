package threads

import (
	"runtime"
	"sync/atomic"
	"testing"

	"convoy/internal/test/testenv"
)

type tasks func(th *Thread, task int)

func (f tasks) Do(th *Thread, task int) { f(th, task) }

type items func(pool *Pool, team, i int)

func (f items) Item(pool *Pool, team, i int) { f(pool, team, i) }

func pools(t *testing.T, threads int) []*Pool {
	p := NewPool(threads)
	t.Cleanup(p.Close)
	return []*Pool{p, NewPoolOnDemand(threads), NewTimedPool(threads)}
}

// The race detector reports it if two goroutines have one team or one thread's memory.
func TestTeamsRunEachTaskOfEachItemOnce(t *testing.T) {
	for _, threads := range []int{1, 2, 3, 7, 16} {
		for _, p := range pools(t, threads) {
			for _, c := range [][2]int{{2, 2}, {8, 3}, {3, 8}, {1, 2}, {16, 40}, {2, 0}, {4, 4}} {
				const runs, each = 5, 9
				counts, byTeam := make([]int, c[1]*runs*each), make([]int, c[0])
				p.Teams(c[0], c[1], items(func(team *Pool, k, i int) {
					byTeam[k]++
					for run := range runs {
						team.Begin("", "")
						team.Reserve(1 + run)
						team.Run(each, tasks(func(th *Thread, task int) {
							if team.Thread(th.Index) != th {
								t.Errorf("a thread has the index %d of another", th.Index)
							}
							th.Space(1 + run)[run]++
							counts[(i*runs+run)*each+task]++
						}))
					}
				}))
				for i, n := range counts {
					if n != 1 {
						t.Fatalf("%d threads, %d teams, %d items: task %d ran %d times", threads, c[0], c[1], i, n)
					}
				}
			}
		}
	}
}

func TestIdleThreadsJoinASlowTeam(t *testing.T) {
	const threads = 6
	for _, p := range pools(t, threads)[:2] {
		p.Teams(3, 3, items(func(team *Pool, _, i int) {
			if i > 0 {
				return
			}
			for team.Threads() < threads {
				runtime.Gosched()
				team.Begin("", "")
			}
			var inside atomic.Int64
			team.Run(threads, tasks(func(*Thread, int) {
				for inside.Add(1); inside.Load() < threads; {
					runtime.Gosched()
				}
			}))
		}))
	}
}

func TestAPanicInATeamReachesTheCaller(t *testing.T) {
	for _, p := range pools(t, 4) {
		func() {
			defer func() {
				if v := recover(); v != "broken" {
					t.Errorf("recovered %v", v)
				}
			}()
			p.Teams(2, 4, items(func(team *Pool, _, i int) {
				team.Run(3, tasks(func(_ *Thread, task int) {
					if i == 2 && task == 1 {
						panic("broken")
					}
				}))
			}))
		}()
		var done atomic.Int64
		if p.Teams(2, 4, items(func(*Pool, int, int) { done.Add(1) })); done.Load() != 4 {
			t.Errorf("%d of 4 items after a panic", done.Load())
		}
	}
}

func TestTeamsAllocateNothing(t *testing.T) {
	p, nothing := pools(t, 4)[0], tasks(func(*Thread, int) {})
	job := items(func(team *Pool, _, _ int) { team.Begin("", ""); team.Run(4, nothing) })
	if n := testenv.SteadyAllocs(func() { p.Teams(2, 4, job) }); n != 0 {
		t.Errorf("%v allocations a call", n)
	}
}

func TestATimedPoolRecordsRunsAndTeams(t *testing.T) {
	p, nothing := NewTimedPool(8), tasks(func(*Thread, int) {})
	spans := p.Time(func() {
		p.Begin("a", "forward")
		p.Run(3, nothing)
		p.Teams(2, 4, items(func(team *Pool, _, i int) { team.Run(i, nothing) }))
	})
	if len(spans) != 4 {
		t.Fatalf("%d spans, want the start, the run, the teams and the end", len(spans))
	}
	if s := spans[1]; s.Name != "a" || s.Phase != "forward" || s.Threads != 8 || len(s.Tasks) != 3 || s.Job != "threads.TestATimedPoolRecordsRunsAndTeams" {
		t.Errorf("the run is %+v", s)
	}
	if s := spans[2]; s.Teams != 2 || len(s.Items) != 4 || s.Items[3][0].Threads != 4 || len(s.Items[3][0].Tasks) != 3 {
		t.Errorf("the teams are %+v", s)
	}
}
