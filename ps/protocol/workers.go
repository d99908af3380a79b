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
	maxWorkers     = 4096
	maxAddress     = 260 // bytes
	MaxIncarnation = 64  // bytes
)

// twinAfter is how long a worker must be silent before another process may take its name.
const twinAfter = 300 * time.Millisecond

// Worker is a worker as its last hello shows it.
type Worker struct {
	Hello *api.Hello
	Term  uint64
	Job   string
	At    time.Duration // when Hello arrived

	joinedAt  time.Duration // when its first hello arrived
	heard     time.Duration // when it last sent or acknowledged a chunk
	since     time.Duration // when it was first seen at its step, or its extraction last advanced
	clock     wire.Clock
	receiving bool          // chunks have reached it since the hello before
	gone      bool          // see liveness.gone
	caughtUp  time.Duration // when it last was at the leader's step
	host      string        // see links.host; "" until that is called
	speed     speed
	lateNoted time.Duration // until then the log does not say again that it is late
}

// Unfit is what keeps a worker from any job, or "".
func (w *Worker) Unfit() string {
	if w.Hello.ArithmeticVersion != job.ArithmeticVersion {
		return fmt.Sprintf("it has arithmetic version %d, the coordinators have %d: run the same release everywhere", w.Hello.ArithmeticVersion, job.ArithmeticVersion)
	}
	return w.Hello.Problem
}

// upgradeWorker is the problem of a worker that is tooOld.
const upgradeWorker = "it has an earlier release, which cannot compute this job: upgrade it"

// tooOld reports whether a job needs answers, and the worker's release sends none.
func (w *Worker) tooOld(how api.Measuring) bool {
	return how == api.Measuring_MEASURING_REQUIRED && !w.Hello.Answers
}

// fits reports whether the worker has the memory to compute a node as a whole.
func (w *Worker) fits(n tree.Node) bool {
	return w.Hello.Widest == 0 || n.High-n.Low <= int(w.Hello.Widest)
}

// loaded reports whether the worker has loaded its job.
func (w *Worker) loaded() bool { return w.Hello.Ready || w.Hello.Reserve }

// standsBy reports whether the worker is a spare without a state.
func (w *Worker) standsBy() bool { return w.Hello.Reserve && w.Hello.Idle }

// Workers are the workers that a replica has heard of, by name.
type Workers map[string]*Worker

// Check refuses a hello that is too long, that of one worker too many, and that of a second
// process with the name of one that runs.
func (all Workers) Check(from string, h *api.Hello, now time.Duration) error {
	before := all[from]
	switch {
	case before != nil && before.Hello.Incarnation != h.Incarnation && now-before.At < twinAfter:
		return bus.OtherSender
	case len(h.Incarnation) > MaxIncarnation || max(len(h.Problem), len(h.Loading.GetTrouble())) > wire.MaxProblem || len(h.Address) > maxAddress || len(h.Unreached) > wire.MaxUnreached:
		return bus.Malformed
	case before == nil && len(all) >= maxWorkers:
		return bus.OtherSender
	}
	return nil
}

// hello takes what a worker says of itself. step is the one that this replica is at.
func (all Workers) hello(now time.Duration, msg bus.Message, step uint64) error {
	h := msg.GetHello()
	if err := all.Check(msg.From, h, now); err != nil {
		return err
	}
	if h.Leaving {
		delete(all, msg.From)
		return nil
	}
	w := &Worker{Hello: h, Term: msg.Term, Job: msg.Job, At: now, joinedAt: now, since: now, caughtUp: now}
	if before := all[msg.From]; before != nil {
		w.speed, w.lateNoted, w.joinedAt = before.speed, before.lateNoted, before.joinedAt
		if h.Incarnation == before.Hello.Incarnation {
			w.clock, w.host = before.clock, before.host
			w.receiving = h.Received > before.Hello.Received && h.Step+1 >= step
		}
		if h.Step == before.Hello.Step && !extracts(before.Hello, h) {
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
	if entry == nil || (w != nil && w.Hello.Incarnation != entry.Incarnation) {
		return "", false
	}
	return entry.Reason, true
}

func (q Quarantine) add(id string, w *Worker, reason string) {
	entry := &api.Quarantined{Worker: id, Reason: reason}
	if w != nil {
		entry.Incarnation = w.Hello.Incarnation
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
