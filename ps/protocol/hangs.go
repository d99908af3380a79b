package protocol

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/lists"
	"convoy/internal/system/logs"
	"convoy/ps/selection"
)

// A worker can send heartbeats and yet never finish its work, for example
// because its machine swaps or its disk hangs. The leader cannot tell that from
// a step that is merely long, so it acts in two stages:
//
//  1. A worker whose work is overdue is stalled. It keeps computing, but does
//     not count towards its job's workers, so the job gets a replacement. A
//     false alarm costs only some duplicate work.
//  2. If other workers have completed the step, and the stalled worker still has
//     not finished much later, it hangs. Its machine gets a back-off.
const (
	// minStallTimeout is added to the straggler timeout of a worker whose speed is
	// known. Idle workers of the same job help a straggler much sooner. A
	// replacement must load the job first, and may be taken from another job.
	minStallTimeout = 5 * time.Second
	// unknownSpeedStallTimeout applies to a worker that is loading the job or
	// computing its first step.
	unknownSpeedStallTimeout = 15 * time.Second
	// stateFetchParamsPerSecond extends the stall timeout of a worker that loads
	// the job, because its download of the training state shows no progress. With
	// two optimizer slots it corresponds to about 40 Mbit/s.
	stateFetchParamsPerSecond = 400_000
	// hangTimeoutFactor is the multiple of its stall timeout after which a worker
	// that others have overtaken hangs.
	hangTimeoutFactor = 4
)

// stalledWorker describes a worker that responds, but whose work is overdue.
type stalledWorker struct {
	id string
	// busyFor is how long the worker has worked without visible progress.
	busyFor time.Duration
	timeout time.Duration
	// isOvertaken is true if the job has completed a step without this worker.
	isOvertaken bool
	// isAbnormal is true if the delay is known to be unusual, so that users should
	// hear of it. A first step, a download or a wait for data may simply be long.
	isAbnormal bool
}

func (w stalledWorker) hangs() bool { return w.isOvertaken && w.busyFor > hangTimeoutFactor*w.timeout }

func (w stalledWorker) String() string {
	return fmt.Sprintf("responds, but has made no progress for %v", w.busyFor.Round(time.Second))
}

// updateStalledWorkers finds the workers whose work is overdue. While nothing shows
// how long the step should take, each further worker gets twice the time of the one
// before, so that a long step does not draw in the whole cluster.
func (s *scheduler) updateStalledWorkers() {
	var busy []stalledWorker
	for id, w := range s.workers {
		if w.busyFor() > minStallTimeout && s.results != nil && !s.liveness.isFailed(w) {
			busy = append(busy, s.describeBusyWorker(id, w))
		}
	}
	slices.SortFunc(busy, func(a, b stalledWorker) int {
		return cmp.Or(cmp.Compare(s.workers[a.id].busySince, s.workers[b.id].busySince), cmp.Compare(a.id, b.id))
	})
	var stalled []stalledWorker
	doublings := 0
	for _, w := range busy {
		switch {
		case (w.isOvertaken || w.isAbnormal) && w.busyFor > w.timeout:
		case w.busyFor > w.timeout<<doublings:
			doublings++
		default:
			continue
		}
		if before, _ := s.stallOf(w.id); w.isAbnormal && !before.isAbnormal {
			s.out.Log(logs.Event("worker hangs", zap.Int("step", s.results.step), zap.String("worker", w.id)),
				"step %d: %s %v; another worker takes its place if one is available", s.results.step, w.id, w)
		}
		stalled = append(stalled, w)
	}
	s.stalled = stalled
}

// describeBusyWorker says how long a worker may take for its current work, and
// what else is known about its delay.
func (s *scheduler) describeBusyWorker(workerID string, w *Worker) stalledWorker {
	busy := stalledWorker{id: workerID, busyFor: w.busyFor(), timeout: unknownSpeedStallTimeout}
	if w.Job != s.job.ID || !w.Heartbeat.Ready {
		busy.timeout += time.Duration(s.results.gradientLayout.Params/stateFetchParamsPerSecond) * time.Second
		busy.isOvertaken = s.lastPublishedAt > w.busySince
		return busy
	}
	blocks := s.plan.assignment.BlocksOf(workerID)
	// The training speed also bounds the time of a first evaluation.
	atTrainingSpeed := time.Duration(w.speed.trainSecondsPerExample * float64(s.exampleCount(blocks)) * float64(time.Second))
	expected := max(s.expectedDuration(workerID, blocks), atTrainingSpeed, s.lastStepDuration)
	isSpeedKnown := w.speed.trainSecondsPerExample > 0
	if isSpeedKnown {
		busy.timeout = minStallTimeout
	}
	busy.timeout += max(s.timeAllowedFor(expected), s.roundTimeout(workerID))
	busy.isOvertaken = int(w.Heartbeat.Step) < s.results.step
	busy.isAbnormal = busy.isOvertaken || isSpeedKnown && w.Heartbeat.Loading.GetWaitingNanos() == 0
	return busy
}

func (s *scheduler) stallOf(workerID string) (_ stalledWorker, isStalled bool) {
	if i := slices.IndexFunc(s.stalled, func(w stalledWorker) bool { return w.id == workerID }); i >= 0 {
		return s.stalled[i], true
	}
	return stalledWorker{}, false
}

// isStillStalled reports whether a worker was stalled at the last review, and the results
// that have arrived since then do not excuse its delay.
func (s *scheduler) isStillStalled(workerID string) bool {
	if _, wasStalled := s.stallOf(workerID); !wasStalled || s.workers[workerID] == nil {
		return false
	}
	w := s.describeBusyWorker(workerID, s.workers[workerID])
	return w.busyFor > w.timeout
}

// forgetStall is for a worker that has left the job. If it was stalled, the speed that
// the job has measured for it means nothing.
func (s *scheduler) forgetStall(workerID string) {
	if _, wasStalled := s.stallOf(workerID); wasStalled {
		delete(s.speeds.byWorker, workerID)
	}
	s.stalled = slices.DeleteFunc(s.stalled, func(w stalledWorker) bool { return w.id == workerID })
}

func (s *scheduler) countStalledWorkersWithRole(roles ...selection.Role) int {
	return len(lists.Where(s.stalled, func(w stalledWorker) bool { return slices.Contains(roles, s.selector.State(w.id).Role) }))
}

// hangWaitReason returns a status text that names a stalled worker for which the
// current step waits, or "" if there is none.
func (s *scheduler) hangWaitReason() string {
	for _, w := range s.stalled {
		if w.isAbnormal && s.owesPlannedBlock(w.id) {
			return fmt.Sprintf("waiting for %s, which %v", w.id, w)
		}
	}
	return ""
}

// timingOfHungWorkers returns a timing report that lists only the workers that seem
// to hang, or nil if there are none. It serves a job without any measured step.
func (s *scheduler) timingOfHungWorkers() *api.Timing {
	t := &api.Timing{}
	for _, w := range s.stalled {
		if w.isAbnormal {
			t.Workers = append(t.Workers, &api.WorkerTiming{Worker: w.id, Role: string(s.selector.State(w.id).Role), HungSeconds: w.busyFor.Seconds()})
		}
	}
	if len(t.Workers) == 0 {
		return nil
	}
	return t
}

// stallOf reports whether this replica leads the job and finds the worker's work
// overdue. m may be nil.
func (m *Machine) stallOf(workerID string) (_ stalledWorker, isStalled bool) {
	if m == nil || m.leader == nil {
		return stalledWorker{}, false
	}
	return m.leader.scheduler.stallOf(workerID)
}
