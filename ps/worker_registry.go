package ps

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/internal/numeric/tree"
	"convoy/ps/protocol"
	"convoy/ps/wire"
)

// workerRegistry tracks the workers: those whose hellos (heartbeats) arrive over NATS, those that
// fell silent, and those that can only report a problem over gRPC. The loop owns it.
type workerRegistry struct {
	clock    func() time.Duration
	notifier *changeNotifier
	log      *zap.Logger

	workers         protocol.Workers    // by name
	quarantined     protocol.Quarantine // workers that compute wrongly, by name
	speedProfiles   protocol.Profiles   // the speeds and bandwidths that this replica has measured
	hostAddresses   []netip.Addr        // of this machine
	lastPlanVersion uint64              // version of the last plan that this replica made

	problemReports      map[string]*workerProblemReport // by worker and incarnation
	lostWorkers         map[string]*lostWorker          // by worker
	lastLivenessCheckAt time.Duration                   // when watch last ran
}

// workerProblemReport is what a worker says over gRPC because NATS does not carry it.
type workerProblemReport struct {
	worker, problem string
	receivedAt      time.Duration
}

// lostWorker is a worker that fell silent without a goodbye.
type lostWorker struct {
	lastHeartbeatAt      time.Duration // when it was last heard
	workReassignmentText string        // who has its micro-batches
	logged               bool
}

const (
	workerLostTimeout        = 3 * time.Second  // a worker that said no goodbye counts as lost
	lostWorkerRetention      = 10 * time.Minute // how long a lost one is shown
	problemReportTTL         = 5 * time.Second  // how long a report is valid; workers send one every second
	maxRecentHeartbeatAge    = 2 * time.Second  // after a hello, NATS counts as bringing the worker's messages
	maxTrackedProblemWorkers = 256              // limits the reports and the lost workers, since any process can send some
)

func newWorkerRegistry(clock func() time.Duration, n *changeNotifier, log *zap.Logger) *workerRegistry {
	return &workerRegistry{
		clock: clock, notifier: n, log: log,
		workers: protocol.Workers{}, quarantined: protocol.Quarantine{}, hostAddresses: localHostAddresses(),
		problemReports: map[string]*workerProblemReport{}, lostWorkers: map[string]*lostWorker{},
	}
}

// localHostAddresses returns the addresses of this machine. Without them, its workers count as remote ones.
func localHostAddresses() (own []netip.Addr) {
	all, _ := net.InterfaceAddrs()
	for _, a := range all {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil {
			own = append(own, prefix.Addr().Unmap())
		}
	}
	return own
}

// handleHeartbeat takes a worker's hello, or returns why it is rejected.
func (reg *workerRegistry) handleHeartbeat(m bus.Message, h *api.Hello) error {
	now := reg.clock()
	if err := reg.workers.CheckHeartbeat(m.From, h, now); err != nil {
		return err
	}
	if l := reg.lostWorkers[m.From]; l != nil {
		delete(reg.lostWorkers, m.From)
		if l.logged {
			reg.log.Info("a worker that was lost is back", zap.String("worker", m.From))
		}
	}
	if h.Leaving {
		delete(reg.workers, m.From)
	} else {
		reg.workers[m.From] = &protocol.Worker{Heartbeat: h, Term: m.Term, Job: m.Job, HeartbeatAt: now}
	}
	return nil
}

// markAlive notes a chunk from a worker, whose hellos may wait behind its chunks.
func (reg *workerRegistry) markAlive(worker string) {
	if w := reg.workers[worker]; w != nil {
		w.HeartbeatAt = reg.clock()
	}
}

// recordProblem notes a problem of a worker that its hellos do not show.
func (reg *workerRegistry) recordProblem(worker, incarnation, problem string) {
	key := worker + " " + incarnation
	before := reg.problemReports[key]
	malformed := bus.CheckName(worker) != nil || len(incarnation) > protocol.MaxIncarnationBytes || len(problem) > wire.MaxProblemBytes
	exceedsLimit := before == nil && len(reg.problemReports) >= maxTrackedProblemWorkers
	if malformed || exceedsLimit {
		return
	}
	if before == nil || before.problem != problem {
		reg.log.Warn("a worker cannot take part", zap.String("worker", worker), zap.String("error", problem))
	}
	reg.problemReports[key] = &workerProblemReport{worker, problem, reg.clock()}
	reg.notifier.markChanged()
}

// fillWorkerResponse tells a worker that asks over gRPC whether NATS brings its hellos, and what keeps
// it from taking part.
func (reg *workerRegistry) fillWorkerResponse(req *api.HeldRequest, resp *api.HeldResponse) {
	if req.Problem != "" {
		reg.recordProblem(req.Worker, req.Incarnation, req.Problem)
	}
	if w := reg.workers[req.Worker]; w != nil && w.Heartbeat.Incarnation == req.Incarnation {
		resp.Heard = reg.clock()-w.HeartbeatAt < maxRecentHeartbeatAge
		resp.Problem = reg.unfitReason(req.Worker, w)
	}
}

// unfitReason says what keeps a worker from any job, "" for nothing.
func (reg *workerRegistry) unfitReason(name string, w *protocol.Worker) string {
	if why, is := reg.quarantined.Has(name, w); is {
		return "quarantined: " + why + ": test this machine, then start the worker again"
	}
	return w.UnfitReason()
}

// detectLostWorkers notices which workers have fallen silent, at each tick. blocks says who has the
// micro-batches of a lost worker.
func (reg *workerRegistry) detectLostWorkers(describeReassignment func(worker string) string) {
	now := reg.clock()
	if now-reg.lastLivenessCheckAt > time.Second { // this process was suspended, not the workers
		for _, w := range reg.workers {
			w.HeartbeatAt = max(w.HeartbeatAt, now)
		}
	}
	reg.lastLivenessCheckAt = now
	for _, name := range slices.Sorted(maps.Keys(reg.workers)) {
		if w := reg.workers[name]; now-w.HeartbeatAt > workerLostTimeout {
			delete(reg.workers, name)
			if len(reg.lostWorkers) < maxTrackedProblemWorkers {
				reg.lostWorkers[name] = &lostWorker{lastHeartbeatAt: w.HeartbeatAt, workReassignmentText: describeReassignment(name)}
			}
			reg.notifier.markChanged()
		}
	}
	maps.DeleteFunc(reg.lostWorkers, func(_ string, l *lostWorker) bool { return now-l.lastHeartbeatAt > lostWorkerRetention })
	before := len(reg.problemReports)
	maps.DeleteFunc(reg.problemReports, func(_ string, r *workerProblemReport) bool { return now-r.receivedAt > problemReportTTL })
	if len(reg.problemReports) < before {
		reg.notifier.markChanged()
	}
}

// logLostWorker writes down the losses that no log has yet. A new leader also writes down those
// that it noticed before it led.
func (reg *workerRegistry) logNewlyLostWorkers(log func(worker, text string)) {
	now := reg.clock()
	for _, name := range slices.Sorted(maps.Keys(reg.lostWorkers)) {
		if l := reg.lostWorkers[name]; !l.logged {
			l.logged = true
			log(name, fmt.Sprintf("worker %s is lost: last heard %v ago; %s", name, (now-l.lastHeartbeatAt).Round(100*time.Millisecond), l.workReassignmentText))
		}
	}
}

// workerStatuses returns the workers that are heard, and then those that should be, each with the
// reason. assigned says which micro-batches a worker has, and how long its results have
// waited for those of others.
func (reg *workerRegistry) workerStatuses(assigned func(worker string) (ranges []tree.Node, waited time.Duration)) []*api.WorkerStatus {
	var all []*api.WorkerStatus
	for _, name := range slices.Sorted(maps.Keys(reg.workers)) {
		w := reg.workers[name]
		ranges, waited := assigned(name)
		status := &api.WorkerStatus{
			Id: name, Job: w.Job, Step: w.Heartbeat.Step, Threads: w.Heartbeat.Threads, Problem: cmp.Or(reg.unfitReason(name, w), w.Heartbeat.Warning),
			UpSeconds: time.Duration(w.Heartbeat.UpNanos).Seconds(), ComputeSeconds: time.Duration(w.Heartbeat.ComputeNanos).Seconds(),
			Ranges: wire.BlocksToProto(ranges), Reserve: w.Heartbeat.Reserve, WaitSeconds: waited.Seconds(), Loading: w.Heartbeat.Loading,
		}
		if len(ranges) > 0 {
			status.Low, status.High = status.Ranges[0].Low, status.Ranges[0].High
		}
		all = append(all, status)
	}
	for _, key := range slices.Sorted(maps.Keys(reg.problemReports)) {
		all = append(all, &api.WorkerStatus{Id: reg.problemReports[key].worker, Problem: reg.problemReports[key].problem})
	}
	now := reg.clock()
	for _, name := range slices.Sorted(maps.Keys(reg.lostWorkers)) {
		l := reg.lostWorkers[name]
		all = append(all, &api.WorkerStatus{Id: name, Problem: fmt.Sprintf("lost: last heard %v ago; %s", (now - l.lastHeartbeatAt).Round(time.Second), l.workReassignmentText)})
	}
	return all
}

// memoryLimits returns the memory of the workers that were heard lately.
func (reg *workerRegistry) memoryLimits() []Room {
	var all []Room
	for _, name := range slices.Sorted(maps.Keys(reg.workers)) {
		if w := reg.workers[name]; reg.clock()-w.HeartbeatAt < maxRecentHeartbeatAge {
			all = append(all, Room{ID: name, Worker: true, Memory: int64(w.Heartbeat.Memory)})
		}
	}
	return all
}

// describeProblemReports says which workers cannot take part, for a job that waits for workers.
func (reg *workerRegistry) describeProblemReports() string {
	var b strings.Builder
	for _, key := range slices.Sorted(maps.Keys(reg.problemReports)) {
		fmt.Fprintf(&b, "; %s cannot take part: %s", reg.problemReports[key].worker, reg.problemReports[key].problem)
	}
	return b.String()
}
