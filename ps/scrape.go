package ps

import (
	"cmp"
	"slices"
	"time"

	"convoy/api"
	"convoy/cluster/metrics"
	"convoy/ps/allocator"
)

// The jobs with series of their own. Failed jobs have separate places, so that no number of other
// jobs hides a failure. The log has the ends, so a new leader shows them too.
const (
	maxActiveJobsInMetrics   = 250
	maxInactiveJobsInMetrics = 50 // each of waiting, failed, and otherwise ended jobs
	endedJobMetricsTTL       = time.Hour
)

// scrapeMetrics returns the cluster's metrics, nil unless this replica leads. It asks no other process,
// and the loop only looks at the workers.
func (s *statusReporter) scrapeMetrics() *metrics.Cluster {
	var workers metrics.Workers
	computing := map[string]bool{}
	readWorkers := func() {
		workers = s.registry.countByState(s.jobs.dispatcher.JobOf)
		for id, d := range s.jobs.drivers {
			computing[id] = d.machine.RoundInProgress()
		}
	}
	if !s.leadership.IsLeader() || s.loop.call(s.loop.ctx, readWorkers) != nil {
		return nil
	}
	voters, _ := s.members.votersAndJoining()
	reports := s.control.Reports()
	shown, phases := selectJobsForMetrics(s.control.Jobs(), time.Now())
	c := &metrics.Cluster{Phases: phases, Workers: workers, Voters: len(voters), Webhook: reports.On, Unreported: reports.PendingCalls}
	for _, r := range shown {
		j := s.StatusOf(r)
		c.Jobs = append(c.Jobs, metrics.Job{JobStatus: j, Displaced: allocator.Displaced(j.Reason), InRound: computing[j.Job]})
	}
	return c
}

// selectJobsForMetrics chooses the jobs with series of their own, and counts all.
func selectJobsForMetrics(all []*api.JobRecord, now time.Time) (shown []*api.JobRecord, phases map[api.Phase]int) {
	var active, waiting, failed, ended []*api.JobRecord
	phases = map[api.Phase]int{}
	since := now.Add(-endedJobMetricsTTL).UnixNano()
	for _, r := range all {
		phases[r.Phase]++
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
		shown = append(shown, group[:min(len(group), maxInactiveJobsInMetrics)]...)
	}
	return shown, phases
}

// countByState puts each worker into one state.
func (reg *workerRegistry) countByState(jobOf func(worker string) string) (n metrics.Workers) {
	for name, w := range reg.workers {
		switch _, quarantined := reg.quarantined.Has(name, w); {
		case quarantined:
			n.Quarantined++
		case w.UnfitReason() != "":
			n.Unfit++
		case jobOf(name) == "":
			n.Idle++
		default:
			n.Busy++
		}
	}
	for _, r := range reg.problemReports {
		if reg.workers[r.worker] == nil && reg.lostWorkers[r.worker] == nil {
			n.Unfit++
		}
	}
	n.Lost = len(reg.lostWorkers)
	return n
}
