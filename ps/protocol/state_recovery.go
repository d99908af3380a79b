package protocol

import (
	"maps"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/system/logs"
)

// stateRecovery is the first task of a newly elected leader. Gradients are not
// in the Raft log, so the winner of the election may lack the newest ones. The
// leader therefore asks the other voters for their training steps, and fetches
// the most advanced state that a quorum knows of. It publishes and proposes
// nothing until that is done.
type stateRecovery struct {
	done bool
	// startedAt is when this replica became the leader.
	startedAt time.Duration
	// queriedAt is when the leader last asked the other voters for their steps.
	queriedAt       time.Duration
	statusByReplica map[string]*api.HeldResponse
}

func newStateRecovery(now time.Duration) stateRecovery {
	return stateRecovery{startedAt: now, queriedAt: -queryAndProposalRetryInterval, statusByReplica: map[string]*api.HeldResponse{}}
}

func (a *stateRecovery) dropNonVoters(m *membership) {
	maps.DeleteFunc(a.statusByReplica, func(id string, _ *api.HeldResponse) bool { return !m.isVoter(id) })
}

// restart begins state recovery again, because ack shows a replica that has
// applied more steps than the leader.
func (a *stateRecovery) restart(ack *api.Ack) {
	a.done = false
	a.statusByReplica = map[string]*api.HeldResponse{ack.Replica: {Replica: ack.Replica, Ready: true, Step: ack.Applied}}
}

// queryVotersForTheirSteps asks the other voters which training step they have reached, at
// most once per queryAndProposalRetryInterval.
func (l *leader) queryVotersForTheirSteps() {
	if l.machine.out.Now-l.recovery.queriedAt >= queryAndProposalRetryInterval {
		l.recovery.queriedAt = l.machine.out.Now
		l.machine.out.Add(QueryReplicaStatus{Replicas: l.machine.members.otherVoters()})
	}
}

// handleReplicaStatus stores a voter's response to queryVotersForTheirSteps.
func (l *leader) handleReplicaStatus(status *api.HeldResponse) {
	if l.machine.members.isVoter(status.Replica) && !l.recovery.done {
		l.recovery.statusByReplica[status.Replica] = status
		// The voter is probably still preparing a job that has just been
		// admitted. Ask again at the next tick.
		if !status.Ready && l.machine.out.Now-l.recovery.startedAt < queryAndProposalRetryInterval {
			l.recovery.queriedAt = l.machine.out.Now - queryAndProposalRetryInterval
		}
	}
}

// recoverState reports whether state recovery is complete: a quorum has
// responded, and no voter in it is ahead of the leader. If a voter is ahead,
// recoverState fetches what the leader lacks from that voter, and returns
// false.
//
// By the quorum-ack rule (see mayPublish), every quorum of the same voters
// includes a replica that has received all published gradients except perhaps
// the last one. So at most one step must be computed again, provided that the
// responding quorum has kept its memory. A voter that has restarted holds only
// its checkpoint, and then more steps may be repeated, even committed ones.
func (l *leader) recoverState() bool {
	a, responded := &l.recovery, 1
	for _, id := range l.machine.members.otherVoters() {
		// A voter that is still loading its checkpoint may turn out to be
		// ahead, so it counts only after a second.
		if r := a.statusByReplica[id]; r != nil && (r.Ready || l.machine.out.Now-a.startedAt > time.Second) {
			responded++
		}
	}
	if responded < l.machine.members.quorumSize() || l.machine.catchUp.fetchInFlight {
		return false
	}
	bestStep, from := l.machine.trainState.Step(), ""
	for id := range sortedKeys(a.statusByReplica) {
		if r := a.statusByReplica[id]; r.Ready && int(r.Step) > bestStep {
			bestStep, from = int(r.Step), id
		}
	}
	if from != "" && !l.machine.cfg.mutations.skipStateRecovery {
		// Query the voters again after the fetch, whether it succeeds or fails.
		a.statusByReplica = map[string]*api.HeldResponse{}
		a.queriedAt = l.machine.out.Now - queryAndProposalRetryInterval
		l.machine.fetchMissingGradientOrState(from, bestStep)
		return false
	}
	a.done = true
	if t, committed := l.machine.trainState.Step(), int(l.machine.jobRecord.Committed); t < committed {
		l.machine.out.Log(logs.Event("computing steps again", zap.Int("step", t)),
			"the state of step %d is lost: computing again from step %d", committed, t)
	}
	return true
}
