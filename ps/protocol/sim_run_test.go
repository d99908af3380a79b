package protocol

import (
	"container/heap"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"convoy/api"
	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/ps/control"
	"convoy/test/toyjob"
	"convoy/worker"
)

var (
	simSeed  = flag.Uint64("sim.seed", 0, "replay one simulated run, with its story")
	simFirst = flag.Uint64("sim.first", 1, "the first seed of the simulated runs")
	simSeeds = flag.Uint64("sim.seeds", 0, "simulated runs (default: those of the tier)")
)

// Faults begin within simFaulty. After that they are repaired, and the job must end within
// simPatience.
const (
	simFaulty   = 4 * time.Second
	simPatience = 30 * time.Second
)

// scenario sets up a run. The seed decides what is zero.
type scenario struct {
	replicas, workers, microBatches, chunk int
	groupSize                              int  // 0: the default
	validates                              bool // the jobs have validation examples
	several                                bool // labels for an example, in the first job
	staged                                 bool
	stopsEarly                             bool
	diskTime                               time.Duration // that a checkpoint takes longer
	losesDisks                             bool          // the cluster has three or five replicas, and may start with empty folders
	noClip                                 bool
	calm                                   bool          // no faults but the script's, and no message lost by chance
	bitFlips                               bool          // fetched gradients may have a bit flipped
	loss                                   float64       // share of NATS's messages that is lost throughout
	adders                                 adders        // 0: the leader in a calm scenario, else the seed decides
	together                               bool          // the job waits for all workers
	floatTime                              time.Duration // that a link takes for a float; 0: none
	tick                                   time.Duration // between two Ticks; 0: wire.TickInterval
	patience                               time.Duration // that the jobs may take beyond simPatience
	audit                                  float32
	roundTime                              time.Duration // that one worker takes for a whole round; 0: the jobs have no rounds
	drawsRounds                            bool          // the seed decides roundTime
	mutations                              mutations
	logRules                               control.Mutations
	workerRules                            worker.Mutations
	jobs                                   func(*simulation)        // adds jobs to the first one
	script                                 func(*simulation)        // plans the faults
	demand                                 func(*simulation) string // more than the invariants; "" if it holds
}

func newSimulation(seed uint64, p scenario, trace func(string, ...any)) *simulation {
	sim := &simulation{
		scenario: p, rng: rand.New(rand.NewPCG(seed, 1)), lastAt: map[route]time.Duration{}, cuts: map[link]bool{}, byName: map[string]*simReplica{},
		trace: trace, faulty: true, loss: p.loss, byInbox: map[string]*process{}, traffic: traffic{floats: map[uint64]int{}},
	}
	sim.invariants = &invariants{sim: sim}
	pick := func(settled int, from ...int) int {
		if drawn := from[sim.rng.IntN(len(from))]; settled == 0 {
			return drawn
		}
		return settled
	}
	counts, epochs := []int{1, 2, 3, 4}, 4+sim.rng.IntN(5)
	if p.drawsRounds {
		counts, epochs = []int{1, 2, 3, 3, 5, 6, 7}, epochs/2
	}
	sim.simJob = sim.addJob(epochs, pick(p.microBatches, 4, 8, 16))
	if p.adders == 0 && !p.calm && sim.chance(0.6) {
		sim.scenario.adders = workersAdd
	}
	if p.noClip || sim.scenario.adders == workersAdd && sim.chance(0.5) { // updates begin early without it
		sim.recipe.Optimizer.ClipNorm = 0
	}
	sim.chunk = pick(p.chunk, 1, 2, 7, toyjob.Floats)
	if sim.chance(0.25) {
		sim.recipe.Wire, sim.recipe.WireUnit = job.WireBFloat16, 1<<sim.rng.IntN(3)
	}
	if sim.chance(0.15) && p.floatTime == 0 && !p.staged && !sim.recipe.Local() {
		sim.recipe.Model = toyjob.Wide
		sim.chunk *= 128 // since its gradients are longer
	}
	sim.scenario.validates = p.validates || !p.calm && p.script == nil && seed%2 == 0
	if p.staged {
		sim.recipe.Stages = toyjob.Stages
	} else if p.stopsEarly || !p.calm && p.script == nil && seed%3 == 0 {
		sim.recipe.EarlyStop = simStops[seed/3%uint64(len(simStops))].rule
	}
	for i := range pick(p.workers, counts...) {
		sim.workers = append(sim.workers, newSimWorker(sim, fmt.Sprintf("w%d", i+1)))
	}
	if p.drawsRounds {
		sim.scenario.roundTime = drawRoundTime(sim)
	}
	switch random := !p.calm && p.script == nil; {
	case p.several || random && seed%5 < 2:
		toyjob.SeveralLabels(&sim.recipe)
	}
	if !p.calm && p.audit == 0 && sim.chance(0.2) {
		p.audit = 0.3
	}
	least := 1
	if p.together {
		least = len(sim.workers)
	}
	sim.submit.WorkersMin, sim.submit.Audit = uint32(least), p.audit
	if p.jobs != nil {
		p.jobs(sim)
	}
	if p.losesDisks {
		sim.startReplicas(pick(p.replicas, 3, 3, 5), sim.chance(1.0/3))
	} else {
		sim.startReplicas(pick(p.replicas, 1, 2, 3, 3, 3, 5), false)
	}
	for i, k := range sim.workers {
		from := 300 * time.Millisecond
		if i >= least && sim.chance(0.2) {
			from = simFaulty // it joins while the job runs
		}
		sim.after(sim.between(0, from), k.start)
	}
	if !p.calm {
		sim.loss = []float64{0.01, 0.01, 0.01, 0.1}[sim.rng.IntN(4)]
	}
	sim.bitFlips = p.bitFlips || (!p.calm && sim.chance(0.1))
	sim.planFaults()
	return sim
}

// startReplicas starts a cluster that has the first job in its log. With empty, its replicas
// must first found it, and some start late.
func (sim *simulation) startReplicas(n int, empty bool) {
	for _, j := range sim.jobs {
		j.complete()
	}
	var members []simMember
	for i := range n {
		members = append(members, simMember{newSimReplica(sim, fmt.Sprintf("r%d", i+1)).id, true})
	}
	begin := &api.Entry{Body: &api.Entry_ClusterBegin{ClusterBegin: &api.ClusterBegin{Uid: simUID, Version: control.MaxLogVersion}}}
	sim.firstLog = []simEntry{{term: 1, members: members}, {term: 1, data: encode(begin)}, {term: 1, data: encode(sim.entry())}}
	for _, r := range sim.replicas {
		if r.told, r.raft.young = members, empty; !empty {
			r.found()
		}
		r.start()
	}
	for _, r := range sim.replicas {
		if empty && sim.chance(0.5) {
			r.crash(sim.between(0, 2*time.Second))
		}
	}
}

// planFaults decides what goes wrong, and when all of it is repaired.
func (sim *simulation) planFaults() {
	if sim.scenario.script != nil {
		sim.scenario.script(sim)
	}
	if sim.scenario.calm {
		sim.faulty = false
	} else {
		if sim.scenario.audit == 0 {
			sim.sameFault, sim.faultKind = sim.chance(0.3), sim.rng.IntN(1000)
		}
		for range sim.rng.IntN(12) {
			sim.after(sim.between(100*time.Millisecond, simFaulty), sim.randomFault)
		}
		if sim.chance(0.05) {
			sim.after(sim.between(time.Second, simFaulty), sim.cancelJob)
		}
	}
	sim.repairedAt = simFaulty + 2500*time.Millisecond
	sim.after(sim.repairedAt, func() {
		sim.faulty, sim.inject, sim.loss = false, nil, sim.scenario.loss
		for _, p := range sim.processes() {
			p.crashIn = 0
			if !p.up {
				p.boot()
			}
		}
		sim.trace("%v: the trouble is over", sim.now)
	})
}

// run runs until all jobs have ended on all replicas. It returns what was wrong, or "".
func (sim *simulation) run() string {
	const perStep = 16 * toyjob.Floats // more than any link carries
	patience := simPatience + sim.scenario.patience + time.Duration(len(sim.truth))*perStep*sim.scenario.floatTime
	for _, j := range sim.jobs {
		patience += time.Duration(len(j.truth)) * sim.roundsAtMost()
	}
	for len(sim.invariants.violations) == 0 && sim.now < sim.repairedAt+patience && len(sim.queue) > 0 {
		t := heap.Pop(&sim.queue).(task)
		sim.now = t.at
		t.do()
		if sim.mustRecover {
			return strings.Join(sim.invariants.violations, "\n")
		}
		sim.invariants.progress()
		if sim.ended() {
			for _, r := range sim.replicas {
				for _, s := range r.drivers {
					sim.invariants.end(s)
				}
			}
			return strings.Join(sim.invariants.violations, "\n")
		}
	}
	if len(sim.invariants.violations) == 0 {
		sim.violated("I6: the jobs have not ended:\n%s", sim)
	}
	return strings.Join(sim.invariants.violations, "\n")
}

func (sim *simulation) ended() bool {
	for _, r := range sim.replicas {
		if !r.up || slices.ContainsFunc(r.drivers, func(s *simDriver) bool { return s.final == nil }) {
			return false
		}
	}
	return sim.disksToLose <= 0
}

func silent(string, ...any) {}

// TestSimulatedFaults runs clusters from seeds. Whatever goes wrong on the way, each ends
// with the state of the run without faults. `make sim SEEDS=n` runs more of them.
func TestSimulatedFaults(t *testing.T) {
	simulate(t, scenario{jobs: randomJobs}, seedsOf(*simSeeds, 8, 300))
}

// seeds are count seeds from first on.
type seeds struct{ first, count uint64 }

// seedsOf returns as many seeds as a flag asks for. If that is 0, `go test ./...` takes the first
// quick of all seeds, and `make test-long` the others.
func seedsOf(asked, quick, all uint64) seeds {
	switch {
	case asked > 0:
		return seeds{*simFirst, asked}
	case skip.Full():
		return seeds{*simFirst + quick, all - quick}
	}
	return seeds{*simFirst, quick}
}

// simulate runs seeds on all cores, and shows the progress of a long run.
func simulate(t *testing.T, s scenario, of seeds) {
	if *simSeed != 0 {
		if failure := newSimulation(*simSeed, s, t.Logf).run(); failure != "" {
			t.Fatal(failure)
		}
		return
	}
	first, count := of.first, of.count
	var next, failed atomic.Uint64
	next.Store(first)
	begun, told := time.Now(), time.Now()
	var mu sync.Mutex
	var longest time.Duration
	var slowest uint64
	redone, lostBest, lostDisks, withLoss, stalemates := 0, 0, 0, 0, 0
	var group sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		group.Go(func() {
			for failed.Load() < 10 {
				seed := next.Add(1) - 1
				if seed >= first+count {
					return
				}
				sim := newSimulation(seed, s, silent)
				failure := sim.run()
				mu.Lock()
				redone += sim.invariants.redone
				lostDisks, withLoss = lostDisks+sim.invariants.lostDisks, withLoss+min(sim.invariants.lostDisks, 1)
				if sim.mustRecover {
					stalemates++
				}
				if sim.invariants.lostBest {
					lostBest++
				}
				if sim.invariants.longest > longest {
					longest, slowest = sim.invariants.longest, seed
				}
				if failure != "" {
					failed.Add(1)
					t.Errorf("seed %d: %s\nreplay it with: go test ./ps/protocol -run %s -v -sim.seed %d", seed, failure, t.Name(), seed)
				}
				if now := time.Now(); now.Sub(told) > 10*time.Second {
					told = now
					fmt.Fprintf(os.Stderr, "%d of %d simulated runs in %v, %d failed\n", seed-first+1, count, now.Sub(begun).Round(time.Second), failed.Load())
				}
				mu.Unlock()
			}
		})
	}
	group.Wait()
	t.Logf("%d disks were lost in %d of %d runs; %d runs ended without a leader, and with all committed entries in the newest log", lostDisks, withLoss, count, stalemates)
	t.Logf("%d jobs ended without their best checkpoint", lostBest)
	t.Logf("%d steps were done again; once all was well the longest wait for the next step was %v, in seed %d", redone, longest, slowest)
}

// TestSimulationReplays: a seed always gives the same run. It would not if a decision
// depended on the order of a map.
func TestSimulationReplays(t *testing.T) {
	of := seedsOf(0, 2, 15)
	for seed := of.first; seed < of.first+of.count; seed++ {
		s := []scenario{{jobs: randomJobs}, {jobs: randomJobs}, withLostDisks}[seed%3]
		var stories [2]strings.Builder
		for i := range stories {
			newSimulation(seed, s, func(format string, args ...any) { fmt.Fprintf(&stories[i], format+"\n", args...) }).run()
		}
		if a, b := stories[0].String(), stories[1].String(); a != b {
			t.Errorf("seed %d tells two stories:\n%s\n---\n%s", seed, a, b)
		}
	}
}
