package protocol

import (
	"maps"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/system/logs"
)

// adoption finds the most advanced state that a quorum knows of. A new leader decides
// nothing before it has that.
type adoption struct {
	done    bool
	since   time.Duration // when the replica began to lead
	askedAt time.Duration
	answers map[string]*api.HeldResponse
}

func newAdoption(now time.Duration) adoption {
	return adoption{since: now, askedAt: -retryAfter, answers: map[string]*api.HeldResponse{}}
}

func (a *adoption) forgetOthers(m *members) {
	maps.DeleteFunc(a.answers, func(id string, _ *api.HeldResponse) bool { return !m.votes(id) })
}

// reopen restarts the adoption, because a replica has turned out to be ahead of the leader.
func (a *adoption) reopen(ack *api.Ack) {
	a.done = false
	a.answers = map[string]*api.HeldResponse{ack.Replica: {Replica: ack.Replica, Ready: true, Step: ack.Applied}}
}

// askHeld asks the other voters what they hold, now and then.
func (l *leader) askHeld() {
	if l.m.out.Now-l.adoption.askedAt >= retryAfter {
		l.adoption.askedAt = l.m.out.Now
		l.m.out.Add(QueryReplicaStatus{Replicas: l.m.members.others()})
	}
}

// held takes an answer to askHeld.
func (l *leader) held(r *api.HeldResponse) {
	if l.m.members.votes(r.Replica) && !l.adoption.done {
		l.adoption.answers[r.Replica] = r
		if !r.Ready && l.m.out.Now-l.adoption.since < retryAfter { // a job that has just been admitted
			l.adoption.askedAt = l.m.out.Now - retryAfter
		}
	}
}

// adopt reports whether a quorum has answered, and no answer shows a later state than this
// replica's. Until then it fetches the most advanced one that it hears of. By the receipt
// rule, a quorum knows of at least all published gradients but the last one.
func (l *leader) adopt() bool {
	a, known := &l.adoption, 1
	for _, id := range l.m.members.others() {
		if r := a.answers[id]; r != nil && (r.Ready || l.m.out.Now-a.since > time.Second) { // one that still reads its disk may be ahead
			known++
		}
	}
	if known < l.m.members.majority() || l.m.repair.inFlight {
		return false
	}
	best, from := l.m.keeper.Step(), ""
	for id := range sorted(a.answers) {
		if r := a.answers[id]; r.Ready && int(r.Step) > best {
			best, from = int(r.Step), id
		}
	}
	if from != "" && !l.m.cfg.rules.noAdoption {
		a.answers = map[string]*api.HeldResponse{} // ask again once the state has come, or failed to
		a.askedAt = l.m.out.Now - retryAfter
		l.m.fetch(from, best)
		return false
	}
	a.done = true
	if t, committed := l.m.keeper.Step(), int(l.m.record.Committed); t < committed {
		l.m.out.Log(logs.Event("computing steps again", zap.Int("step", t)),
			"the state of step %d is lost: computing again from step %d", committed, t)
	}
	return true
}
