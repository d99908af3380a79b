package protocol

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/ps/wire"
)

// These limits bound the memory that a replica spends on workers, because any
// process on the message bus can send heartbeats.
const (
	// maxTrackedWorkers is the maximum number of workers that a replica tracks.
	maxTrackedWorkers = 4096
	// maxWorkerAddressBytes is the maximum length of a worker's network address: a
	// DNS name and a port.
	maxWorkerAddressBytes = 260
	// maxHostIDs is the maximum number of identifiers that a worker may give for its
	// host. Each may be as long as an address.
	maxHostIDs = 8
	// MaxIncarnationBytes is the maximum length of an incarnation, the ID that
	// distinguishes successive processes with the same worker name.
	MaxIncarnationBytes = 64
)

// workerNameReuseDelay is how long a worker must be silent before another
// process may take its name. It keeps two live processes with one name from
// replacing each other, and delays a restarted worker only briefly.
const workerNameReuseDelay = 300 * time.Millisecond

// Worker is a replica's record of one worker: its latest heartbeat, and what
// the leader has observed of it. Each heartbeat replaces the record, and
// carries the observations over.
type Worker struct {
	Heartbeat *api.Hello
	// Term is the Raft term of the leader that the worker follows.
	Term uint64
	// Job is the ID of the job that the worker has loaded, or "".
	Job string
	// HeartbeatAt is when the worker's latest heartbeat arrived.
	HeartbeatAt time.Duration

	// tooOld is true if the worker is older than the previous release.
	tooOld bool
	// joinedAt is when the worker's first heartbeat arrived.
	joinedAt time.Duration
	// lastChunkAt is when the worker last sent or acknowledged a gradient
	// chunk.
	lastChunkAt time.Duration
	// lastProgressAt is when the worker first reported its current step, or
	// last reported progress in extracting features.
	lastProgressAt      time.Duration
	heartbeatDelayMeter wire.QueueDelayMeter
	// busySince is when the worker was last idle or silent, or last showed any
	// progress with loading or computing the job.
	busySince time.Duration
	// isReceivingChunks is true if gradient chunks have reached the worker
	// between its last two heartbeats.
	isReceivingChunks bool
	// declaredFailed is true from when the failure detector declares the worker
	// failed until the worker is heard again.
	declaredFailed bool
	// lastCaughtUpAt is when the worker was last at the leader's step, or receiving
	// the gradient that leads there.
	lastCaughtUpAt time.Duration
	// cachedHost is the name of the worker's host, or "" until linkTable.hostOf
	// has computed it.
	cachedHost string
	speed      workerSpeed
	// nextStragglerLogAt is the earliest time at which the job's log may report
	// this worker as a straggler again.
	nextStragglerLogAt time.Duration
}

// NewWorker returns the record of a worker whose first heartbeat is h, the body of msg.
func NewWorker(now time.Duration, msg bus.Message, h *api.Hello) *Worker {
	return &Worker{Heartbeat: h, Term: msg.Term, Job: msg.Job, HeartbeatAt: now, tooOld: isTooOld(msg.From, h), joinedAt: now, lastProgressAt: now, busySince: now, lastCaughtUpAt: now}
}

// UnfitReason tells users why the worker cannot compute: its release is too old,
// its arithmetic version differs from the replicas', or it reports a problem
// itself. It returns "" if the worker is fit.
func (w *Worker) UnfitReason() string {
	if w.tooOld {
		return WorkerTooOld
	}
	if w.Heartbeat.ArithmeticVersion != job.ArithmeticVersion {
		return fmt.Sprintf("it has arithmetic version %d, the coordinators have %d: run the same release everywhere", w.Heartbeat.ArithmeticVersion, job.ArithmeticVersion)
	}
	return w.Heartbeat.Problem
}

// WorkerTooOld is the text that users see for a worker that is older than the
// previous release.
const WorkerTooOld = "its release is too old to work with the coordinators: start it with the new program"

// isTooOld reports whether a heartbeat comes from a worker that is older than
// the previous release. Release 8 sends no number, but is the first whose worker
// program identifies its host. The worker inside a coordinator does not, and has
// that coordinator's release, which the replicas check themselves.
func isTooOld(workerID string, h *api.Hello) bool {
	identifiesHost := len(h.HostIds) > 0 || h.Machine != ""
	insideCoordinator := strings.HasSuffix(workerID, "-worker") && h.TimesBursts
	return h.Release == 0 && !identifiesHost && !insideCoordinator
}

// hasMemoryFor reports whether the worker has enough memory to compute the
// block of micro-batches n in one pass.
func (w *Worker) hasMemoryFor(n tree.Node) bool {
	return w.Heartbeat.Widest == 0 || n.High-n.Low <= int(w.Heartbeat.Widest)
}

// hasLoadedJob reports whether the worker has finished loading its job, and is
// either ready to compute or on standby.
func (w *Worker) hasLoadedJob() bool { return w.Heartbeat.Ready || w.Heartbeat.Reserve }

// isOnStandby reports whether the worker is an idle spare that holds no
// training state.
func (w *Worker) isOnStandby() bool { return w.Heartbeat.Reserve && w.Heartbeat.Idle }

// busyFor returns how long the worker had worked without visible progress at its
// latest heartbeat.
func (w *Worker) busyFor() time.Duration { return w.HeartbeatAt - w.busySince }

// isStillBusyWithWorkOf reports whether the worker has been loading or computing
// since its previous heartbeat, without getting any further.
func (w *Worker) isStillBusyWithWorkOf(before *Worker) bool {
	h, old := w.Heartbeat, before.Heartbeat
	isBusy := !h.Idle && h.Problem == "" && w.HeartbeatAt-before.HeartbeatAt < workerLagTimeout
	isSameAttempt := h.Incarnation == old.Incarnation && w.Job == before.Job && h.Ready == old.Ready
	hasProgressed := h.Step != old.Step || featureExtractionAdvanced(old, h) || h.Loading.GetBytes() != old.Loading.GetBytes()
	return isBusy && isSameAttempt && !hasProgressed
}

// Workers has the record of each worker whose heartbeats a replica has
// received, by worker ID.
type Workers map[string]*Worker

// CheckHeartbeat returns an error if a worker heartbeat must be rejected: a
// field is too long, the table of workers is full, or another live process
// already uses the worker's name.
func (all Workers) CheckHeartbeat(from string, heartbeat *api.Hello, now time.Duration) error {
	before := all[from]
	switch {
	case before != nil && before.Heartbeat.Incarnation != heartbeat.Incarnation && now-before.HeartbeatAt < workerNameReuseDelay:
		return bus.WrongSender
	case heartbeatExceedsSizeLimits(heartbeat):
		return bus.Malformed
	case before == nil && len(all) >= maxTrackedWorkers:
		return bus.WrongSender
	}
	return nil
}

// heartbeatExceedsSizeLimits reports whether a field of a worker heartbeat is too long to be stored.
func heartbeatExceedsSizeLimits(heartbeat *api.Hello) bool {
	hostTooLong := len(heartbeat.HostIds) > maxHostIDs || slices.ContainsFunc(heartbeat.HostIds, func(id string) bool { return len(id) > maxWorkerAddressBytes })
	isInvalid := func(name string) bool { return name != "" && bus.CheckName(name) != nil }
	if hostTooLong || isInvalid(heartbeat.Machine) || isInvalid(heartbeat.FormerMachine) {
		return true
	}
	identityTooLong := len(heartbeat.Incarnation) > MaxIncarnationBytes || len(heartbeat.Address) > maxWorkerAddressBytes
	problemTooLong := max(len(heartbeat.Problem), len(heartbeat.Loading.GetTrouble())) > wire.MaxErrorTextBytes
	return identityTooLong || problemTooLong || len(heartbeat.Unreached) > wire.MaxReportedUnreachablePeers
}

// recordHeartbeat validates a worker's heartbeat and updates the worker's
// record, or deletes the record if the worker is leaving. replicaStep is the
// training step that this replica has reached.
func (all Workers) recordHeartbeat(now time.Duration, msg bus.Message, replicaStep uint64) error {
	h := msg.GetHello()
	if err := all.CheckHeartbeat(msg.From, h, now); err != nil {
		return err
	}
	if h.Leaving {
		delete(all, msg.From)
		return nil
	}
	w := NewWorker(now, msg, h)
	if before := all[msg.From]; before != nil {
		w.speed, w.nextStragglerLogAt, w.joinedAt = before.speed, before.nextStragglerLogAt, before.joinedAt
		if h.Incarnation == before.Heartbeat.Incarnation {
			w.heartbeatDelayMeter, w.cachedHost = before.heartbeatDelayMeter, before.cachedHost
			w.isReceivingChunks = h.Received > before.Heartbeat.Received && h.Step+1 >= replicaStep
		}
		if h.Step == before.Heartbeat.Step && !featureExtractionAdvanced(before.Heartbeat, h) {
			w.lastProgressAt = before.lastProgressAt
		}
		if w.isStillBusyWithWorkOf(before) {
			w.busySince = before.busySince
		}
		if h.Step < replicaStep && !w.isReceivingChunks && !h.Reserve {
			w.lastCaughtUpAt = before.lastCaughtUpAt
		}
	}
	all[msg.From] = w
	return nil
}

// Quarantine has the workers that were caught computing wrong results, by
// worker ID. They get no micro-batches until their process is restarted.
type Quarantine map[string]*api.Quarantined

// Has reports whether a worker is quarantined, and why. w is the worker's
// record, or nil if this replica has received no heartbeat from it.
func (q Quarantine) Has(workerID string, w *Worker) (reason string, is bool) {
	entry := q[workerID]
	if entry == nil || (w != nil && w.Heartbeat.Incarnation != entry.Incarnation) {
		return "", false
	}
	return entry.Reason, true
}

func (q Quarantine) add(workerID string, w *Worker, reason string) {
	entry := &api.Quarantined{Worker: workerID, Reason: reason}
	if w != nil {
		entry.Incarnation = w.Heartbeat.Incarnation
	}
	q[workerID] = entry
}

// mergeFromLeader adds the quarantined workers that the leader's heartbeat
// lists, so that this follower still excludes them if it becomes the leader.
func (q Quarantine) mergeFromLeader(all []*api.Quarantined) {
	for _, entry := range all {
		if len(q) < maxTrackedWorkers || q[entry.Worker] != nil {
			q[entry.Worker] = entry
		}
	}
}

// currentEntries returns the quarantined workers that have not restarted,
// sorted by ID, for the leader's heartbeat.
func (q Quarantine) currentEntries(workers Workers) (all []*api.Quarantined) {
	for id := range sortedKeys(q) {
		if _, is := q.Has(id, workers[id]); is {
			all = append(all, q[id])
		}
	}
	return all
}
