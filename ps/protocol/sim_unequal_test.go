package protocol

import (
	"container/heap"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"convoy/api"
	"convoy/internal/cluster/bottleneck"
	"convoy/internal/lists"
	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/ps/selection"
	"convoy/test/toyjob"
)

// fastLink is the time for a float at which a gradient takes 80 ms.
const fastLink = 80 * time.Millisecond / toyjob.Floats

// machineKind describes a worker's machine.
type machineKind struct {
	each     time.Duration // for a micro-batch
	up, down float64       // times as slow as fastLink
	port     string        // "", "firewall", "off" or "isolated"
}

var usualKind = machineKind{each: 150 * time.Millisecond, up: 1, down: 1}

func (k machineKind) with(change func(*machineKind)) machineKind { change(&k); return k }

func withLink(slower float64) machineKind {
	return usualKind.with(func(k *machineKind) { k.up, k.down = slower, slower })
}

func withPort(port string) machineKind { return usualKind.with(func(k *machineKind) { k.port = port }) }

// unequal is a calm cluster with a long job, which a test runs for some time.
type unequal struct {
	*simulation
	t *testing.T
}

func newUnequal(t *testing.T, seed uint64, by adders, kinds ...machineKind) unequal {
	return clusterShape{replicas: 1, microBatches: 8, steps: 1200, by: by}.start(t, seed, kinds...)
}

type clusterShape struct {
	replicas, microBatches, steps int
	by                            adders
	most                          uint32        // workers.max
	fixed                         bool          // the job keeps all workers
	tick                          time.Duration // see scenario
}

func (c clusterShape) start(t *testing.T, seed uint64, kinds ...machineKind) unequal {
	s := scenario{replicas: c.replicas, workers: len(kinds), microBatches: c.microBatches, chunk: 2, calm: true, together: c.fixed, adders: c.by, floatTime: fastLink, jobs: func(sim *simulation) {
		r := &sim.recipe
		r.Model, r.Epochs, r.Batch, r.Data.Train, r.Wire, r.WireUnit = "toy", 1, c.microBatches, c.microBatches*c.steps, job.WireFloat32, 0
		sim.submit.CheckpointEvery = 0
		sim.submit.WorkersMax = c.most
		for i, k := range sim.workers {
			k.become(kinds[i])
		}
	}}
	s.tick = c.tick
	trace := silent
	if *simSeed != 0 {
		trace = t.Logf
	}
	return unequal{newSimulation(seed, s, trace), t}
}

func (k *simWorker) become(kind machineKind) {
	k.steady, k.slowerOut, k.slowerIn = kind.each, kind.up-1, kind.down-1
	k.firewalled, k.portless = kind.port == "firewall", kind.port == "off"
	if kind.port == "isolated" {
		k.sim.after(0, func() { k.sim.isolate(&k.process, time.Hour, directNet) })
	}
}

// add starts another worker.
func (u unequal) add(id string, kind machineKind) *simWorker {
	k := newSimWorker(u.simulation, id)
	u.workers = append(u.workers, k)
	k.become(kind)
	k.start()
	return k
}

// pass runs for some time.
func (u unequal) pass(d time.Duration) {
	for end := u.now + d; u.now < end && len(u.invariants.violations) == 0; {
		t := heap.Pop(&u.queue).(task)
		u.now = t.at
		t.do()
	}
}

// settle runs for some time, and returns the median of the steps in its second half.
func (u unequal) settle(d time.Duration) time.Duration {
	u.t.Helper()
	end := u.now + d
	u.pass(d)
	var took []time.Duration
	for i, at := range u.publishedAt {
		if i > 0 && at > end-d/2 {
			took = append(took, at-u.publishedAt[i-1])
		}
	}
	if len(u.invariants.violations) > 0 || len(took) == 0 {
		u.t.Fatalf("%d steps, %q:\n%s", len(took), u.invariants.violations, u.simulation)
	}
	slices.Sort(took)
	return took[len(took)/2]
}

func (u unequal) machine() *Machine { return u.leader().machineOf(u.id) }

func (u unequal) computing() (ids []string) {
	for _, a := range u.machine().leader.scheduler.plan.assignment {
		ids = append(ids, a.WorkerID)
	}
	return ids
}

func (u unequal) why() *api.Timing {
	t := u.machine().AverageStepTiming()
	bottleneck.Diagnose(t, u.recipe, bottleneck.Capacity{})
	return t
}

func (u unequal) expectAtMost(what string, got time.Duration, times float64, of time.Duration) {
	u.t.Helper()
	if got.Seconds() > times*of.Seconds() {
		u.t.Errorf("%s a step takes %v, want at most %g times %v; %v compute, the sums are %s; %s", what, got, times, of, u.computing(), u.machine().ReductionSummary(), u.machine().ScalingSummary())
	}
}

// Speeds and links differ up to tenfold, and some ports are closed.
func TestOneMoreMachineNeverSlowsAJob(t *testing.T) {
	of := seedsOf(*simSeeds, 2, 30)
	if *simSeed != 0 {
		of = seeds{*simSeed, 1}
	}
	for seed := of.first; seed < of.first+of.count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			r := rand.New(rand.NewPCG(seed, 2))
			tenfold := func() float64 { return []float64{1, 10, math.Pow(10, r.Float64())}[r.IntN(3)] }
			kinds := make([]machineKind, 3+r.IntN(6))
			for i := range kinds {
				kinds[i] = withLink(tenfold())
				kinds[i].each, kinds[i].port = time.Duration(tenfold()*float64(50*time.Millisecond)), []string{"", "", "", "firewall", "off"}[r.IntN(5)]
				if r.IntN(4) == 0 {
					kinds[i].up = tenfold()
				}
			}
			u := newUnequal(t, seed, []adders{workersAdd, workersAdd, leaderAdds}[r.IntN(3)], kinds[1:]...)
			before := u.settle(time.Minute)
			u.add([]string{"a", "z"}[r.IntN(2)], kinds[0])
			after := u.settle(2 * time.Minute)
			t.Logf("%v to %v: %v compute of %v; %s", before, after, u.computing(), kinds, u.machine().ReductionSummary())
			u.expectAtMost("with one more machine", after, 1.1, before)
		})
	}
}

func TestALinkChanges(t *testing.T) {
	skip.Long(t)
	for name, by := range map[string]adders{"all-reduce": workersAdd, "the leader adds": leaderAdds} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fast := usualKind.with(func(k *machineKind) { k.each *= 3 })
			without := newUnequal(t, 1, by, fast, fast, fast).settle(20 * time.Second)
			u := newUnequal(t, 1, by, fast, fast, fast, fast)
			all := u.settle(20 * time.Second)
			u.workers[1].slowerOut = 29
			u.expectAtMost("after a link has become thin", u.settle(40*time.Second), 1.1, without)
			if why := u.why().Why; !strings.Contains(why, "w2 is a spare, because its link sends") {
				t.Errorf("the cause is %q", why)
			}
			u.workers[1].slowerOut = 0
			u.expectAtMost("after it has recovered", u.settle(4*time.Minute), 1.1, all)
		})
	}
}

// A worker that the job must keep is named, and owns nothing.
func TestASlowLinkIsNamed(t *testing.T) {
	u := newUnequal(t, 1, workersAdd, usualKind, usualKind, usualKind, withLink(4).with(func(k *machineKind) { k.each /= 10 }))
	u.settle(30 * time.Second)
	why := u.why()
	if why.Cause != bottleneck.CauseSlowLink || !strings.Contains(why.Why, "w4") || u.machine().leader.scheduler.plan.isChunkOwner("w4") {
		t.Errorf("%s: %s; the sums are %s", why.Cause, why.Why, u.machine().ReductionSummary())
	}
	for _, w := range why.Workers {
		want := 32 / fastLink.Seconds()
		if w.Worker == "w4" {
			want /= 4
		}
		if math.Abs(w.SendBandwidth/want-1) > 0.25 || math.Abs(w.ReceiveBandwidth/want-1) > 0.25 {
			t.Errorf("%s sends %.0f and receives %.0f bit/s, want %.0f", w.Worker, w.SendBandwidth, w.ReceiveBandwidth, want)
		}
	}
}

// Busy cores cause such differences too.
func TestAHarmlessLinkIsNotBlamed(t *testing.T) {
	long := func(k *machineKind) { k.each = 4 * time.Second }
	u := clusterShape{replicas: 1, microBatches: 4, steps: 100, by: workersAdd, tick: 90 * time.Millisecond}.start(t, 1,
		usualKind.with(long), usualKind.with(long), withLink(2).with(long), withLink(6).with(long))
	u.settle(100 * time.Second)
	if w := u.why().Workers; w[2].ThinLink || !w[3].ThinLink {
		t.Errorf("the workers are %v", w)
	}
}

func TestTheStatusSaysWhileLinksAreMeasured(t *testing.T) {
	u := newUnequal(t, 1, workersAdd, usualKind, usualKind, usualKind, withLink(4))
	u.pass(3 * time.Second)
	if !u.machine().IsBandwidthProbePending() {
		t.Fatal("the links are known at once")
	}
	for u.machine().IsBandwidthProbePending() && u.now < time.Minute {
		u.pass(100 * time.Millisecond)
	}
	if u.machine().IsBandwidthProbePending() || !u.machine().leader.scheduler.prober.links.linkOf("w4").IsSlow() {
		t.Errorf("after %v the leader is not done, or has missed the slow link", u.now)
	}
}

// No estimate knows of latency, so only the measured steps can show it.
func TestANewWorkerIsOnTrial(t *testing.T) {
	u := newUnequal(t, 1, workersAdd, usualKind, usualKind, usualKind, usualKind)
	before := u.settle(10 * time.Second)
	u.add("w5", usualKind).latency = 150 * time.Millisecond
	u.expectAtMost("with a distant worker", u.settle(30*time.Second), 1.1, before)
	if says := u.machine().ScalingSummary(); !strings.Contains(says, "w5 is a spare, because a step took") {
		t.Errorf("the status says %q", says)
	}
}

func TestAClosedPortAffectsOnlyItsWorker(t *testing.T) {
	for _, port := range []string{"firewall", "off", "isolated"} {
		for _, id := range []string{"a", "z"} {
			t.Run(port+"/"+id, func(t *testing.T) {
				t.Parallel()
				u := newUnequal(t, 1, workersAdd, slices.Repeat([]machineKind{usualKind}, 7)...)
				before := u.settle(5 * time.Second)
				u.add(id, withPort(port))
				after := u.settle(10 * time.Second)
				u.expectAtMost("with it", after, 1.05, before)
				if computes := slices.Contains(u.computing(), id); u.traffic.toLeader > 0 || computes == (port == "isolated") {
					t.Errorf("the leader was sent %d floats, and %v compute; the sums are %s", u.traffic.toLeader, u.computing(), u.machine().ReductionSummary())
				}
			})
		}
	}
}

// If hardly a port is open, the leader adds, but for no more workers than it has memory for.
func TestTheLeaderAddsForFewWorkers(t *testing.T) {
	u := newUnequal(t, 1, workersAdd, slices.Repeat([]machineKind{withPort("off").with(func(k *machineKind) { k.each *= 5 })}, 8)...)
	for _, r := range u.replicas {
		u.after(time.Second, func() { r.machineOf(u.id).jobRecord.Submit.Needs.Summed = 4 })
	}
	u.settle(20 * time.Second)
	if ids := u.computing(); len(ids) != 4 {
		t.Errorf("%v compute; the sums are %s", ids, u.machine().ReductionSummary())
	}
}

func init() {
	maps.Copy(scenarios, map[string]scenario{
		"workers with closed ports send factors": withAllReduce(func(sim *simulation) {
			sim.occurred, sim.workers[0].portless, sim.workers[3].firewalled = 1, true, true
		}, allReduceThroughout).wide(),
	})
}

// inGroups is a random run in which the workers add in groups of two.
var inGroups = scenario{workers: 7, groupSize: 2, adders: workersAdd, jobs: func(sim *simulation) {
	for _, k := range sim.workers {
		k.firewalled, k.portless = sim.chance(0.1), sim.chance(0.1)
	}
	if sim.chance(0.5) {
		sim.submit.Needs.Summed = 3
	}
}}

func TestSimulatedGroups(t *testing.T) { simulate(t, inGroups, seedsOf(*simSeeds, 4, 100)) }

// wide gives a scenario's job a layer that sends factors.
func (s scenario) wide() scenario {
	s.chunk, s.jobs = 7*128, func(sim *simulation) { sim.recipe.Model = toyjob.Wide }
	return s
}

// With four micro-batches, a third worker helps only together with a fourth.
func TestMachinesThatJoinOneByOneAreUsed(t *testing.T) {
	slower := usualKind.with(func(k *machineKind) { k.each = 540 * time.Millisecond })
	usual := usualKind.with(func(k *machineKind) { k.each = 500 * time.Millisecond })
	u := clusterShape{replicas: 1, microBatches: 4, steps: 300, by: workersAdd, tick: 50 * time.Millisecond}.start(t, 1, usual, usual)
	two := u.settle(15 * time.Second)
	u.add("w3", slower)
	u.pass(30 * time.Second)
	u.add("w4", slower)
	u.expectAtMost("with two more machines", u.settle(30*time.Second), 0.7, two)
}

func TestALeaderOnASlowLinkIsNamed(t *testing.T) {
	u := newUnequal(t, 1, workersAdd, usualKind, usualKind, usualKind, usualKind)
	u.pass(time.Second)
	u.slowCoordinators([]float64{10})
	u.settle(20 * time.Second)
	why := u.why()
	blamed := slices.ContainsFunc(why.Workers, func(w *api.WorkerTiming) bool { return w.ThinLink })
	if blamed || !strings.Contains(why.Why, "The leader r1 has a slow link") || !strings.Contains(why.Why, "transfer-leader") {
		t.Errorf("the cause is %q, and the workers are %v", why.Why, why.Workers)
	}
}

func TestASpareSaysWhenItIsTriedAgain(t *testing.T) {
	skip.Long(t)
	u := newUnequal(t, 1, workersAdd, usualKind, usualKind.with(func(k *machineKind) { k.each *= 20 }))
	u.settle(time.Minute)
	spare := u.why().Workers[1]
	if spare.Role != "spare" || !strings.Contains(u.why().Why, "too slow for a share. The next try is in ") {
		t.Fatalf("%v: %s", spare, u.why().Why)
	}
	u.workers[1].become(usualKind)
	if u.pass(time.Duration(spare.RetrySeconds-1) * time.Second); len(u.computing()) != 1 {
		t.Errorf("%v compute before the time", u.computing())
	}
	if u.pass(20 * time.Second); u.why().Workers[1].Role != "active" {
		t.Errorf("after its trial, the recovered worker is %v", u.why().Workers[1])
	}
}

// Probes and trials cost a healthy cluster at most 3 %.
func TestEqualWorkersAllCompute(t *testing.T) {
	skip.Long(t)
	for _, n := range []int{2, 4, 8} {
		u := newUnequal(t, 1, workersAdd, slices.Repeat([]machineKind{usualKind.with(func(k *machineKind) { k.each *= 4 })}, n)...)
		u.pass(10 * time.Second)
		first := len(u.publishedAt)
		step := u.settle(4 * time.Minute)
		mean := (u.publishedAt[len(u.publishedAt)-1] - u.publishedAt[first]) / time.Duration(len(u.publishedAt)-1-first)
		u.expectAtMost(fmt.Sprint("on average, with ", n), mean, 1.03, step)
		u.expectAtMost(fmt.Sprint("with ", n), step, 1.5, 32*usualKind.each/time.Duration(n))
	}
}

// A job with one worker leaves a slow one, and does not come back to it.
func TestAJobWithOneWorkerFindsAFastOne(t *testing.T) {
	skip.Long(t)
	slow := usualKind.with(func(k *machineKind) { k.each *= 4 })
	u := clusterShape{replicas: 1, microBatches: 4, steps: 2000, by: workersAdd, most: 1, tick: 90 * time.Millisecond}.start(t, 1, slow, usualKind, usualKind)
	fast := u.settle(90 * time.Second)
	u.expectAtMost("at first", fast, 1.3, 4*usualKind.each)
	lists.Find(u.workers, func(k *simWorker) bool { return k.id == u.computing()[0] }).become(slow)
	u.expectAtMost("after its worker has slowed down", u.settle(30*time.Second), 1.1, fast)
}

// Probes that never arrive do not show that a link is fast.
func TestAVerySlowLinkIsNotForgotten(t *testing.T) {
	skip.Long(t)
	u := clusterShape{replicas: 1, microBatches: 4, steps: 2000, by: workersAdd, tick: 90 * time.Millisecond}.start(t, 1, usualKind, usualKind, usualKind, usualKind)
	u.pass(10 * time.Second)
	u.workers[0].become(withLink(25))
	u.pass(30 * time.Second)
	u.workers[0].become(withLink(2000))
	for range 100 {
		if u.pass(time.Second); u.machine().leader.scheduler.selector.State("w1").Reason != selection.SlowLink {
			t.Fatalf("after %v, w1 is %v", u.now, u.machine().leader.scheduler.selector.State("w1"))
		}
	}
}

// A scan of slow links spends the budget of minutes.
func TestWorkersReturnAfterTheLeadersSlowMinute(t *testing.T) {
	skip.Long(t)
	u := clusterShape{replicas: 1, microBatches: 8, steps: 2000, by: leaderAdds, tick: 90 * time.Millisecond}.start(t, 1,
		slices.Repeat([]machineKind{usualKind.with(func(k *machineKind) { k.each *= 4 })}, 8)...)
	before := u.settle(20 * time.Second)
	u.slowCoordinators([]float64{25})
	for began := u.now; u.machine().leader.scheduler.prober.links.fastLinkTransferSeconds(4*toyjob.Floats).Up < 1 && u.now < began+10*time.Minute; {
		u.pass(time.Second)
	}
	u.slowCoordinators([]float64{1})
	u.pass(2 * time.Minute)
	u.expectAtMost("two minutes later", u.settle(30*time.Second), 1.15, before)
}

func TestANewLeaderMeasuresTheSparesFirst(t *testing.T) {
	skip.Long(t)
	u := clusterShape{replicas: 3, microBatches: 8, steps: 2000, by: workersAdd, tick: 50 * time.Millisecond}.start(t, 1, usualKind, usualKind, withLink(25))
	u.settle(time.Minute)
	u.leader().crash(time.Hour)
	for range 400 {
		if u.pass(50 * time.Millisecond); u.leader() != nil && u.machine().leader != nil && slices.Contains(u.computing(), "w3") {
			t.Fatalf("after %v, the worker with the slow link computes", u.now)
		}
	}
	if spare := u.why().Workers[2]; !strings.Contains(spare.Spare, "its link") {
		t.Errorf("the spare is %v", spare)
	}
}
