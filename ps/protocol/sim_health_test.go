package protocol

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"convoy/api"
	"convoy/internal/lists"
	"convoy/internal/test/skip"
	"convoy/ps/health"
)

func init() {
	maps.Copy(scenarios, healthScenarios)
	maps.Copy(mutationCases, healthMutations)
}

// crashEvery kills a worker periodically until some time, whatever it does.
func (k *simWorker) crashEvery(period, until time.Duration) {
	for at := period; at < until; at += period {
		k.sim.after(at, func() { k.crash(100 * time.Millisecond) })
	}
	k.sim.occurred++
}

// noStepTakes demands that the first job never waits that long for a step.
func noStepTakes(limit time.Duration) func(*simulation) string {
	return func(sim *simulation) string {
		for t, at := range sim.publishedAt[1:] {
			if took := at - sim.publishedAt[t]; took > limit {
				return fmt.Sprintf("late: step %d took %v", t+1, took)
			}
		}
		return ""
	}
}

func noMachineIsBackedOff(sim *simulation) string {
	for _, k := range sim.workers {
		for _, r := range sim.replicas {
			// The replicas notice the job's end at their next tick.
			r.dispatch(Tick{})
			if h := r.dispatcher.health.Status(r.clock(), k.id); h != nil {
				return fmt.Sprintf("blamed: %s holds against %s that it %s", r.id, k.id, h.Reason)
			}
		}
	}
	return ""
}

func together(s scenario) scenario {
	s.together = true
	return s
}

func withLinks(s scenario) scenario {
	s.floatTime, s.chunk, s.tick = fastLink, 2, 90*time.Millisecond
	return s
}

func limitedToOneWorker(s scenario) scenario {
	jobs := s.jobs
	s.jobs = func(sim *simulation) {
		jobs(sim)
		sim.submit.WorkersMin, sim.submit.WorkersMax = 1, 1
	}
	return together(s)
}

var healthScenarios = map[string]scenario{
	"one machine dies whenever it computes, while the other one reboots": together(alone(baneful(2, func(sim *simulation) {
		sim.workers[0].bane = &bane{from: 3, times: always, back: 400 * time.Millisecond, after: func() { sim.workers[1].mute = sim.now < 30*time.Second }}
		sim.workers[1].steady = 300 * time.Millisecond
		sim.after(30*time.Second, func() { sim.workers[1].mute, sim.workers[1].steady = false, 0 })
	}, nil))),
	"the only machine crashes every two seconds, with or without a job": alone(baneful(1, func(sim *simulation) {
		k := sim.workers[0]
		k.steady = 500 * time.Millisecond
		k.crashEvery(2*time.Second, 30*time.Second)
		sim.after(30*time.Second, func() { k.steady = 0 })
	}, nil)),
	"a job kills its workers, which then stay up": alone(baneful(3, doom("computing", bane{from: 3, times: always, back: 400 * time.Millisecond}), noMachineIsBackedOff)),
	"one of three machines crashes every second": sharing(3, func(sim *simulation) {
		sim.workers[2].crashEvery(time.Second, 30*time.Second)
	}, func(sim *simulation) string {
		if joins := sim.workers[2].joins; joins > 2 {
			return fmt.Sprintf("churn: the crashing worker joins the job %d times", joins)
		}
		return ""
	}),
	"a job's only worker hangs beside an idle one": limitedToOneWorker(alone(baneful(2, func(sim *simulation) {
		sim.after(time.Second, func() {
			for _, k := range sim.workers {
				if k.stuck = k.job != nil; k.stuck {
					sim.occurred++
					sim.after(40*time.Second, func() { k.setStuck(false) })
				}
			}
		})
	}, noStepTakes(unknownSpeedStallTimeout+3*time.Second)))),
	"a worker's link is too slow for an urgent job, and another job waits": withLinks(sharing(2, func(sim *simulation) {
		sim.submit.Priority, sim.recipe.Epochs = 1, 60
		sim.workers[0].steady, sim.workers[1].steady = 50*time.Millisecond, 50*time.Millisecond
		sim.workers[1].slowerIn, sim.workers[1].slowerOut = 9, 9
		sim.addJob(1, 4).submitAfter(busyAt)
	}, lastStartsWithin(30*time.Second))),
	"an urgent job has three workers for four micro-batches, and another job waits": sharing(3, func(sim *simulation) {
		sim.submit.Priority, sim.recipe.Epochs = 1, 30
		for _, k := range sim.workers {
			k.steady = 20 * time.Millisecond
		}
		sim.addJob(1, 4).submitAfter(busyAt)
	}, lastStartsWithin(2*time.Second)),
	"a job has started with all workers, and a second owner comes": sharing(2, func(sim *simulation) {
		sim.submit.WorkersMin = 2
		sim.addJob(1, 4).submitAfter(busyAt).submit.Owner = "ada"
	}, lastStartsWithin(time.Second)),
}

var healthMutations = map[string]mutation{
	"a job fails for the deaths on one machine": {
		"one machine dies whenever it computes, while the other one reboots", func(p *scenario) { p.mutations.failWithoutTryingOtherMachines = true }, "I7: ",
	},
	"a machine is not observed without the job": {
		"the only machine crashes every two seconds, with or without a job", func(p *scenario) { p.mutations.skipMachineObservation = true }, "I7: ",
	},
	"machines are blamed for a job's crashes": {
		"a job kills its workers, which then stay up", func(p *scenario) { p.mutations.neverForgiveMachines = true }, "blamed: ",
	},
	"no back-off": {
		"one of three machines crashes every second", func(p *scenario) { p.mutations.ignoreMachineHealth = true }, "churn: ",
	},
	"hung workers count": {
		"a job's only worker hangs beside an idle one", func(p *scenario) { p.mutations.countStalledWorkersInJobShare = true }, "late: ",
	},
	"a job keeps workers that do not shorten its steps": {
		"an urgent job has three workers for four micro-batches, and another job waits", func(p *scenario) { p.mutations.allocator.KeepRedundantWorkers = true }, "late: ",
	},
	"a job keeps its spares": {
		"a worker's link is too slow for an urgent job, and another job waits", func(p *scenario) { p.mutations.keepUnusedWorkers = true }, "late: ",
	},
}

// equalFleet starts one long job on machines that need 100 ms for a micro-batch.
func equalFleet(t *testing.T, seed uint64, s scenario, machines int, change func(*fleet)) *fleet {
	f := startFleet(t, seed, s, slices.Repeat([]time.Duration{100 * time.Millisecond}, machines), func(f *fleet) {
		f.lasts(3000)
		change(f)
	})
	f.passChecked(7 * time.Second)
	return f
}

func unchanged(*fleet) {}

// computesAgain waits until a machine begins a computation.
func (f *fleet) computesAgain(m *simMachine, limit time.Duration) time.Duration {
	f.t.Helper()
	since := m.dueAt
	return f.await(m.name+" computes", limit, func() bool { return m.dueAt != since })
}

func TestAJobThatKillsEveryWorkerFailsSoon(t *testing.T) {
	of := seedsOf(*simSeeds, 2, 30)
	if *simSeed != 0 {
		of = seeds{*simSeed, 1}
	}
	for seed := of.first; seed < of.first+of.count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			r := rand.New(rand.NewPCG(seed, 6))
			deadly := bane{from: oneOf(r, joining, 0, 3), times: always, back: oneOf[time.Duration](r, 100, 500, 3000) * time.Millisecond}
			s := scenario{replicas: oneOf(r, 1, 3), adders: oneOf(r, leaderAdds, workersAdd)}
			f := startFleet(t, seed, s, slices.Repeat([]time.Duration{100 * time.Millisecond}, 2+r.IntN(7)), func(f *fleet) {
				f.lasts(100)
				f.fails, f.submit.WorkersMax = "probably needs more memory", oneOf[uint32](r, 0, 0, 1, 2)
				for _, k := range f.workers {
					k.bane = &deadly
				}
				if r.IntN(2) == 0 {
					f.addJob(1, 8).lasts(3000).submitAfter(0).submit.Owner = "ada"
				}
			})
			took := f.await("the job fails", 5*time.Minute, func() bool { return f.hasEnded(f.simJob) })
			if reason := f.recordOf(f.simJob).Reason; !strings.Contains(reason, f.fails) {
				t.Errorf("the job ends with %q", reason)
			}
			f.passChecked(time.Second)
			// Workers that share a host and restart with new IDs cannot be told apart.
			excessByHost := map[string]int{}
			for _, m := range f.machines {
				excessByHost[m.hostIDs[0]] += m.lives - 1 - 2
			}
			deaths := lists.Map(f.machines, func(m *simMachine) int { return m.lives - 1 })
			t.Logf("seed %d: the job fails after %v and these deaths: %v", seed, took, deaths)
			if slices.Max(slices.Collect(maps.Values(excessByHost))) > 0 {
				t.Errorf("the workers have died %v times, more than twice each", deaths)
			}
			if failure := noMachineIsBackedOff(f.simulation); failure != "" {
				t.Error(failure)
			}
		})
	}
}

func TestALargeClusterIsNotKilledMachineByMachine(t *testing.T) {
	skip.Long(t)
	deadly := bane{from: 3, times: always, back: 400 * time.Millisecond}
	f := equalFleet(t, 1, scenario{replicas: 1}, 30, func(f *fleet) {
		f.fails, f.submit.WorkersMax = "probably needs more memory", 1
		for _, k := range f.workers {
			k.bane = &deadly
		}
	})
	f.await("the job fails", 3*time.Minute, func() bool { return f.hasEnded(f.simJob) })
	if deaths := always - deadly.times; deaths > maxIncidents+1 {
		t.Errorf("the job has killed %d workers", deaths)
	}
}

func TestOneRebootCausesNoBackoff(t *testing.T) {
	f := equalFleet(t, 1, scenario{replicas: 1}, 2, unchanged)
	m := f.machines[0]
	m.suffer(isDown, 0)
	f.passChecked(5 * time.Second)
	m.suffer(noDefect, 0)
	t.Logf("it computes after %v", f.computesAgain(m, 3*time.Second))
}

func TestARepairedMachineReturns(t *testing.T) {
	skip.Long(t)
	for _, d := range lastingDefects {
		t.Run(string(d), func(t *testing.T) {
			t.Parallel()
			f := equalFleet(t, 1, scenario{replicas: 1}, 2, func(f *fleet) { f.lasts(6000) })
			m := f.machines[0]
			m.suffer(d, 3*time.Second)
			f.passChecked(15 * time.Minute)
			f.await("it is left out", 2*time.Minute, func() bool { return f.isBackedOff(m) || f.healthOf(m).GetState() == health.StateHung })
			m.suffer(noDefect, 0)
			t.Logf("it computes after %v", f.computesAgain(m, 10*time.Minute))
			if state := f.healthOf(m).GetState(); state != health.StateOnTrial {
				t.Errorf("at its return, its state is %q", state)
			}
			f.await("its record is cleared", 70*time.Second, func() bool { return f.healthOf(m) == nil })
		})
	}
}

func TestTheOnlyWorkerIsAlwaysTriedAgain(t *testing.T) {
	for _, d := range lastingDefects {
		t.Run(string(d), func(t *testing.T) {
			t.Parallel()
			skip.Case(t, d == crashesOften)
			f := equalFleet(t, 1, scenario{replicas: 1}, 1, unchanged)
			m := f.machines[0]
			m.suffer(d, 1500*time.Millisecond)
			// A machine that crashes only under load looks like a job that kills it, after some attempts.
			f.passChecked(map[bool]time.Duration{true: 2 * time.Second, false: time.Minute}[d == crashesUnderLoad])
			m.suffer(noDefect, 0)
			steps := len(f.publishedAt)
			f.await("the job continues", 3*time.Second, func() bool { return len(f.publishedAt) > steps })
		})
	}
}

func TestAHungWorkerGetsNoFurtherJob(t *testing.T) {
	f := equalFleet(t, 1, scenario{replicas: 1}, 2, func(f *fleet) {
		f.submit.WorkersMax, f.fails = 1, "it is cancelled"
		f.addJob(1, 4).lasts(5).submitAfter(18 * time.Second).submit.WorkersMax = 1
	})
	hung := lists.Find(f.machines, func(m *simMachine) bool { return m.job != nil })
	hung.suffer(hangsUnderLoad, 0)
	f.passChecked(2 * time.Second)
	f.cancelJob()
	f.await("the next job ends", 14*time.Second, func() bool { return f.hasEnded(f.jobs[1]) })
	if h := f.healthOf(hung); h.GetState() != health.StateHung || hung.joins != 1 {
		t.Errorf("the hung worker has joined %d jobs, and its health is %v", hung.joins, h)
	}
}

func TestOneBadMachineFailsNoJobThatNeedsIt(t *testing.T) {
	for name, change := range map[string]func(*fleet){
		"every block is audited":       func(f *fleet) { f.submit.Audit = 1 },
		"the other machine is drained": func(f *fleet) { f.after(time.Second, func() { f.setDrained(f.machines[1], true) }) },
	} {
		t.Run(name, func(t *testing.T) {
			f := equalFleet(t, 1, scenario{replicas: 1}, 2, change)
			f.machines[0].suffer(crashesUnderLoad, 0)
			f.passChecked(time.Minute)
			f.machines[0].suffer(noDefect, 0)
			f.setDrained(f.machines[1], false)
			steps := len(f.publishedAt)
			f.await("the job continues", 5*time.Second, func() bool { return len(f.publishedAt) > steps })
		})
	}
}

func TestUndrainingClearsTheRecord(t *testing.T) {
	f := equalFleet(t, 1, scenario{replicas: 1}, 2, unchanged)
	m := f.machines[0]
	m.suffer(crashesUnderLoad, 0)
	f.await("it is backed off", 5*time.Second, func() bool { return f.isBackedOff(m) })
	m.suffer(noDefect, 0)
	f.setDrained(m, false)
	f.computesAgain(m, 2*time.Second)
}

func TestANewLeaderKnowsTheBadMachine(t *testing.T) {
	f := equalFleet(t, 1, scenario{replicas: 3}, 3, unchanged)
	m := f.machines[0]
	m.suffer(crashesOften, 2*time.Second)
	f.passChecked(8 * time.Second)
	joins := m.joins
	f.leader().crash(never)
	if f.passChecked(8 * time.Second); m.joins > joins || f.leader() == nil {
		t.Errorf("the crashing machine has joined %d more times:\n%s", m.joins-joins, f.simulation)
	}
}

func (f *fleet) setDrained(m *simMachine, drained bool) {
	f.userDecides("changes the drain of "+m.name, func(l *simReplica) *api.Entry {
		change := &api.DrainChange{Turns: map[string]uint64{m.name: l.fsm.DrainTurn(m.name)}, Drained: drained}
		return &api.Entry{Body: &api.Entry_DrainChange{DrainChange: change}}
	})
}

func TestADrainedWorkerFinishesItsStep(t *testing.T) {
	for name, by := range map[string]adders{"all-reduce": workersAdd, "the leader adds": leaderAdds} {
		t.Run(name, func(t *testing.T) {
			f := startFleet(t, 1, scenario{replicas: 1, adders: by}, []time.Duration{time.Second, time.Second}, func(f *fleet) { f.lasts(100) })
			m := f.machines[0]
			f.await("both compute", 30*time.Second, func() bool { return len(f.rows) > 1 && len(f.computing()) == 2 })
			f.passChecked(time.Second)
			step := len(f.publishedAt)
			f.setDrained(m, true)
			f.await("it leaves", 4*time.Second, func() bool { return m.job == nil && len(f.rows) > step })
			if workers := f.rows[step].Workers; !slices.Contains(workers, m.id) {
				t.Errorf("the step of the drain was computed by %v", workers)
			}
			joins := m.joins
			m.crash(100 * time.Millisecond)
			if f.passChecked(10 * time.Second); m.joins > joins {
				t.Error("the drained machine has joined the job after a restart")
			}
			f.setDrained(m, false)
			f.computesAgain(m, 15*time.Second)
		})
	}
}

func TestARunningJobFollowsItsNewSettings(t *testing.T) {
	f := equalFleet(t, 1, scenario{replicas: 1}, 4, func(f *fleet) { f.submit.WorkersMax = 1 })
	for _, limit := range []uint32{4, 2} {
		f.decide("updates", func(r *api.JobRecord) *api.Entry {
			return &api.Entry{Body: &api.Entry_JobUpdate{JobUpdate: &api.JobUpdate{Job: f.id, UpdateTurn: r.UpdateTurn, WorkersMax: &limit}}}
		})
		f.await(fmt.Sprint(limit, " workers compute"), 5*time.Second, func() bool { return len(f.computing()) == int(limit) })
	}
}
