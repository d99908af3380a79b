package protocol

import (
	"cmp"
	"strings"
	"time"

	"convoy/cluster/state"
	"convoy/internal/lists"
	"convoy/internal/numeric/tree"
	"convoy/ps/division"
)

// TrainState is the state kept, nil before Prepared.
func (m *Machine) TrainState() *state.TrainState { return m.keeper }

// IsLeader reports whether this replica leads the job.
func (m *Machine) IsLeader() bool { return m.lead != nil }

// PlanStatus is the number of workers in the standing plan, and why there is none.
func (m *Machine) PlanStatus() (workers int, waiting string) {
	if m.lead == nil {
		return 0, ""
	}
	for _, a := range m.lead.schedule.plan.assigned {
		if m.workers[a.Worker] != nil {
			workers++
		}
	}
	return workers, m.lead.waiting()
}

// Assigned returns the ranges of micro-batches that the standing plan gives a worker, and
// how long its results have waited for those of others. Both are empty unless this replica
// leads.
func (m *Machine) Assigned(worker string) (ranges []tree.Node, waited time.Duration) {
	if m.lead == nil {
		return nil, 0
	}
	return division.Ranges(m.lead.schedule.plan.assigned.BlocksOf(worker)), m.lead.schedule.waited[worker]
}

// ReassignedTo says who computes the micro-batches of a worker that is lost.
func (m *Machine) ReassignedTo(worker string) string {
	if m.lead == nil {
		return "it had no share of a job"
	}
	return m.lead.schedule.reassignedTo(worker)
}

// ReductionSummary says whether the leader or an all-reduce sums the job's gradients. It is ""
// unless this replica leads and has a plan.
func (m *Machine) ReductionSummary() string {
	if m.lead == nil || m.lead.schedule.plan.version == 0 {
		return ""
	}
	return m.lead.addedBy
}

// ScalingSummary says what a step costs and what more workers gain, "" unless this replica leads and
// has measured it.
func (m *Machine) ScalingSummary() string {
	if m.lead == nil {
		return ""
	}
	s := &m.lead.schedule
	return strings.Join(lists.Where([]string{s.roles.Summary(m.job.Recipe.Batch), s.spares()}, func(text string) bool { return text != "" }), "; ")
}

// MeasuresLinks reports whether this replica leads, and has yet to measure a link that the job needs.
func (m *Machine) MeasuresLinks() bool {
	return m.lead != nil && m.lead.schedule.plan.version > 0 && m.running() && m.lead.schedule.isProbePending()
}

// waitingForDisk is all that holds up the log of a replica that is alone.
const waitingForDisk = "waiting for the disk"

// waiting says what holds up the job, "" while it goes on.
func (l *leader) waiting() string {
	const long = time.Second
	if l.m.keeper == nil {
		return "preparing the first state"
	}
	t, alone := l.m.keeper.Step(), l.m.members.alone()
	switch {
	case !l.adoption.done && alone:
		return "starting"
	case !l.adoption.done:
		return "asking the other coordinators what they hold"
	case l.resting():
		return l.log.waitingToRest(l.m.keeper, l.m.record)
	case (!l.m.goesOn() || l.phase.hasUnpublishedGradient() && l.m.awaitsModel()) && l.m.out.Now-l.movedAt >= long:
		if alone {
			return "writing the last checkpoint"
		}
		return "waiting for a majority of the coordinators to write the last checkpoint"
	case l.lacksWorkers():
		return l.schedule.plan.waiting + l.schedule.downloading()
	case !l.phase.hasUnpublishedGradient():
		inRound := l.collect != nil && l.schedule.inRound(l.collect.step)
		return cmp.Or(l.checks.waiting(inRound), l.schedule.waitingForData())
	case l.m.out.Now-max(l.movedAt, l.schedule.plan.at) < long || l.phase.awaitsMetrics() || l.schedule.prober.holding:
		return ""
	case alone:
		return waitingForDisk
	case l.receipts.held(t) < t:
		return "waiting for coordinators to hold the last gradient: " + strings.Join(l.receipts.lacking(t), ", ")
	}
	return "waiting for the Raft log to commit"
}
