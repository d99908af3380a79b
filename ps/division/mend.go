package division

import (
	"slices"

	"convoy/internal/numeric/tree"
)

// RepairPlan returns a plan for the rest of a step that has begun under another one. Workers keep their
// blocks, so nothing that they have computed is lost. The micro-batches of workers that are gone go
// to those that will be done with them first.
func (b Batch) RepairPlan(begun Plan, workers []Worker) Plan {
	if anyNeedsContiguousShare(workers) {
		return b.EvenPlan(workers)
	}
	p, counts := make(Plan, len(workers)), make([]int, len(workers))
	for i, w := range workers {
		p[i].Blocks = slices.Clone(begun.BlocksOf(w.ID))
	}
	var orphaned []tree.Node
	for _, s := range begun {
		if slices.ContainsFunc(workers, func(w Worker) bool { return w.ID == s.Worker }) {
			continue
		}
		for _, n := range s.Blocks {
			orphaned = append(orphaned, tree.CoverUpTo(n.Low, n.High, b.Unit)...)
		}
	}
	finishTime := func(i int) float64 { return workers[i].SecondsPerMicroBatch * float64(p[i].Len()+(counts[i]+1)*b.Unit) }
	for range orphaned {
		first := 0
		for i := range workers {
			if finishTime(i) < finishTime(first) {
				first = i
			}
		}
		counts[first]++
	}
	for i, n := range counts {
		p[i].Blocks, orphaned = append(p[i].Blocks, orphaned[:n]...), orphaned[n:]
	}
	return finishPlan(p, workers)
}
