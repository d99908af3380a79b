package ps

import (
	"cmp"
	"slices"
	"time"

	"convoy/api"
	"convoy/cluster/metrics"
	"convoy/ps/allocator"
)

// These constants limit how many jobs get their own Prometheus time series,
// which bounds the metrics' cardinality. The Raft log records when jobs ended,
// so a new leader exports the same ended jobs.
const (
	// maxActiveJobsInMetrics limits the number of active jobs that have their
	// own Prometheus time series.
	maxActiveJobsInMetrics = 250
	// maxMetricsJobsPerInactiveGroup limits the jobs with their own Prometheus time
	// series in each of three groups: waiting, failed, and otherwise ended.
	// Failed jobs have a separate quota, so that other jobs can never crowd out
	// a failure.
	maxMetricsJobsPerInactiveGroup = 50
	// endedJobMetricsTTL is how long a job keeps its Prometheus time series
	// after it has ended, so that scrapes and alerts can see the outcome.
	endedJobMetricsTTL = time.Hour
)

// clusterMetricsIfLeader returns the cluster-wide metrics for a Prometheus scrape, or
// nil if this replica is not the Raft leader. It makes no network calls, and
// occupies the event loop only to count the workers and to see which jobs are
// computing.
func (s *statusReporter) clusterMetricsIfLeader() *metrics.ClusterSnapshot {
	var workers metrics.WorkerCounts
	computing := map[string]bool{}
	readWorkers := func() {
		workers = s.registry.countByState(s.jobs.dispatcher.JobOf)
		for id, d := range s.jobs.driversByJob {
			computing[id] = d.stateMachine.IsLocalSGDRoundInProgress()
		}
	}
	if !s.leadership.IsLeader() || s.loop.postAndWait(s.loop.tasksCtx, readWorkers) != nil {
		return nil
	}
	voters, _ := s.members.votersAndJoining()
	reports := s.control.WebhookStatus()
	shown, phases := selectJobsForMetrics(s.control.Jobs(), time.Now())
	c := &metrics.ClusterSnapshot{JobCountByPhase: phases, WorkerCounts: workers, VoterCount: len(voters), WebhookEnabled: reports.Enabled, PendingWebhookCount: reports.PendingCalls}
	for _, r := range shown {
		j := s.JobStatusOf(r)
		c.Jobs = append(c.Jobs, metrics.JobSnapshot{JobStatus: j, WaitingForOccupiedWorkers: allocator.IsWaitingForOtherJobs(j.Reason), InLocalSGDRound: computing[j.Job]})
	}
	return c
}

// selectJobsForMetrics returns the jobs that get their own Prometheus time
// series, and the number of all jobs in each phase.
func selectJobsForMetrics(all []*api.JobRecord, now time.Time) (shown []*api.JobRecord, countByPhase map[api.Phase]int) {
	var active, waiting, failed, ended []*api.JobRecord
	countByPhase = map[api.Phase]int{}
	since := now.Add(-endedJobMetricsTTL).UnixNano()
	for _, r := range all {
		countByPhase[r.Phase]++
		switch {
		case r.Active:
			active = append(active, r)
		case !r.Phase.Ended():
			waiting = append(waiting, r)
		case r.EndedUnixNanos < since:
		case r.Phase == api.Phase_PHASE_FAILED || r.Phase == api.Phase_PHASE_SUSPECT:
			failed = append(failed, r)
		default:
			ended = append(ended, r)
		}
	}
	shown = active[:min(len(active), maxActiveJobsInMetrics)]
	for _, group := range [][]*api.JobRecord{waiting, failed, ended} {
		slices.SortFunc(group, func(a, b *api.JobRecord) int {
			return cmp.Or(cmp.Compare(b.EndedUnixNanos, a.EndedUnixNanos), cmp.Compare(a.Number, b.Number))
		})
		shown = append(shown, group[:min(len(group), maxMetricsJobsPerInactiveGroup)]...)
	}
	return shown, countByPhase
}

// countByState counts the workers that are quarantined, unfit for any job,
// idle, busy or lost. Each worker counts in one state only. jobOf returns the
// ID of a worker's job, or "" for none.
func (reg *workerRegistry) countByState(jobOf func(worker string) string) (n metrics.WorkerCounts) {
	for name, w := range reg.workers {
		switch _, quarantined := reg.quarantined.Has(name, w); {
		case quarantined:
			n.Quarantined++
		case w.UnfitReason() != "":
			n.UnableToTrain++
		case jobOf(name) == "":
			n.Idle++
		default:
			n.Busy++
		}
	}
	for _, r := range reg.problemReports {
		if reg.workers[r.worker] == nil && reg.lostWorkers[r.worker] == nil {
			n.UnableToTrain++
		}
	}
	n.RecentlyLost = len(reg.lostWorkers)
	return n
}
