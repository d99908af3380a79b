package protocol

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"convoy/api"
	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/ps/health"
	"convoy/test/toyjob"
	"convoy/worker"
)

// A defect is what is wrong with a simulated machine.
type defect string

const (
	noDefect         defect = ""
	isDown           defect = "is down"
	crashesOften     defect = "crashes every few seconds"
	crashesUnderLoad defect = "crashes whenever it computes"
	freezesOften     defect = "freezes every few seconds"
	hangsUnderLoad   defect = "hangs"
)

var lastingDefects = []defect{crashesOften, crashesUnderLoad, freezesOften, hangsUnderLoad}

// simMachine is the host of a worker, with the truth about its health.
type simMachine struct {
	*simWorker
	name    string
	defect  defect
	changes int // of defect; tasks of an earlier one are void
	// renames says that each of its worker's processes has another ID.
	renames bool
	// mayBeBackedOff is true from a lasting defect, or a second outage, until the machine is trusted again.
	mayBeBackedOff bool
	outages        int
	busyAt         time.Duration // when it last computed, or was not expected to
	dueAt          time.Duration // when its latest computation should end
}

// fleet is a cluster of machines that fail and recover, shared by several long jobs.
type fleet struct {
	unequal
	r        *rand.Rand // decides the history, whatever the cluster does
	machines []*simMachine
	// servedAt has the time at which each job last took a step, had a healthy machine computing, or could not run.
	servedAt    map[*simJob]time.Duration
	longestIdle time.Duration // of a healthy machine beside a waiting job
}

// startFleet starts machines that take each for a micro-batch, and the jobs that addJobs adds to the first one.
func startFleet(t *testing.T, seed uint64, s scenario, each []time.Duration, addJobs func(*fleet)) *fleet {
	f := &fleet{r: rand.New(rand.NewPCG(seed, 4)), servedAt: map[*simJob]time.Duration{}}
	s.workers, s.microBatches, s.chunk, s.calm, s.together, s.tick = len(each), 8, toyjob.Floats, true, true, 90*time.Millisecond
	s.jobs = func(sim *simulation) {
		f.unequal, sim.submit.WorkersMin = unequal{sim, t}, 1
		hosts := oneOf(f.r, 1, len(each), len(each))
		for i, k := range sim.workers {
			m := &simMachine{simWorker: k, name: k.id, renames: f.r.IntN(2) == 0}
			k.steady, k.machineName, k.hostIDs, k.boot = each[i], m.name, []string{fmt.Sprint("host-", i%hosts)}, m.restart
			f.machines = append(f.machines, m)
		}
		addJobs(f)
	}
	trace := silent
	if *simSeed != 0 {
		trace = t.Logf
	}
	newSimulation(seed, s, trace)
	f.inject = f.watchComputations
	f.after(f.repairedAt+1, func() { f.inject = f.watchComputations })
	f.after(time.Second, f.watchIdleMachines)
	return f
}

// lasts gives a job the given number of steps, with one example in each micro-batch.
func (j *simJob) lasts(steps int) *simJob {
	r := &j.recipe
	r.Model, r.Epochs, r.Batch, r.Data.Train, r.Wire, r.WireUnit = "toy", 1, r.MicroBatches, r.MicroBatches*steps, job.WireFloat32, 0
	j.submit.CheckpointEvery = 0
	return j
}

func (m *simMachine) restart() {
	if m.defect == isDown {
		return
	}
	if m.renames {
		m.rename(fmt.Sprintf("%s-%d", m.name, m.lives))
	}
	m.start()
}

// suffer gives the machine another defect, or repairs it.
func (m *simMachine) suffer(d defect, period time.Duration) {
	m.sim.trace("%v: the defect of %s becomes %q", m.sim.now, m.name, d)
	m.defect, m.changes = d, m.changes+1
	m.setStuck(d == hangsUnderLoad)
	if d == isDown {
		m.outages++
	}
	m.mayBeBackedOff = m.mayBeBackedOff || slices.Contains(lastingDefects, d) || m.outages > 1
	switch d {
	case isDown:
		m.crash(never)
	case crashesOften:
		m.repeat(period, func() { m.crash(m.sim.between(50*time.Millisecond, 700*time.Millisecond)) })
	case freezesOften:
		m.repeat(min(period, 4*time.Second), func() { m.freeze(m.sim.between(600*time.Millisecond, time.Second)) })
	}
	if !m.up {
		m.restart()
	}
}

// repeat runs do about once in each period, while the machine keeps its defect.
func (m *simMachine) repeat(period time.Duration, do func()) {
	changes := m.changes
	m.sim.after(m.sim.between(period*3/4, period*5/4), func() {
		if m.changes == changes {
			do()
			m.repeat(period, do)
		}
	})
}

func (f *fleet) watchComputations(p *process, action any) (crash bool) {
	c, computes := action.(worker.ComputeBlocks)
	if !computes {
		return false
	}
	m := f.machines[slices.IndexFunc(f.machines, func(m *simMachine) bool { return &m.process == p })]
	m.busyAt, m.dueAt = f.now, f.now
	for _, n := range c.Blocks {
		m.dueAt += m.steady * time.Duration(n.High-n.Low)
	}
	if m.defect == crashesUnderLoad {
		m.later(f.between(time.Millisecond, m.steady), func() { m.crash(500 * time.Millisecond) })
	}
	return false
}

func (f *fleet) healthOf(m *simMachine) *api.WorkerHealth {
	if l := f.leader(); l != nil {
		return l.dispatcher.WorkerHealth(m.id)
	}
	return nil
}

func (f *fleet) isBackedOff(m *simMachine) bool {
	return f.healthOf(m).GetState() == health.StateBackedOff
}

func (f *fleet) isDrained(m *simMachine) bool { return f.replicas[0].fsm.DrainOf(m.name) != nil }

// watchIdleMachines measures for how long a healthy machine computes nothing while a job gets
// nowhere. A repaired machine counts as healthy once its back-off has ended.
func (f *fleet) watchIdleMachines() {
	f.after(250*time.Millisecond, f.watchIdleMachines)
	idle := 0
	for _, m := range f.machines {
		if m.defect == hangsUnderLoad && m.job != nil && f.now < m.dueAt {
			f.servedAt[f.replicas[0].driver(m.job.ID).job] = f.now // A hang begins when the result is due.
		}
		if m.defect != noDefect || f.isDrained(m) || m.mayBeBackedOff && f.isBackedOff(m) {
			m.busyAt = f.now
			continue
		}
		if m.up && length(m.machine, "blocksInProgress") > 0 {
			// A simulated worker cannot stop within a block, even if it has left the job.
			if m.busyAt = f.now; m.job == m.computes {
				f.servedAt[f.replicas[0].driver(m.job.ID).job] = f.now
			}
		} else if f.now-m.busyAt > time.Second {
			idle++
		}
	}
	for _, j := range f.jobs {
		cannotStart := len(j.rows) == 0 && int(j.submit.WorkersMin) > idle || j.submit.Audit >= 1 && idle < 2
		if isSound := j.fails == ""; !isSound || !f.isUnfinished(j) || cannotStart {
			f.servedAt[j] = f.now
		} else if n := len(j.publishedAt); n > 0 {
			f.servedAt[j] = max(f.servedAt[j], j.publishedAt[n-1])
		}
		for _, m := range f.machines {
			wasted := f.now - max(m.busyAt, f.servedAt[j])
			if f.longestIdle = max(f.longestIdle, wasted); wasted > 30*time.Second {
				f.violated("idle: %s has computed nothing for %v, while %s waits:\n%s", m.id, wasted, j.id, f.simulation)
			}
		}
	}
}

func (f *fleet) recordOf(j *simJob) *api.JobRecord {
	for _, r := range f.replicas {
		if final := r.driver(j.id).final; final != nil {
			return final
		}
	}
	return nil
}

func (f *fleet) hasEnded(j *simJob) bool { return f.recordOf(j) != nil }

func (f *fleet) isUnfinished(j *simJob) bool { return j.inLog && !f.hasEnded(j) }

// passChecked runs for some time, in which no invariant may break and no sound job may fail.
func (f *fleet) passChecked(d time.Duration) {
	f.t.Helper()
	f.pass(d)
	for _, j := range f.jobs {
		if r := f.recordOf(j); r != nil && r.Phase != api.Phase_PHASE_FINISHED && j.fails == "" {
			f.violated("%s is %v: %s", j.id, r.Phase, r.Reason)
		}
	}
	if len(f.invariants.violations) > 0 {
		f.t.Fatal(f.invariants.violations[0])
	}
}

// await runs until done returns true, and returns how long that took.
func (f *fleet) await(what string, limit time.Duration, done func() bool) time.Duration {
	f.t.Helper()
	began := f.now
	for !done() {
		if f.passChecked(100 * time.Millisecond); f.now-began > limit {
			f.t.Fatalf("%v: waited %v until %s:\n%s", f.now, limit, what, f.simulation)
		}
	}
	return f.now - began
}

// throughput runs for some time, and returns the examples that all jobs train in a second. It counts
// the steps at both ends in proportion, and so runs on until those have ended.
func (f *fleet) throughput(d time.Duration) (examples float64) {
	from, to := f.now, f.now+d
	f.passChecked(d + 40*time.Second)
	for _, j := range f.jobs {
		for i := 1; i < len(j.publishedAt); i++ {
			began, ended := j.publishedAt[i-1], j.publishedAt[i]
			if within := min(ended, to) - max(began, from); within > 0 {
				examples += float64(j.recipe.Batch) * within.Seconds() / (ended - began).Seconds()
			}
		}
	}
	return examples / d.Seconds()
}

// troubledFleet runs 2 to 5 jobs on 3 to 8 machines, which fail and recover in random ways while at least
// one is healthy. In the end all are repaired.
func troubledFleet(t *testing.T, seed uint64) *fleet {
	r := rand.New(rand.NewPCG(seed, 5))
	usual, each := oneOf[time.Duration](r, 150, 300, 600)*time.Millisecond, make([]time.Duration, 3+r.IntN(6))
	for i := range each {
		each[i] = usual * oneOf[time.Duration](r, 1, 1, 1, 1, 1, 1, 2, 7)
	}
	s := scenario{replicas: oneOf(r, 1, 1, 1, 3), adders: oneOf(r, leaderAdds, workersAdd)}
	f := startFleet(t, seed, s, each, func(f *fleet) {
		for range 1 + r.IntN(4) {
			f.addJob(1, oneOf(r, 4, 8)).submitAfter(time.Duration(r.IntN(60)) * time.Second)
		}
		for i, j := range f.jobs {
			// The first job outlasts any history. Others may end while machines fail.
			if j.lasts(int(15 * time.Minute / usual)); i > 0 && r.IntN(4) == 0 {
				j.lasts(10)
			}
			s := j.submit
			s.Owner, s.Priority, s.WorkersMax = oneOf(r, "ada", "bob", "cy"), oneOf[int32](r, 0, 0, 0, 1, -1), oneOf[uint32](r, 0, 0, 0, 1, 2)
			if s.WorkersMax == 0 && r.IntN(4) == 0 {
				s.WorkersMin = uint32(2 + r.IntN(len(each)-1))
			}
		}
	})
	f.passChecked(7 * time.Second)
	for range 4 + r.IntN(8) {
		f.passChecked(oneOf[time.Duration](r, 1, 5, 15, 30) * time.Second)
		m, d := oneOf(r, f.machines...), oneOf(r, append(lastingDefects, isDown, noDefect, noDefect)...)
		period, killsLeader := oneOf[time.Duration](r, 1100, 3000, 8000)*time.Millisecond, r.IntN(6) == 0
		if slices.ContainsFunc(f.machines, func(other *simMachine) bool { return other != m && other.defect == noDefect }) {
			m.suffer(d, period)
		}
		if l := f.leader(); killsLeader && l != nil {
			l.crash(2 * time.Second)
		}
	}
	f.passChecked(40 * time.Second)
	for _, m := range f.machines {
		m.suffer(noDefect, 0)
	}
	return f
}

// In each history, no job fails, no healthy machine idles for over 30 s beside a waiting job, and all
// repaired machines return within ten minutes. Then one machine stays bad. After two minutes, the cluster
// must have 85 % of the throughput that it has if that machine is switched off instead.
func TestMachineHistories(t *testing.T) {
	skip.Long(t)
	of := seedsOf(*simSeeds, 0, 6)
	if *simSeed != 0 {
		of = seeds{*simSeed, 1}
	}
	for seed := of.first; seed < of.first+of.count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			var throughputs [2]float64
			var longestIdle, returned time.Duration
			var lasting defect
			for i := range throughputs {
				f := troubledFleet(t, seed)
				returned = f.await("all machines return", 10*time.Minute, func() bool { return !slices.ContainsFunc(f.machines, f.isBackedOff) })
				lasting = oneOf(f.r, lastingDefects...)
				oneOf(f.r, f.machines...).suffer([]defect{lasting, isDown}[i], oneOf[time.Duration](f.r, 1100, 3000, 8000)*time.Millisecond)
				f.passChecked(2 * time.Minute)
				throughputs[i], longestIdle = f.throughput(2*time.Minute), max(longestIdle, f.longestIdle)
			}
			ratio := throughputs[0] / throughputs[1]
			t.Logf("seed %d: throughput ratio %.3f, longest idle %.1f s, return after %.0f s; the bad machine %s", seed, ratio, longestIdle.Seconds(), returned.Seconds(), lasting)
			if !(ratio >= 0.85) {
				t.Errorf("beside a machine that %s, the cluster trains %.2f examples a second, and %.2f without it", lasting, throughputs[0], throughputs[1])
			}
		})
	}
}
