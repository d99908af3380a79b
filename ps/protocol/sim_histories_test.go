package protocol

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"convoy/internal/test/skip"
)

// A history is a cluster of up to eight machines that changes.
type history struct {
	unequal
	r      *rand.Rand
	shape  clusterShape
	kinds  map[*simWorker]machineKind // of the workers that run
	usual  map[*simWorker]machineKind // to which they recover
	links  []float64                  // of the coordinators, the leader's first
	each   time.Duration              // of a good machine
	joined int
}

func oneOf[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func newHistory(t *testing.T, seed uint64) *history {
	r := rand.New(rand.NewPCG(seed, 3))
	h := &history{r: r, kinds: map[*simWorker]machineKind{}, usual: map[*simWorker]machineKind{}}
	h.shape = clusterShape{replicas: oneOf(r, 1, 1, 3), microBatches: oneOf(r, 4, 8, 16), steps: 2500, by: oneOf(r, workersAdd, workersAdd, workersAdd, leaderAdds)}
	h.each = oneOf[time.Duration](r, 500, 1500, 4000, 8000) * time.Millisecond / time.Duration(h.shape.microBatches)
	h.shape.tick = 90 * time.Millisecond // most of the work is ticks and heartbeats
	kinds := make([]machineKind, 2+r.IntN(7))
	for i := range kinds {
		kinds[i] = h.drawKind()
	}
	h.unequal, h.links = h.shape.start(t, seed, kinds...), slices.Repeat([]float64{1}, h.shape.replicas)
	for i, k := range h.workers {
		h.kinds[k], h.usual[k] = kinds[i], kinds[i]
	}
	return h
}

func (h *history) drawKind() machineKind {
	kind := withLink(oneOf(h.r, 1.0, 1, 1, 1, 1, 3))
	kind.each = time.Duration(oneOf(h.r, 1, 1, 1, 1.08, 2) * float64(h.each))
	return kind
}

func (h *history) running() []*simWorker {
	return slices.DeleteFunc(slices.Clone(h.workers), func(k *simWorker) bool { return k.isFailed })
}

// change does one thing to the cluster.
func (h *history) change() {
	running := h.running()
	k := oneOf(h.r, running...)
	kind := h.kinds[k]
	switch event := h.r.IntN(9); {
	case event < 2 && len(running) < 8:
		h.joined++
		kind = h.drawKind()
		k = h.add(fmt.Sprint(oneOf(h.r, "a", "z"), h.joined), kind)
		h.usual[k] = kind
	case event <= 2 && len(running) > 2:
		k.isFailed = true
		k.crash(time.Hour)
	case event <= 4:
		if kind.up = oneOf(h.r, 2.0, 4, 10, 25); h.r.IntN(4) > 0 {
			kind.down = kind.up
		}
	case event == 5:
		kind.each = oneOf[time.Duration](h.r, 2, 4, 10) * h.usual[k].each
	case event == 6:
		h.links[h.r.IntN(len(h.links))] = oneOf(h.r, 2.0, 4, 10, 25)
	default: // most things recover
		for i := range h.links {
			h.links[i] = oneOf(h.r, 1, 1, 1, h.links[i])
		}
		for _, k := range running {
			h.kinds[k] = oneOf(h.r, h.usual[k], h.usual[k], h.usual[k], h.kinds[k])
			k.become(h.kinds[k])
		}
		kind = h.kinds[k]
	}
	h.kinds[k] = kind
	k.become(kind)
	h.slowCoordinators(h.links)
	h.trace("%v: the cluster becomes %s", h.now, h)
}

func (h *history) String() string {
	text := fmt.Sprintf("%+v, coordinators %v", h.shape, h.links)
	for _, k := range h.running() {
		text += fmt.Sprintf(", %s %v", k.id, h.kinds[k])
	}
	return text
}

// slowCoordinators sets how many times as slow as fastLink their links are, the leader's first.
func (u unequal) slowCoordinators(links []float64) {
	first := slices.Index(u.replicas, u.leader())
	for i, slower := range links {
		r := u.replicas[(first+i)%len(links)]
		r.slowerIn, r.slowerOut = slower-1, slower-1
	}
}

// take runs until some steps and some time have passed, and returns the median of those steps. Each is
// averaged with the one before, because long and short steps alternate on a slow link.
func (u unequal) take(steps int, d time.Duration) time.Duration {
	first, began := max(2, len(u.publishedAt)), u.now
	for len(u.publishedAt) < first+steps || u.now < began+d {
		if u.pass(100 * time.Millisecond); len(u.invariants.violations) > 0 || u.now > began+time.Hour/2 {
			u.t.Fatalf("%q:\n%s", u.invariants.violations, u.simulation)
		}
	}
	var took []time.Duration
	for i := first; i < len(u.publishedAt); i++ {
		took = append(took, (u.publishedAt[i]-u.publishedAt[i-2])/2)
	}
	slices.Sort(took)
	return took[len(took)/2]
}

// lowerBound returns a time that no step of some workers can beat: the best division of the micro-batches, if
// a worker has sent its last block's gradient after computing, and the gradient's way to each process.
func (h *history) lowerBound(kinds []machineKind) (least time.Duration) {
	const gradient = float64(80 * time.Millisecond)
	done := make([]time.Duration, len(kinds))
	for i, k := range kinds {
		done[i] = k.each + time.Duration(gradient*max(k.up, h.links[0]))
		if len(kinds) > 1 {
			least = max(least, time.Duration(gradient*k.down))
		}
	}
	for range h.shape.microBatches {
		i := slices.Index(done, slices.Min(done))
		least, done[i] = max(least, done[i]), done[i]+kinds[i].each
	}
	return least
}

// fixedSetBelow tries all sets of the running workers, each in a job that must keep them all. It returns the best
// one if its step is shorter than limit. It skips sets of the same kinds, and those that lowerBound rules out.
func (h *history) fixedSetBelow(limit time.Duration) (best []machineKind, _ time.Duration) {
	running, tried := h.running(), map[string]bool{}
	for members := 1; members < 1<<len(running); members++ {
		var names []string
		var kinds []machineKind
		for i, k := range running {
			if members>>i&1 == 1 {
				kinds, names = append(kinds, h.kinds[k]), append(names, fmt.Sprint(h.kinds[k]))
			}
		}
		if slices.Sort(names); tried[fmt.Sprint(names)] || h.lowerBound(kinds) >= limit {
			continue
		}
		tried[fmt.Sprint(names)] = true
		shape := h.shape
		shape.fixed, shape.steps = true, 100
		u := shape.start(h.t, 1, kinds...)
		for u.trace = silent; u.leader() == nil; {
			u.pass(time.Millisecond)
		}
		u.slowCoordinators(h.links)
		for u.take(1, 0); u.machine().IsBandwidthProbePending(); {
			u.take(1, 0)
		}
		if u.take(2, time.Second); u.take(1, 0) < limit*11/10 {
			if step := u.take(7, 0); step < limit {
				best, limit = kinds, step
			}
		}
	}
	return best, limit
}

// Two minutes or 30 steps after the last change, a step takes at most 1.15 times that of the best fixed set.
func TestHistories(t *testing.T) {
	skip.Long(t)
	of := seedsOf(*simSeeds, 0, 20)
	if *simSeed != 0 {
		of = seeds{*simSeed, 1}
	}
	for seed := of.first; seed < of.first+of.count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			h := newHistory(t, seed)
			h.trace("the cluster is %s", h)
			h.pass(7 * time.Second)
			for range 2 + h.r.IntN(5) {
				h.pass(oneOf[time.Duration](h.r, 1, 5, 15, 45) * time.Second)
				h.change()
			}
			h.take(30, 2*time.Minute)
			h.trace("%v: the measurement begins", h.now)
			step := h.take(15, 15*time.Second)
			t.Logf("seed %d: the last steps take %.4f s, and all steps %.4f s on average", seed, step.Seconds(), h.now.Seconds()/float64(len(h.publishedAt)))
			if kinds, best := h.fixedSetBelow(step * 100 / 115); kinds != nil {
				t.Errorf("a step of %v takes %v, which is %.2f times that of %v\n%s\n%v", h.computing(), step, step.Seconds()/best.Seconds(), kinds, h, h.machine().AverageStepTiming())
			}
		})
	}
}
