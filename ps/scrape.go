package ps

import (
	"cmp"
	"slices"
	"time"

	"convoy/api"
	"convoy/internal/apitext"
	"convoy/internal/cluster/metrics"
	"convoy/ps/allocator"
	"convoy/ps/raftnode"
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

// maxMachinesInMetrics limits the drained and unhealthy machines that get their
// own Prometheus time series. Other machines have none.
const maxMachinesInMetrics = 256

// clusterMetricsIfLeader returns the cluster-wide metrics for a Prometheus scrape, or
// nil if this replica is not the Raft leader. It makes no network calls, and
// occupies the event loop only to list the workers and to see which jobs are
// computing.
func (s *statusReporter) clusterMetricsIfLeader() *metrics.ClusterSnapshot {
	var workers metrics.WorkerCounts
	var rows []*api.WorkerStatus
	computing := map[string]bool{}
	readWorkers := func() {
		rows = s.jobs.workerStatuses()
		workers = s.registry.countByState(rows, s.jobs.dispatcher.JobOf)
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
	members := s.members.Members()
	c.LagByCoordinator = map[string]time.Duration{}
	for _, m := range members {
		c.LagByCoordinator[m.ID] = s.node.LagOf(m.ID).Duration
	}
	c.SurvivableFailures = survivableFailures(members, func(m raftnode.Member) bool { return c.LagByCoordinator[m.ID] == 0 })
	machines := apitext.OnePerMachine(rows)
	c.Machines = machines[:min(len(machines), maxMachinesInMetrics)]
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

// countByState counts the workers in each state of the metric convoy_workers.
// rows are the workers' rows of the cluster status, of which the first for each
// worker counts. jobOf returns the ID of a worker's job, or "" for none.
func (reg *workerRegistry) countByState(rows []*api.WorkerStatus, jobOf func(worker string) string) (n metrics.WorkerCounts) {
	counted := map[string]bool{}
	for _, row := range rows {
		if counted[row.Id] {
			continue
		}
		counted[row.Id] = true
		w, isQuarantined := reg.workers[row.Id], false
		if w != nil {
			_, isQuarantined = reg.quarantined.Has(row.Id, w)
		}
		switch {
		case isQuarantined:
			n.Quarantined++
		case row.Drain != nil:
			n.Drained++
		case reg.lostWorkers[row.Id] != nil:
			n.RecentlyLost++
		case w == nil || w.UnfitReason() != "":
			n.UnableToTrain++
		case row.Health.GetState() == apitext.Hung:
			n.Hung++
		case jobOf(row.Id) != "":
			n.Busy++
		case row.Health.GetState() == apitext.BackedOff:
			n.BackedOff++
		default:
			n.Idle++
		}
	}
	return n
}
