package protocol

import (
	"errors"
	"fmt"
	"maps"
	"time"

	"convoy/api"
	"convoy/test/toyjob"
	"convoy/worker"
)

func init() {
	maps.Copy(scenarios, endingScenarios)
	maps.Copy(mutationCases, endingMutations)
}

// joining stands for the step of a worker that joins.
const joining = -1

// A bane is what the first job does to a worker, from a step on or when the worker joins.
type bane struct {
	from  int
	times int           // that are left
	back  time.Duration // after which a killed worker restarts; 0: it panics instead
	after func()        // may be nil
}

const always, never = 1 << 30, time.Hour

// suffers makes the worker panic or die if its bane is due, and reports whether it did.
func (k *simWorker) suffers(job string, step int) bool {
	b := k.bane
	if b == nil || job != k.sim.id || b.times == 0 || step < b.from || b.from == joining && step != joining {
		return false
	}
	b.times--
	k.sim.occurred++
	releases := k.releases
	k.later(k.sim.between(time.Millisecond, 200*time.Millisecond), func() {
		if b.back > 0 && step == joining && k.releases > releases {
			return // It has stopped loading the job in time.
		}
		if b.back > 0 {
			k.crash(b.back)
		} else if k.step(worker.JobPanicked{JobID: job, Err: errors.New("a bug")}); step != joining {
			k.step(worker.ComputationFinished{})
		}
		if b.after != nil {
			b.after()
		}
	})
	return true
}

// baneful is a scenario in which the first job may stand still for long, and has no checkpoint
// within an epoch.
func baneful(workers int, script func(*simulation), demand func(*simulation) string) scenario {
	return scenario{replicas: 3, workers: workers, microBatches: 4, chunk: toyjob.Floats, calm: true, patience: 2 * workerExpiryTimeout, demand: demand, script: script, jobs: func(sim *simulation) {
		sim.submit.CheckpointEvery, sim.recipe.Model = 0, "toy"
		sim.addJob(1, 4).submitAfter(busyAt) // it must finish whatever the first one does
		var tolerate func()
		tolerate = func() { sim.invariants.recordChunkProgress(); sim.after(time.Second, tolerate) }
		tolerate()
	}}
}

// doom gives all workers one bane, and has the job fail for it.
func doom(reason string, b bane) func(*simulation) {
	return func(sim *simulation) {
		sim.fails = reason
		for _, k := range sim.workers {
			k.bane = &b
		}
	}
}

// failsAt demands that the first job fails with so many steps.
func failsAt(steps uint64) func(*simulation) string {
	return func(sim *simulation) string {
		if r := sim.replicas[0].drivers[0].final; r.Phase != api.Phase_PHASE_FAILED || r.Committed != steps {
			return fmt.Sprintf("the job is %v after %d steps, want it failed after %d", r.Phase, r.Committed, steps)
		}
		return ""
	}
}

// savesInTime demands that the first job does not need its limit.
func savesInTime(sim *simulation) string {
	if r := sim.replicas[0].drivers[0].final; r.Checkpoint.GetStep() != r.Committed {
		return fmt.Sprintf("cancelled at step %d with the checkpoint of step %d", r.Committed, r.Checkpoint.GetStep())
	}
	return ""
}

// whenEnding cancels the first job, and calls do once the leader knows that.
func (sim *simulation) whenEnding(do func(leader *simReplica)) {
	sim.atLeader(func(*simReplica) { sim.cancelJob() })
	sim.inject = func(*process, any) bool {
		if l := sim.leader(); l != nil && l.fsm.Job(sim.id).GetEnding() != nil {
			sim.inject = nil
			do(l)
		}
		return false
	}
}

// stopWorkers kills all workers for good.
func (sim *simulation) stopWorkers() {
	for _, k := range sim.workers {
		k.crash(never)
		k.boot = func() {}
	}
}

// alone is baneful without the second job.
func alone(s scenario) scenario {
	jobs := s.jobs
	s.jobs = func(sim *simulation) {
		jobs(sim)
		sim.jobs[1].inLog, sim.jobs = true, sim.jobs[:1]
	}
	return s
}

var endingScenarios = map[string]scenario{
	"a user cancels, and the leader and all workers die": alone(baneful(2, func(sim *simulation) {
		sim.whenEnding(func(l *simReplica) {
			sim.stopWorkers()
			sim.after(sim.between(0, 150*time.Millisecond), func() { l.crash(time.Second) })
		})
	}, savesInTime)),
	"a user cancels, and all replicas lose power": baneful(2, func(sim *simulation) {
		sim.whenEnding(func(*simReplica) { sim.after(0, func() { sim.powerLoss(time.Second) }) })
	}, savesInTime),
	"a user cancels, and the state is lost for good": alone(baneful(2, func(sim *simulation) {
		sim.whenEnding(func(*simReplica) {
			sim.after(0, func() { sim.stopWorkers(); sim.powerLoss(time.Second) })
		})
	}, nil)),
	"a job panics on every worker":       baneful(3, doom("a bug", bane{from: 3, times: always}), failsAt(3)),
	"a job panics in workers that join":  baneful(2, doom("a bug", bane{from: joining, times: always}), failsAt(0)),
	"a job kills its workers":            baneful(2, doom("computing", bane{from: 3, times: always, back: 400 * time.Millisecond}), failsAt(3)),
	"a job kills workers while it loads": baneful(1, doom("loading", bane{from: joining, times: always, back: time.Second}), failsAt(0)),
	"a job kills three workers in turn, and the leader dies in between": alone(baneful(3, func(sim *simulation) {
		sim.fails, sim.submit.WorkersMax = "3 times", 1
		for _, k := range sim.workers {
			k.bane = &bane{from: 3, times: 1, back: never, after: func() {
				if k.boot = func() {}; sim.occurred == 2 {
					sim.after(3*time.Second, func() { sim.leader().crash(time.Second) })
				}
			}}
		}
		sim.after(0, func() { // each is started after the one before has died
			for i, k := range sim.workers[1:] {
				k.mute = true
				sim.after(time.Duration(i+1)*7*time.Second, func() { k.mute = false })
			}
		})
	}, failsAt(3))),
	"one worker panics where the other does not": together(baneful(2, func(sim *simulation) {
		sim.workers[0].bane = &bane{times: always}
		sim.workers[1].slow = 4
		sim.after(2*time.Second, func() { sim.workers[1].leave(4 * time.Second) })
	}, nil)),
	"the only worker panics once": baneful(1, func(sim *simulation) { sim.workers[0].bane = &bane{from: 3, times: 1} }, nil),
	"the only worker crashes five times at one step": baneful(1, func(sim *simulation) {
		sim.workers[0].bane = &bane{from: 3, times: 5, back: 400 * time.Millisecond}
	}, nil),
	"all workers lose power for long": alone(baneful(4, func(sim *simulation) {
		sim.submit.WorkersMin = 4
		sim.atLeader(func(*simReplica) {
			for _, k := range sim.workers {
				k.crash(never)
				k.boot = func() {}
				sim.after(workerExpiryTimeout+15*time.Second, k.start)
			}
		})
	}, nil)),
	"the only worker is cut off four times at one step": alone(baneful(1, func(sim *simulation) {
		k := sim.workers[0]
		sim.atLeader(func(*simReplica) {
			k.deaf = true
			for i := range time.Duration(4) {
				sim.after(i*2800*time.Millisecond, func() { k.mute = true })
				sim.after(i*2800*time.Millisecond+2500*time.Millisecond, func() { k.mute = i == 3 })
			}
			sim.after(24*time.Second, func() { k.mute, k.deaf = false, false })
		})
	}, nil)),
	"no worker can join an urgent job, and there is memory for one job": sharing(1, func(sim *simulation) {
		sim.room, sim.submit.Priority, sim.workers[0].refuses = 1, 1, sim.id
		sim.addJob(1, 4).submitAfter(busyAt)
		sim.after(5*time.Second, sim.cancelJob)
	}, lastStartsWithin(time.Second)),
	"an urgent job that cannot be joined waits beside a long one": sharing(1, func(sim *simulation) {
		k, long := sim.workers[0], sim.addJob(8, 4).submitAfter(busyAt)
		sim.submit.Priority, k.refuses, k.slow = 1, sim.id, 100
		sim.after(busyAt+time.Second, func() { k.joins = 0 })
		sim.after(25*time.Second, func() { long.cancelJob(); sim.cancelJob() })
	}, func(sim *simulation) string {
		if joins := sim.workers[0].joins; joins != 2 {
			return fmt.Sprintf("churn: the worker changes its job %d times, want one attempt and its return", joins)
		}
		return ""
	}),
	"NATS fails for long after two crashes at one step": baneful(1, func(sim *simulation) {
		k := sim.workers[0]
		k.bane = &bane{from: 3, times: 2, back: 400 * time.Millisecond}
		sim.inject = func(p *process, a any) bool {
			if _, computes := a.(worker.ComputeBlocks); computes && k.lives == 3 {
				sim.inject = nil
				k.setStuck(true)
				sim.after(200*time.Millisecond, func() { sim.natsFails(workerExpiryTimeout + 15*time.Second) })
				sim.after(time.Second, func() { k.setStuck(false) })
			}
			return false
		}
	}, nil),
}

var endingMutations = map[string]mutation{
	"jobs end without saving": {
		"a user cancels, and all replicas lose power", func(p *scenario) { p.logRules.EndJobsWithoutCheckpoint = true }, "I11: ",
	},
	"no limit on saving": {
		"a user cancels, and the state is lost for good", func(p *scenario) { p.mutations.noShutdownDeadline = true }, "I6: the jobs have not ended",
	},
	"no verdict on panics": {
		"a job panics on every worker", func(p *scenario) { p.mutations.skipCrashLoopDetection = true }, "I6: the jobs have not ended",
	},
	"no verdict on deaths": {
		"a job kills its workers", func(p *scenario) { p.mutations.skipCrashLoopDetection = true }, "I6: the jobs have not ended",
	},
	"one worker's panic fails the job": {
		"one worker panics where the other does not", func(p *scenario) { p.mutations.failOnFirstPanic = true }, "I7: ",
	},
	"workers that vanish together counted one by one": {
		"all workers lose power for long", func(p *scenario) { p.mutations.countEachSimultaneousLoss = true }, "I7: ",
	},
	"the only machine gets two attempts": {
		"the only worker crashes five times at one step", func(p *scenario) { p.mutations.banIndispensableMachineEarly = true }, "I7: ",
	},
	"a job that cannot be joined tried equally often": {
		"an urgent job that cannot be joined waits beside a long one", func(p *scenario) { p.mutations.skipRefusalBackoff = true }, "churn: ",
	},
	"losses counted without NATS": {
		"NATS fails for long after two crashes at one step", func(p *scenario) { p.mutations.ignoreBusOutage = true }, "I7: ",
	},
}
