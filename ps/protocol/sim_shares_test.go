package protocol

import (
	"cmp"
	"fmt"
	"maps"
	"time"

	"convoy/test/toyjob"
)

func init() {
	maps.Copy(scenarios, shareScenarios)
	maps.Copy(mutationCases, shareMutations)
}

// busyAt is a time at which the first job of a sharing scenario runs.
const busyAt = 1500 * time.Millisecond

var shareScenarios = map[string]scenario{
	"a job with a higher priority comes": sharing(1, urgentJob, lastStartsWithin(time.Second)),
	"a job with a higher priority needs the memory": sharing(2, func(sim *simulation) {
		sim.room = 1
		urgentJob(sim)
	}, func(sim *simulation) string {
		return cmp.Or(lastStartsWithin(1500*time.Millisecond)(sim), nothingRedone(sim))
	}),
	"everything loses power while a job yields": sharing(1, func(sim *simulation) {
		sim.room, sim.submit.CheckpointEvery = 1, 0
		urgentJob(sim)
		sim.inject = func(_ *process, a any) bool {
			if p, _ := a.(Propose); p.Entry.GetJobPaused() != nil {
				sim.inject = nil
				sim.powerLoss(300 * time.Millisecond)
				sim.workers[0].crash(300 * time.Millisecond)
			}
			return false
		}
	}, nil),
	"two admissions for one place are on their way": sharing(2, func(sim *simulation) {
		sim.room = 1
		sim.addJob(1, 4).submitAfter(0).submit.Priority = 1
		sim.after(0, func() {
			for _, r := range sim.replicas {
				r.lag = 60 * time.Millisecond
			}
		})
		sim.addJob(1, 4).submitAfter(0).submit.Priority = 2
	}, nil),
	"a second owner comes": sharing(2, func(sim *simulation) {
		sim.addJob(6, 4).submitAfter(0)
		sim.addJob(1, 4).submitAfter(busyAt).submit.Owner = "ada"
	}, lastStartsWithin(time.Second)),
	"two owners have one worker": sharing(1, func(sim *simulation) {
		sim.addJob(1, 4).submitAfter(0)
		sim.addJob(1, 4).submitAfter(busyAt).submit.Owner = "ada"
	}, func(sim *simulation) string {
		if sim.jobs[2].publishedAt[0] > sim.jobs[1].publishedAt[0] {
			return "late: one owner has two turns in a row"
		}
		return ""
	}),
	"the first job needs more workers than there are": sharing(2, func(sim *simulation) {
		sim.submit.WorkersMin = 3
		sim.after(3*busyAt, sim.cancelJob)
		sim.addJob(1, 4).submitAfter(busyAt)
	}, lastStartsWithin(time.Second)),
	"a job needs all workers, and small ones keep coming": sharing(2, func(sim *simulation) {
		sim.recipe.Epochs = 4
		sim.addJob(1, 4).submitAfter(busyAt).submit.WorkersMin = 2
		for i := range 4 {
			sim.addJob(3, 4).submitAfter(busyAt + time.Duration(i+1)*50*time.Millisecond)
		}
	}, func(sim *simulation) string {
		if sim.jobs[1].publishedAt[0] > sim.jobs[5].publishedAt[0] {
			return "late: all later jobs have passed the large one"
		}
		return ""
	}),
	"jobs end and the leader changes beside a running job": sharing(2, func(sim *simulation) {
		sim.recipe.Epochs = 3
		sim.addJob(8, 4).submitAfter(0)
		sim.addJob(4, 4).submitAfter(busyAt)
		for _, j := range sim.jobs {
			j.submit.WorkersMax = 1
		}
		sim.after(2*busyAt, sim.transfer)
	}, func(sim *simulation) string {
		if joins := sim.workers[0].joins + sim.workers[1].joins; joins > len(sim.jobs) {
			return fmt.Sprintf("moved: %d joins for %d jobs of one worker", joins, len(sim.jobs))
		}
		return ""
	}),
	"a job's only worker dies beside an idle one": sharing(2, func(sim *simulation) {
		sim.submit.WorkersMax = 1
		sim.after(busyAt, func() {
			for _, k := range sim.workers {
				if k.job != nil {
					k.crash(time.Hour)
				}
			}
		})
	}, func(sim *simulation) string {
		for t, at := range sim.publishedAt[1:] {
			if took := at - sim.publishedAt[t]; took > 2*time.Second {
				return fmt.Sprintf("late: step %d took %v", t+1, took)
			}
		}
		return ""
	}),
	"one worker cannot join a job": sharing(2, func(sim *simulation) {
		sim.submit.WorkersMax, sim.workers[0].refuses = 1, sim.id
	}, nil),
	"a user deletes all jobs during a sweep": sharing(2, func(sim *simulation) {
		sim.addSweep(0)
		for at := time.Second; at < simFaulty; at += 200 * time.Millisecond {
			sim.after(at, sim.deleteAll)
		}
	}, nil),
}

var shareMutations = map[string]mutation{
	"no priorities": {
		"a job with a higher priority comes", func(p *scenario) { p.mutations.allocator.IgnorePriorities = true }, "late: ",
	},
	"a job keeps a worker that has moved": {
		"a job with a higher priority comes", func(p *scenario) { p.mutations.skipWorkerRevocation = true }, "I9: ",
	},
	"an old plan for a worker that returns": {
		"a job with a higher priority comes", func(p *scenario) { p.mutations.keepStalePlanVersion = true }, "I6: nothing has moved",
	},
	"no job yields": {
		"a job with a higher priority needs the memory", func(p *scenario) { p.mutations.allocator.NoEviction = true }, "late: ",
	},
	"no workers for a job that yields": {
		"everything loses power while a job yields", func(p *scenario) { p.mutations.allocator.NoPriorityForDeactivatingJobs = true }, "I6: nothing has moved",
	},
	"the log admits any job": {
		"two admissions for one place are on their way", func(p *scenario) { p.mutations.admitWithoutMemoryCheck = true }, "I9: ",
	},
	"no shares for owners": {
		"a second owner comes", func(p *scenario) { p.mutations.allocator.NoFairShareByOwner = true }, "late: ",
	},
	"owners do not take turns": {
		"two owners have one worker", func(p *scenario) { p.mutations.skipFairQueueing = true }, "late: ",
	},
	"no job passes another": {
		"the first job needs more workers than there are", func(p *scenario) { p.mutations.allocator.NoBackfill = true }, "late: ",
	},
	"a large job waits for idle workers": {
		"a job needs all workers, and small ones keep coming", func(p *scenario) { p.mutations.allocator.NoPreemptionForMinWorkers = true }, "late: ",
	},
	"workers do not stay with their jobs": {
		"jobs end and the leader changes beside a running job", func(p *scenario) { p.mutations.allocator.NoWorkerAffinity = true }, "moved: ",
	},
	"a new leader divides the workers again": {
		"jobs end and the leader changes beside a running job", func(p *scenario) { p.mutations.forgetWorkerAssignments = true }, "moved: ",
	},
	"silent workers count": {
		"a job's only worker dies beside an idle one", func(p *scenario) { p.mutations.countSilentWorkersInJobShare = true }, "late: ",
	},
	"workers count that cannot join": {
		"one worker cannot join a job", func(p *scenario) { p.mutations.ignoreWorkerRefusals = true }, "I6: nothing has moved",
	},
	"running jobs deleted": {
		"a user deletes all jobs during a sweep", func(p *scenario) { p.logRules.DeleteUnfinishedJobs = true }, "I10: ",
	},
	"trials deleted during their sweep": {
		"a user deletes all jobs during a sweep", func(p *scenario) { p.logRules.DeleteTrialsOfUnfinishedSweep = true }, "I10: ",
	},
	"rungs decided by the first trials": {
		"a user deletes all jobs during a sweep", func(p *scenario) { p.logRules.DecideSweepRungEarly = true }, "I7: ",
	},
	"trials stop once their rung is committed": {
		"a user deletes all jobs during a sweep", func(p *scenario) { p.mutations.trainPastSweepRung = true }, "I7: ",
	},
}

// sharing is a scenario without random faults, whose first job takes some seconds.
func sharing(workers int, jobs func(*simulation), demand func(*simulation) string) scenario {
	return scenario{replicas: 3, workers: workers, microBatches: 4, chunk: toyjob.Floats, calm: true, together: true, demand: demand, jobs: func(sim *simulation) {
		sim.occurred, sim.submit.WorkersMin, sim.recipe.Epochs, sim.recipe.Model = 1, 1, 8, "toy"
		for _, k := range sim.workers {
			k.slow = 4
		}
		jobs(sim)
	}}
}

func urgentJob(sim *simulation) { sim.addJob(1, 4).submitAfter(busyAt).submit.Priority = 1 }

// lastStartsWithin demands that the job which was added last takes its first step in time.
func lastStartsWithin(limit time.Duration) func(*simulation) string {
	return func(sim *simulation) string {
		j := sim.jobs[len(sim.jobs)-1]
		if took := j.publishedAt[0] - j.submittedAt; took > limit {
			return fmt.Sprintf("late: %s starts after %v", j.id, took)
		}
		return ""
	}
}
