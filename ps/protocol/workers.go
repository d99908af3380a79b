package protocol

import (
	"fmt"
	"time"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/ps/wire"
)

// Limits on what is kept about workers, since any process can say hello.
const (
	maxWorkers          = 4096
	maxAddress          = 260 // bytes
	MaxIncarnationBytes = 64  // bytes
)

// twinAfter is how long a worker must be silent before another process may take its name.
const twinAfter = 300 * time.Millisecond

// Worker is a worker as its last hello shows it.
type Worker struct {
	Heartbeat   *api.Hello
	Term        uint64
	Job         string
	HeartbeatAt time.Duration // when Hello arrived

	joinedAt  time.Duration // when its first hello arrived
	heard     time.Duration // when it last sent or acknowledged a chunk
	since     time.Duration // when it was first seen at its step, or its extraction last advanced
	clock     wire.QueueDelayMeter
	receiving bool          // chunks have reached it since the hello before
	gone      bool          // see liveness.gone
	caughtUp  time.Duration // when it last was at the leader's step
	host      string        // see links.host; "" until that is called
	speed     speed
	lateNoted time.Duration // until then the log does not say again that it is late
}

// UnfitReason is what keeps a worker from any job, or "".
func (w *Worker) UnfitReason() string {
	if w.Heartbeat.ArithmeticVersion != job.ArithmeticVersion {
		return fmt.Sprintf("it has arithmetic version %d, the coordinators have %d: run the same release everywhere", w.Heartbeat.ArithmeticVersion, job.ArithmeticVersion)
	}
	return w.Heartbeat.Problem
}

// upgradeWorker is the problem of a worker that is tooOld.
const upgradeWorker = "it has an earlier release, which cannot compute this job: upgrade it"

// tooOld reports whether a job needs answers, and the worker's release sends none.
func (w *Worker) tooOld(how api.Measuring) bool {
	return how == api.Measuring_MEASURING_REQUIRED && !w.Heartbeat.Answers
}

// fits reports whether the worker has the memory to compute a node as a whole.
func (w *Worker) fits(n tree.Node) bool {
	return w.Heartbeat.Widest == 0 || n.High-n.Low <= int(w.Heartbeat.Widest)
}

// loaded reports whether the worker has loaded its job.
func (w *Worker) loaded() bool { return w.Heartbeat.Ready || w.Heartbeat.Reserve }

// standsBy reports whether the worker is a spare without a state.
func (w *Worker) standsBy() bool { return w.Heartbeat.Reserve && w.Heartbeat.Idle }

// Workers are the workers that a replica has heard of, by name.
type Workers map[string]*Worker

// CheckHeartbeat refuses a hello that is too long, that of one worker too many, and that of a second
// process with the name of one that runs.
func (all Workers) CheckHeartbeat(from string, h *api.Hello, now time.Duration) error {
	before := all[from]
	switch {
	case before != nil && before.Heartbeat.Incarnation != h.Incarnation && now-before.HeartbeatAt < twinAfter:
		return bus.WrongSender
	case len(h.Incarnation) > MaxIncarnationBytes || max(len(h.Problem), len(h.Loading.GetTrouble())) > wire.MaxProblemBytes || len(h.Address) > maxAddress || len(h.Unreached) > wire.MaxUnreachablePeers:
		return bus.Malformed
	case before == nil && len(all) >= maxWorkers:
		return bus.WrongSender
	}
	return nil
}

// hello takes what a worker says of itself. step is the one that this replica is at.
func (all Workers) hello(now time.Duration, msg bus.Message, step uint64) error {
	h := msg.GetHello()
	if err := all.CheckHeartbeat(msg.From, h, now); err != nil {
		return err
	}
	if h.Leaving {
		delete(all, msg.From)
		return nil
	}
	w := &Worker{Heartbeat: h, Term: msg.Term, Job: msg.Job, HeartbeatAt: now, joinedAt: now, since: now, caughtUp: now}
	if before := all[msg.From]; before != nil {
		w.speed, w.lateNoted, w.joinedAt = before.speed, before.lateNoted, before.joinedAt
		if h.Incarnation == before.Heartbeat.Incarnation {
			w.clock, w.host = before.clock, before.host
			w.receiving = h.Received > before.Heartbeat.Received && h.Step+1 >= step
		}
		if h.Step == before.Heartbeat.Step && !extracts(before.Heartbeat, h) {
			w.since = before.since
		}
		if h.Step < step && !w.receiving && !h.Reserve {
			w.caughtUp = before.caughtUp
		}
	}
	all[msg.From] = w
	return nil
}

// Quarantine has the workers that compute wrongly, by name. They are given no blocks until
// they are started again.
type Quarantine map[string]*api.Quarantined

// Has reports whether a worker is in quarantine, and why. w is nil where the worker has not
// been heard of.
func (q Quarantine) Has(id string, w *Worker) (reason string, is bool) {
	entry := q[id]
	if entry == nil || (w != nil && w.Heartbeat.Incarnation != entry.Incarnation) {
		return "", false
	}
	return entry.Reason, true
}

func (q Quarantine) add(id string, w *Worker, reason string) {
	entry := &api.Quarantined{Worker: id, Reason: reason}
	if w != nil {
		entry.Incarnation = w.Heartbeat.Incarnation
	}
	q[id] = entry
}

// learn takes what the leader's head says of quarantined workers, so that this replica
// knows should it lead.
func (q Quarantine) learn(all []*api.Quarantined) {
	for _, entry := range all {
		if len(q) < maxWorkers || q[entry.Worker] != nil {
			q[entry.Worker] = entry
		}
	}
}

// list is what the leader's head says.
func (q Quarantine) list(workers Workers) (all []*api.Quarantined) {
	for id := range sorted(q) {
		if _, is := q.Has(id, workers[id]); is {
			all = append(all, q[id])
		}
	}
	return all
}
