package main

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"convoy/internal/lab/local"
	"convoy/internal/lists"
)

// A condition is the state of a machine. Machines in the same condition are equal.
type condition string

const (
	healthy    condition = "healthy"
	absent     condition = "absent"
	onSlowLink condition = "slow link"
	onSlowCPU  condition = "slow cores"
)

// A change puts a machine into another condition, some time after the previous change.
type change struct {
	after   time.Duration
	machine string
	to      condition
}

// A history is one seeded cluster, and the changes under its job. One worker or more is always healthy.
type history struct {
	coordinators, workers []string
	first, last           map[string]condition // by machine
	changes               []change

	example  time.Duration   // of a healthy worker's computation
	slowdown int             // of slow cores
	slowRate local.Bandwidth // of a worker's slow link
}

const (
	healthyRate local.Bandwidth = 50e6
	// slowCoordinatorRate still carries a gradient within a step. No choice of workers avoids the leader's link.
	slowCoordinatorRate local.Bandwidth = 6e6
	// finalComputation is a step's computation on all workers that are present in the end. Long steps
	// cost this machine little CPU time.
	finalComputation = 2 * time.Second
)

// drawHistory draws 6 to 9 changes, 4 to 15 s apart. Consecutive seeds take 2 to 8 workers in turn, and
// every third seed has three coordinators.
func drawHistory(seed int) history {
	random := rand.New(rand.NewPCG(uint64(seed), 2))
	h := history{
		coordinators: numbered("r", 1), workers: numbered("w", 2+seed%7), last: map[string]condition{},
		slowdown: 2 << random.IntN(3), slowRate: 2e6 << random.IntN(3),
	}
	if seed%3 == 0 {
		h.coordinators = numbered("r", 3)
	}
	for _, name := range slices.Concat(h.coordinators, h.workers) {
		h.last[name] = healthy
	}
	for _, i := range random.Perm(len(h.workers))[:random.IntN(len(h.workers)/2+1)] {
		h.last[h.workers[i]] = absent
	}
	h.first = maps.Clone(h.last)
	for range 6 + random.IntN(4) {
		c := h.drawChange(random)
		h.last[c.machine] = c.to
		h.changes = append(h.changes, c)
	}
	present := slices.Concat(h.workersThatEnd(healthy), h.workersThatEnd(onSlowCPU), h.workersThatEnd(onSlowLink))
	h.example = (finalComputation / time.Duration(h.busiestExamples(present))).Round(100 * time.Microsecond)
	return h
}

func numbered(prefix string, n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint(prefix, i+1))
	}
	return names
}

// drawChange draws a change that can follow the conditions in h.last.
func (h history) drawChange(random *rand.Rand) change {
	pick := func(names []string) string { return names[random.IntN(len(names))] }
	after := time.Duration(4+random.IntN(12)) * time.Second
	impaired := lists.Where(slices.Concat(h.coordinators, h.workers), func(name string) bool { return h.last[name] != healthy })
	workers, coordinator := h.workersThatEnd(healthy), pick(h.coordinators)
	recovers := len(impaired) > 0 && random.IntN(2) == 0
	switch {
	case recovers, len(workers) == 1:
		return change{after, pick(impaired), healthy}
	case h.last[coordinator] == healthy && random.IntN(4) == 0:
		return change{after, coordinator, onSlowLink}
	}
	faults := []condition{absent, onSlowLink, onSlowLink, onSlowCPU, onSlowCPU}
	return change{after, pick(workers), faults[random.IntN(len(faults))]}
}

func (h history) workersThatEnd(c condition) []string {
	return lists.Where(h.workers, func(name string) bool { return h.last[name] == c })
}

// slowness is a worker's time for an example, relative to a healthy worker's.
func (h history) slowness(c condition) int {
	if c == onSlowCPU {
		return h.slowdown
	}
	return 1
}

func (h history) link(machine string, c condition) local.Link {
	rate := h.slowRate
	switch {
	case c != onSlowLink:
		rate = healthyRate
	case slices.Contains(h.coordinators, machine):
		rate = slowCoordinatorRate
	}
	return local.Link{Up: rate, Down: rate}
}

// busiestExamples returns how long a step's computation takes in the end, if some workers divide the
// micro-batches as well as possible. The unit is a healthy worker's time for an example.
func (h history) busiestExamples(workers []string) int {
	var ends []int // of each worker's first micro-batch, second one and so on
	for _, name := range workers {
		for n := range unequalMicroBatches {
			ends = append(ends, (n+1)*h.slowness(h.last[name]))
		}
	}
	slices.Sort(ends)
	return ends[unequalMicroBatches-1] * unequalBatch / unequalMicroBatches
}

// minStep is a lower bound of a step in which all of some workers take part. The step takes as long as
// its computation, and as long as one gradient needs on each worker's link.
func (h history) minStep(workers []string) time.Duration {
	const gradientBits = 8e6 // rounded down
	step := h.example * time.Duration(h.busiestExamples(workers))
	for _, name := range workers {
		step = max(step, gradientBits*time.Second/time.Duration(h.link(name, h.last[name]).Up))
	}
	return step
}

// candidates returns the sets of workers that can be the fastest in the end, by ascending minStep.
//
// Equal workers are interchangeable, so only their number matters. A healthy worker is strictly better
// than a slow one, so a set with a slow worker has all healthy ones. natsOf returns the coordinator
// whose NATS server a worker uses. Among equal workers, those of healthy coordinators come first.
func (h history) candidates(natsOf func(worker string) string) (sets [][]string) {
	serverRate := func(worker string) local.Bandwidth { return h.link(natsOf(worker), h.last[natsOf(worker)]).Up }
	ranked := func(c condition) []string {
		return slices.SortedStableFunc(slices.Values(h.workersThatEnd(c)), func(a, b string) int { return cmp.Compare(serverRate(b), serverRate(a)) })
	}
	best, slowCores, slowLinks := ranked(healthy), ranked(onSlowCPU), ranked(onSlowLink)
	for n := 1; n < len(best); n++ {
		sets = append(sets, best[:n])
	}
	for cores := range len(slowCores) + 1 {
		for links := range len(slowLinks) + 1 {
			sets = append(sets, slices.Concat(best, slowCores[:cores], slowLinks[:links]))
		}
	}
	slices.SortStableFunc(sets, func(a, b []string) int { return cmp.Compare(h.minStep(a), h.minStep(b)) })
	return sets
}

// String lists the workers that are absent at first, and the changes with their times.
func (h history) String() string {
	var all []string
	for _, name := range h.workers {
		if h.first[name] == absent {
			all = append(all, name+" absent")
		}
	}
	var at time.Duration
	for _, c := range h.changes {
		at += c.after
		all = append(all, fmt.Sprintf("%.0f s %s %s", at.Seconds(), c.machine, c.to))
	}
	return strings.Join(all, ", ")
}
