package protocol

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"convoy/internal/lists"
	"convoy/internal/numeric/tree"
	"convoy/ps/division"
)

// unfitWorkerNote returns a suffix for the job's status that names the first
// worker that cannot compute the job, and why. It returns "" if there is none.
func (s *scheduler) unfitWorkerNote() string {
	for id := range sortedKeys(s.workers) {
		why, is := s.quarantine.Has(id, s.workers[id])
		if is {
			why = "quarantined: " + why
		} else if !s.workers[id].tooOld { // Dispatcher.OutOfServiceNote names those
			why = s.workers[id].UnfitReason()
		}
		if why != "" {
			return fmt.Sprintf("; %s cannot work on it: %s", id, why)
		}
	}
	return ""
}

// recordReassignments records, for the cluster's status, who takes over the
// micro-batches of each worker that the next plan omits.
func (s *scheduler) recordReassignments(next division.Plan) {
	if len(s.reassignmentTextByLostWorker) >= maxTrackedWorkers {
		clear(s.reassignmentTextByLostWorker)
	}
	for _, old := range s.plan.assignment {
		if next.BlocksOf(old.WorkerID) != nil {
			continue
		}
		var successors []string
		for _, a := range next {
			if slices.ContainsFunc(a.Blocks, func(n tree.Node) bool { return slices.ContainsFunc(old.Blocks, n.Overlaps) }) {
				successors = append(successors, a.WorkerID)
			}
		}
		s.reassignmentTextByLostWorker[old.WorkerID] = fmt.Sprintf("its micro-batches %s went to %s", formatMicroBatchRanges(old.Blocks), strings.Join(successors, ", "))
	}
}

// reassignmentText tells users what has happened to the micro-batches of a lost
// worker.
func (s *scheduler) reassignmentText(workerID string) string {
	if blocks := s.plan.assignment.BlocksOf(workerID); blocks != nil {
		return fmt.Sprintf("its micro-batches %s wait for another worker", formatMicroBatchRanges(blocks))
	}
	return cmp.Or(s.reassignmentTextByLostWorker[workerID], "it had no share of the job")
}

// formatMicroBatchRanges formats blocks of micro-batches as inclusive ranges
// for users, such as "0-3,8-11".
func formatMicroBatchRanges(blocks []tree.Node) string {
	all := lists.Map(division.MergeAdjacentBlocks(blocks), func(r tree.Node) string { return fmt.Sprintf("%d-%d", r.Low, r.High-1) })
	return strings.Join(all, ",")
}

// timeLeft estimates the job's remaining running time from the duration of its
// last training step.
func (s *scheduler) timeLeft() time.Duration {
	if s.results == nil {
		return 0
	}
	return s.lastStepDuration * time.Duration(min(s.job.StepSequence.Len()-s.results.step, 1e6))
}
