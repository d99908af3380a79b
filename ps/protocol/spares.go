package protocol

import (
	"cmp"
	"fmt"
	"maps"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/cluster/steptime"
	"convoy/internal/lists"
	"convoy/internal/system/logs"
	"convoy/internal/text"
	"convoy/ps/bandwidth"
	"convoy/ps/selection"
)

// This file explains to users and to the allocator which workers a job leaves
// idle as spares, and why.

// maxUsefulWorkers returns the number of workers beyond which the job gets no
// faster with the workers that it has tried.
func (s *scheduler) maxUsefulWorkers() int {
	return cmp.Or(s.selector.SaturationWorkerCount(), steptime.WorkUnitsPerStep(s.job.Recipe))
}

// spareReason tells users why a worker is a spare that gets no micro-batches.
// It returns "" if the worker is not a spare.
func (s *scheduler) spareReason(workerID string) string {
	switch state := s.selector.State(workerID); {
	case state.Role != selection.Spare:
		return ""
	case state.Reason == selection.NotNeeded && s.maxLeaderSumWorkers > 0 && s.maxLeaderSumWorkers < s.selector.MaxUsefulWorkers:
		return "the leader sums the gradients of at most " + text.NumberOf(s.maxLeaderSumWorkers, "worker")
	case state.Reason == selection.SlowStateFetch:
		return "it took too long to download the model"
	case state.Reason == selection.NotNeeded:
		return "the job has work for only " + text.NumberOf(min(s.selector.MaxUsefulWorkers, s.selector.MaxWorkers), "worker")
	case state.Reason == selection.Partitioned:
		return s.connectivity.unreachableReason(workerID)
	case state.Reason == selection.SlowLink:
		return fmt.Sprintf("its link %s, which is too slow for what it computes", s.prober.links.linkOf(workerID).MeasuredRates)
	case state.Reason == selection.SlowCores:
		return fmt.Sprintf("it takes %.2f ms for an example, which is too slow for a share", 1000*s.workers[workerID].speed.trainSecondsPerExample)
	case state.StepTimeWithWorker > 0:
		return fmt.Sprintf("a step took %.1f ms with it, and %.1f ms without", 1000*state.StepTimeWithWorker.Seconds(), 1000*state.StepTimeWithoutWorker.Seconds())
	}
	return "its share would save less time than its gradients cost"
}

// spareRetryAt returns when a spare worker gets its next chance to compute. If
// the worker is a spare because of a slow or missing connection, that is the
// time of the next test of the connection.
func (s *scheduler) spareRetryAt(workerID string) time.Duration {
	switch p := s.connectivity.byWorker[workerID]; s.selector.State(workerID).Reason {
	case selection.Partitioned:
		return p.partitionSeenAt + p.partitionRetryBackoff
	case selection.SlowLink:
		return s.prober.nextScanAt()
	}
	return s.selector.NextTrialAt(workerID)
}

// fillWorkerRoleAndBandwidth fills in a worker's role, link bandwidths, hang and reason for being
// a spare, for the job's timing report.
func (s *scheduler) fillWorkerRoleAndBandwidth(w *api.WorkerTiming) {
	link := s.prober.links.linkOf(w.Worker)
	w.SendBandwidth, w.ReceiveBandwidth, w.ThinLink = 8*link.MeasuredRates[bandwidth.Uplink], 8*link.MeasuredRates[bandwidth.Downlink], link.IsSlow()
	if stall, _ := s.stallOf(w.Worker); stall.isAbnormal {
		w.HungSeconds = stall.busyFor.Seconds()
	}
	if w.Role, w.Spare = string(s.selector.State(w.Worker).Role), s.spareReason(w.Worker); w.Spare == "" {
		return
	}
	if wait := max(s.spareRetryAt(w.Worker)-s.out.Now, s.lastStepDuration, time.Second); wait < s.timeLeft() {
		w.RetrySeconds = wait.Seconds()
	}
}

// isSpareDespiteAvailableWork reports whether a worker is a spare although the job
// has work for it, for example because it is too slow.
func (s *scheduler) isSpareDespiteAvailableWork(workerID string) bool {
	state := s.selector.State(workerID)
	return state.Role == selection.Spare && state.Reason != selection.NotNeeded
}

// sparesDespiteAvailableWork returns the sorted IDs of all such workers.
func (s *scheduler) sparesDespiteAvailableWork() (ids []string) {
	for id := range sortedKeys(s.workers) {
		if s.isSpareDespiteAvailableWork(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// sparesSummary returns a status text that names the first few spare workers
// for which the job would have work, and the reason for the first one.
func (s *scheduler) sparesSummary() string {
	switch ids := s.sparesDespiteAvailableWork(); len(ids) {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf("%s is a spare, because %s", ids[0], s.spareReason(ids[0]))
	default:
		return fmt.Sprintf("%s are spares, the first because %s", lists.First(ids, 3), s.spareReason(ids[0]))
	}
}

// logNewSpares writes a line to the job's log for each worker that has become a
// spare. It writes no second line if a later trial confirms the same reason.
func (s *scheduler) logNewSpares() {
	maps.DeleteFunc(s.loggedSpareReasons, func(id string, why selection.SpareReason) bool { return s.selector.State(id).Reason != why })
	for _, id := range s.sparesDespiteAvailableWork() {
		if s.loggedSpareReasons[id] == 0 {
			s.loggedSpareReasons[id] = s.selector.State(id).Reason
			s.out.Log(logs.Event("worker left out", zap.String("worker", id)), "%s is a spare, because %s", id, s.spareReason(id))
		}
	}
}
