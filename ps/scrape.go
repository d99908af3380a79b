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
	maxActiveSeries = 250
	maxOtherSeries  = 50 // each of waiting, failed, and otherwise ended jobs
	endedSeriesFor  = time.Hour
)

// scrape returns the cluster's metrics, nil unless this replica leads. It asks no other process,
// and the loop only looks at the workers.
func (s *clusterStatus) scrape() *metrics.Cluster {
	var workers metrics.Workers
	computing := map[string]bool{}
	look := func() {
		workers = s.fleet.count(s.jobs.dispatcher.JobOf)
		for id, shell := range s.jobs.shells {
			computing[id] = shell.machine.RoundInProgress()
		}
	}
	if !s.leadership.IsLeader() || s.loop.call(s.loop.ctx, look) != nil {
		return nil
	}
	voters, _ := s.members.byVote()
	reports := s.control.Reports()
	shown, phases := withSeries(s.control.Jobs(), time.Now())
	c := &metrics.Cluster{Phases: phases, Workers: workers, Voters: len(voters), Webhook: reports.On, Unreported: reports.Pending}
	for _, r := range shown {
		j := s.StatusOf(r)
		c.Jobs = append(c.Jobs, metrics.Job{JobStatus: j, Displaced: allocator.Displaced(j.Reason), InRound: computing[j.Job]})
	}
	return c
}

// withSeries chooses the jobs with series of their own, and counts all.
func withSeries(all []*api.JobRecord, now time.Time) (shown []*api.JobRecord, phases map[api.Phase]int) {
	var active, waiting, failed, ended []*api.JobRecord
	phases = map[api.Phase]int{}
	since := now.Add(-endedSeriesFor).UnixNano()
	for _, r := range all {
		switch phases[r.Phase]++; {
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
	shown = active[:min(len(active), maxActiveSeries)]
	for _, group := range [][]*api.JobRecord{waiting, failed, ended} {
		slices.SortFunc(group, func(a, b *api.JobRecord) int {
			return cmp.Or(cmp.Compare(b.EndedUnixNanos, a.EndedUnixNanos), cmp.Compare(a.Number, b.Number))
		})
		shown = append(shown, group[:min(len(group), maxOtherSeries)]...)
	}
	return shown, phases
}

// count puts each worker into one state.
func (f *fleet) count(jobOf func(worker string) string) (n metrics.Workers) {
	for name, w := range f.workers {
		switch _, quarantined := f.quarantined.Has(name, w); {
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
	for _, r := range f.reports {
		if f.workers[r.worker] == nil && f.lost[r.worker] == nil {
			n.Unfit++
		}
	}
	n.Lost = len(f.lost)
	return n
}
