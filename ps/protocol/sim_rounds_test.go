package protocol

import (
	"flag"
	"fmt"
	"iter"
	"maps"
	"slices"
	"testing"
	"time"

	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/ps/selection"
	"convoy/test/toyjob"
	"convoy/worker"
)

var simRounds = flag.Uint64("sim.rounds", 0, "simulated runs with rounds (default: those of the tier)")

var withRounds = scenario{drawsRounds: true, jobs: func(sim *simulation) {
	if n := len(sim.workers); n > 1 && sim.chance(0.4) {
		sim.workers[sim.rng.IntN(n)].slow = 2 + sim.rng.IntN(3)
	}
	if sim.chance(0.25) {
		randomJobs(sim)
	} else {
		randomReserves(sim)
	}
}}

// TestSimulatedRounds is TestSimulatedFaults with rounds of local steps in all jobs, and up to seven
// workers of different speeds. A quarter of the runs have several jobs.
func TestSimulatedRounds(t *testing.T) { simulate(t, withRounds, seedsOf(*simRounds, 8, 200)) }

// drawRoundTime returns mostly times around the limits for silence, and some beyond all limits.
func drawRoundTime(sim *simulation) time.Duration {
	if sim.chance(0.005) {
		return sim.between(3*time.Second, 20*time.Second)
	}
	return time.Duration(min(3, len(sim.workers))) * sim.between(30*time.Millisecond, 400*time.Millisecond)
}

// roundsAtMost is how much longer rounds may hold up a step: the slowest worker ends one that is of
// no use, and then computes the whole step, also for an audit.
func (sim *simulation) roundsAtMost() time.Duration {
	if sim.scenario.roundTime == 0 {
		return 0
	}
	slowest := slices.MaxFunc(sim.workers, func(a, b *simWorker) int { return a.slow - b.slow })
	return 4 * time.Duration(max(slowest.slow, 1)) * sim.scenario.roundTime
}

// randomReserves sends workers into the reserve up to twice.
func randomReserves(sim *simulation) {
	for range sim.rng.IntN(3) {
		sim.after(sim.between(500*time.Millisecond, simFaulty), func() { sim.keepOnly(1 + sim.rng.IntN(2)) })
	}
}

// keepOnly has the leader find that some workers are as fast as all, which takes more steps than a
// simulated job has.
func (sim *simulation) keepOnly(workers int) {
	for job, s := range sim.schedulers() {
		if len(s.eligibleWorkers()) <= max(workers, s.selector.MinWorkers) {
			continue
		}
		for range 100 {
			c := s.selector.JobView
			c.MinWorkers, c.StepsLeftInStage, c.LinkProbePending = max(workers, c.MinWorkers), 1000, false
			for i := range c.Workers {
				c.Workers[i].SecondsPerMicroBatch = 1
			}
			s.selector.Update(c)
			n := len(s.eligibleWorkers())
			s.selector.ObserveStep(selection.StepTiming{Total: time.Duration(n) * time.Hour, SlowestWorkerCompute: 1, WorkerCount: n}, true)
		}
		sim.trace("%v: only %v compute %s", sim.now, s.eligibleWorkers(), job)
	}
}

// schedulers yields those of the leader's jobs, each with its job's ID.
func (sim *simulation) schedulers() iter.Seq2[string, *scheduler] {
	return func(yield func(string, *scheduler) bool) {
		l := sim.leader()
		if l == nil {
			return
		}
		for _, s := range l.drivers {
			if s.machine != nil && s.machine.leader != nil && !yield(s.job.id, &s.machine.leader.scheduler) {
				return
			}
		}
	}
}

// longRounds is a job of one round and its evaluation, in which each of three workers has one or
// two of four micro-batches. Each takes a minute.
func longRounds(by adders, audit float32, script func(*simulation), demand func(*simulation) string) scenario {
	return scenario{
		replicas: 3, workers: 3, microBatches: 4, chunk: toyjob.Floats, calm: true, together: true, adders: by, audit: audit, roundTime: 4 * time.Minute,
		jobs: func(sim *simulation) {
			sim.recipe.Epochs, sim.recipe.LocalSteps, sim.recipe.Wire, sim.recipe.WireUnit = 1, 4, job.WireFloat32, 0
		},
		script: script, demand: demand,
	}
}

// computes demands that workers begin at most so many times the round's examples.
func computes(times float64) func(*simulation) string {
	return func(sim *simulation) string {
		all := 0
		for _, k := range sim.workers {
			all += k.computed
		}
		if float64(all) > times*float64(sim.recipe.Data.Train) {
			return fmt.Sprintf("waste: %d examples were computed of %d", all, sim.recipe.Data.Train)
		}
		return ""
	}
}

// A worker that computes for minutes is left alone. One that dies or hangs is replaced, and the
// others keep what they have.
func TestLongRounds(t *testing.T) {
	at := func(do func(*simulation)) func(*simulation) {
		return func(sim *simulation) { sim.after(time.Minute/2, func() { do(sim) }) }
	}
	underWay := func(sim *simulation) {
		if m := sim.leader().drivers[0].machine; !m.IsLocalSGDRoundInProgress() || m.leader.waitReason() != "" {
			sim.violated("computing: %v, and the status says %q", m.IsLocalSGDRoundInProgress(), m.leader.waitReason())
		}
	}
	dies := at(func(sim *simulation) { sim.workers[2].crash(time.Hour) })
	for name, s := range map[string]scenario{
		"nothing happens":           longRounds(workersAdd, 0, at(underWay), computes(1)),
		"every block is audited":    longRounds(leaderAdds, 1, at(underWay), computes(2)),
		"the leader dies":           longRounds(workersAdd, 0, at(func(sim *simulation) { sim.leader().crash(time.Second) }), computes(1)),
		"a worker is silent for 2s": longRounds(workersAdd, 0, at(func(sim *simulation) { sim.cutNATS(&sim.workers[2].process, 2*time.Second, true, true) }), computes(1)),
		"a worker dies":             longRounds(workersAdd, 0, dies, computes(1.55)),
		"a worker hangs":            longRounds(leaderAdds, 0, func(sim *simulation) { sim.workers[0].stuck = true }, computes(1)),
		"a third worker decides, and is silent at times": longRounds(leaderAdds, 1, func(sim *simulation) {
			sim.workers[0].errorRate = 1
			for when := time.Minute; when < 10*time.Minute; when += time.Minute / 2 {
				for _, k := range sim.workers[1:] {
					sim.after(when, func() { sim.cutNATS(&k.process, 2*time.Second, false, true) })
				}
			}
		}, nil),
	} {
		t.Run(name, func(t *testing.T) {
			skip.Case(t, name == "nothing happens" || name == "a worker hangs")
			if failure, _ := s.check(1, silent); failure != "" {
				t.Error(failure)
			}
		})
	}
}

// The reserve gets no gradients, and takes over when the only worker with blocks fails.
var reserveScenarios = map[string]scenario{
	"the reserve replaces a dead worker":    withReserve(func(sim *simulation) { sim.workers[0].crash(time.Hour) }),
	"the reserve replaces a hanging worker": withReserve(func(sim *simulation) { sim.workers[0].stuck = true }),
	"the reserve works for a new leader": withReserve(func(sim *simulation) {
		sim.workers[0].crash(time.Hour)
		sim.leader().crash(time.Second)
	}),
}

func init() { maps.Copy(scenarios, reserveScenarios) }

// withReserve has one of three workers compute alone for a while. None of them may be sent a
// gradient or fetch one then, unless a much faster one takes its place. After that comes a fault.
func withReserve(fault func(*simulation)) scenario {
	const from, quiet, until = 2 * time.Second, 3 * time.Second, 4 * time.Second
	s := sharing(3, func(sim *simulation) { sim.recipe.Epochs, sim.recipe.WireUnit = 14, min(1, sim.recipe.WireUnit) }, nil)
	s.microBatches = 1
	s.script = func(sim *simulation) {
		sim.after(from, func() { // the faults aim at the first worker
			for _, r := range sim.schedulers() {
				i := max(0, slices.IndexFunc(sim.workers, func(k *simWorker) bool { return r.selector.MayCompute(k.id) }))
				sim.workers[0], sim.workers[i] = sim.workers[i], sim.workers[0]
			}
		})
		swapped := false
		sim.after(quiet, func() {
			sim.inject = func(p *process, a any) bool {
				for _, r := range sim.schedulers() {
					swapped = swapped || len(r.eligibleWorkers()) > 1 || !r.selector.MayCompute(sim.workers[0].id)
				}
				if swapped {
					return false
				}
				switch a.(type) {
				case worker.FetchGradient, worker.FetchState:
					sim.violated("waste: %s fetches", p.id)
				}
				if gradientChunk(a) != nil && slices.ContainsFunc(sim.workers, func(k *simWorker) bool { return k.job != nil && !k.unsubscribed }) {
					sim.violated("waste: a worker is sent a gradient")
				}
				return false
			}
		})
		sim.after(until, func() {
			if sim.inject = nil; swapped || sim.workers[0].job == nil || sim.workers[2].job == nil {
				sim.occurred = 0 // another worker computes, the job is over, or a worker has not joined it
			}
			fault(sim)
		})
	}
	return s
}
