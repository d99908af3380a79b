package division

import (
	"slices"

	"convoy/internal/numeric/tree"
)

// ReassignLostBlocks reassigns the micro-batches of lost workers in the middle of a
// step that has begun under originalPlan. The remaining workers keep their own
// micro-batches, so none of their work is wasted. Each orphaned micro-batch
// goes to the worker that would finish it first.
func (b StepCostModel) ReassignLostBlocks(originalPlan Plan, workers []Worker) Plan {
	p, counts := make(Plan, len(workers)), make([]int, len(workers))
	for i, w := range workers {
		p[i].Blocks = slices.Clone(originalPlan.BlocksOf(w.ID))
	}
	var orphaned []tree.Node
	for _, s := range originalPlan {
		if slices.ContainsFunc(workers, func(w Worker) bool { return w.ID == s.WorkerID }) {
			continue
		}
		for _, n := range s.Blocks {
			orphaned = append(orphaned, tree.CoverUpTo(n.Low, n.High, b.MinMicroBatchesPerBlock)...)
		}
	}
	finishTime := func(i int) float64 {
		return workers[i].SecondsPerMicroBatch * float64(p[i].MicroBatchCount()+(counts[i]+1)*b.MinMicroBatchesPerBlock)
	}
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
	return normalizePlan(p, workers)
}
