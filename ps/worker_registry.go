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
	"convoy/internal/cluster/bus"
	"convoy/internal/numeric/tree"
	"convoy/ps/protocol"
	"convoy/ps/wire"
)

// workerRegistry tracks the workers that this replica knows: live workers whose
// heartbeats arrive over NATS, lost workers whose heartbeats have stopped, and
// workers that can only report a problem over gRPC. Only the event loop's
// goroutine may access the registry.
type workerRegistry struct {
	clock    func() time.Duration
	notifier *changeNotifier
	log      *zap.Logger

	// workers has the latest heartbeat of each live worker, by worker name.
	workers protocol.Workers
	// quarantined lists, by name, the workers that get no work because they
	// have computed wrong results.
	quarantined protocol.Quarantine
	// speedProfiles has the workers' compute speeds and network bandwidths, as
	// this replica has measured them.
	speedProfiles protocol.WorkerProfiles
	// localHostAddresses are the IP addresses of this replica's machine. They
	// identify the workers that run on the same machine.
	localHostAddresses []netip.Addr
	// lastWorkPlanVersion is the version number of the most recent plan (assignment
	// of micro-batches to workers) that this replica made. All jobs share this
	// counter.
	lastWorkPlanVersion uint64

	// problemReports has the latest problem of each worker process that cannot
	// take part in jobs. The key is the worker's name, a space, and its
	// incarnation (an ID that is new at each start).
	problemReports map[string]*workerProblemReport
	// lostWorkers has, by name, the workers whose heartbeats stopped without a
	// clean shutdown.
	lostWorkers map[string]*lostWorker
	// lastLivenessCheckAt is when detectLostWorkers last ran, as time since the
	// replica's start. A long gap shows that this process was suspended.
	lastLivenessCheckAt time.Duration
}

// workerProblemReport records why a worker cannot take part in jobs. A worker
// sends such a report over gRPC when it cannot send heartbeats over NATS.
type workerProblemReport struct {
	worker, problem string
	receivedAt      time.Duration
}

// lostWorker describes a worker whose heartbeats stopped although it had not
// announced a shutdown.
type lostWorker struct {
	// lastHeartbeat identifies the worker's machine.
	lastHeartbeat *api.Hello
	// lastHeartbeatAt is when the lost worker's last heartbeat arrived, as time
	// since the replica's start.
	lastHeartbeatAt time.Duration
	// workReassignmentText tells users which workers have taken over the lost
	// worker's micro-batches.
	workReassignmentText string
	logged               bool
}

const (
	// workerLostTimeout is how long a worker may send no heartbeat before the
	// registry reports it as lost. It spans several heartbeats, even of an idle
	// worker.
	workerLostTimeout = 3 * time.Second
	// lostWorkerRetention is how long the cluster status keeps showing a lost
	// worker after its last heartbeat.
	lostWorkerRetention = 10 * time.Minute
	// problemReportTTL is how long a worker's problem report stays valid. A
	// worker repeats its report every second, so a few missed reports do not
	// hide the problem.
	problemReportTTL = 5 * time.Second
	// maxLiveWorkerHeartbeatAge is the age up to which a worker's last heartbeat
	// shows that the worker is alive and that NATS delivers its messages.
	maxLiveWorkerHeartbeatAge = 2 * time.Second
	// maxTrackedProblemWorkers limits the number of problem reports, and
	// separately the number of lost workers, that the registry keeps. Any
	// process can claim to be a worker, so the limit protects the replica's
	// memory.
	maxTrackedProblemWorkers = 256
)

func newWorkerRegistry(clock func() time.Duration, n *changeNotifier, log *zap.Logger) *workerRegistry {
	return &workerRegistry{
		clock: clock, notifier: n, log: log,
		workers: protocol.Workers{}, quarantined: protocol.Quarantine{}, localHostAddresses: localHostAddresses(),
		problemReports: map[string]*workerProblemReport{}, lostWorkers: map[string]*lostWorker{},
	}
}

// localHostAddresses returns the IP addresses of this machine. If they cannot
// be read, it returns none, and workers on this machine are then treated as
// remote.
func localHostAddresses() (addresses []netip.Addr) {
	all, _ := net.InterfaceAddrs()
	for _, a := range all {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil {
			addresses = append(addresses, prefix.Addr().Unmap())
		}
	}
	return addresses
}

// handleHeartbeat records a worker's heartbeat, or removes the worker if the
// heartbeat announces its shutdown. It returns an error if the heartbeat is
// rejected.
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
		reg.workers[m.From] = protocol.NewWorker(now, m, h)
	}
	return nil
}

// markAlive renews a worker's liveness when a gradient chunk or a bandwidth
// probe arrives from it, because the worker's heartbeats may be queued behind
// such large messages.
func (reg *workerRegistry) markAlive(worker string) {
	if w := reg.workers[worker]; w != nil {
		w.HeartbeatAt = reg.clock()
	}
}

// recordProblem records why a worker cannot take part in jobs, for a problem
// that no accepted heartbeat shows. It ignores a malformed report, and a report
// from a new worker while maxTrackedProblemWorkers reports are stored.
func (reg *workerRegistry) recordProblem(worker, incarnation, problem string) {
	key := worker + " " + incarnation
	before := reg.problemReports[key]
	malformed := bus.CheckName(worker) != nil || len(incarnation) > protocol.MaxIncarnationBytes || len(problem) > wire.MaxErrorTextBytes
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

// answerWorkerStatusRequest answers a worker's status request over gRPC. The response
// says whether the worker's heartbeats arrive over NATS, and why the worker
// gets no job, if there is a reason. The method also records a problem that the
// request reports.
func (reg *workerRegistry) answerWorkerStatusRequest(req *api.HeldRequest, resp *api.HeldResponse) {
	if req.Problem != "" {
		reg.recordProblem(req.Worker, req.Incarnation, req.Problem)
	}
	if w := reg.workers[req.Worker]; w != nil && w.Heartbeat.Incarnation == req.Incarnation {
		resp.Heard = reg.clock()-w.HeartbeatAt < maxLiveWorkerHeartbeatAge
		resp.Problem = reg.unfitReason(req.Worker, w)
	}
}

// unfitReason returns the reason why a worker cannot be given any job, such as
// a quarantine. It returns "" if the worker is eligible.
func (reg *workerRegistry) unfitReason(name string, w *protocol.Worker) string {
	if why, is := reg.quarantined.Has(name, w); is {
		return "quarantined: " + why + ": test this machine, then start the worker again"
	}
	return w.UnfitReason()
}

// detectLostWorkers marks the workers without a heartbeat for workerLostTimeout
// as lost, and expires old lost workers and problem reports. It runs at each
// tick. describeReassignment returns a text that says which workers took over a
// lost worker's micro-batches.
func (reg *workerRegistry) detectLostWorkers(describeReassignment func(worker string) string) {
	now := reg.clock()
	// A long gap between two checks means that this process was suspended,
	// so the missing heartbeats are not the workers' fault.
	if now-reg.lastLivenessCheckAt > time.Second {
		for _, w := range reg.workers {
			w.HeartbeatAt = max(w.HeartbeatAt, now)
		}
	}
	reg.lastLivenessCheckAt = now
	for _, name := range slices.Sorted(maps.Keys(reg.workers)) {
		if w := reg.workers[name]; now-w.HeartbeatAt > workerLostTimeout {
			delete(reg.workers, name)
			if len(reg.lostWorkers) < maxTrackedProblemWorkers {
				reg.lostWorkers[name] = &lostWorker{lastHeartbeat: w.Heartbeat, lastHeartbeatAt: w.HeartbeatAt, workReassignmentText: describeReassignment(name)}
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

// logNewlyLostWorkers calls log once for each lost worker that this replica has
// not reported yet. Only the Raft leader calls it, so a new leader also reports
// the workers that it lost while it was a follower.
func (reg *workerRegistry) logNewlyLostWorkers(log func(worker, text string)) {
	now := reg.clock()
	for _, name := range slices.Sorted(maps.Keys(reg.lostWorkers)) {
		if l := reg.lostWorkers[name]; !l.logged {
			l.logged = true
			log(name, fmt.Sprintf("worker %s is lost: last heard %v ago; %s", name, (now-l.lastHeartbeatAt).Round(100*time.Millisecond), l.workReassignmentText))
		}
	}
}

// workerStatuses returns the workers' rows of the cluster status: first the
// live workers, and then the workers that reported a problem or are lost, each
// with the reason. assigned returns a worker's ranges of micro-batches, and how
// long its gradients have waited for those of slower workers.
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
		report := reg.problemReports[key]
		all = append(all, &api.WorkerStatus{Id: report.worker, Problem: report.problem})
	}
	now := reg.clock()
	for _, name := range slices.Sorted(maps.Keys(reg.lostWorkers)) {
		l := reg.lostWorkers[name]
		all = append(all, &api.WorkerStatus{Id: name, Problem: fmt.Sprintf("lost: last heard %v ago; %s", (now - l.lastHeartbeatAt).Round(time.Second), l.workReassignmentText)})
	}
	for _, status := range all {
		reg.identifyMachine(status)
	}
	return all
}

// identifyMachine adds to a worker's row what its last heartbeat says about its machine. A worker
// whose heartbeats have never arrived is a machine of its own.
func (reg *workerRegistry) identifyMachine(status *api.WorkerStatus) {
	var h *api.Hello
	if live := reg.workers[status.Id]; live != nil {
		h = live.Heartbeat
	} else if lost := reg.lostWorkers[status.Id]; lost != nil {
		h = lost.lastHeartbeat
	}
	status.Machine, status.FormerMachine = protocol.MachineName(status.Id, h), h.GetFormerMachine()
	if len(h.GetHostIds()) > 0 {
		status.Host = h.HostIds[0]
	}
}

// memoryLimits returns the memory limit of each worker whose last heartbeat is
// younger than maxLiveWorkerHeartbeatAge.
func (reg *workerRegistry) memoryLimits() []ProcessMemoryLimit {
	var all []ProcessMemoryLimit
	for _, name := range slices.Sorted(maps.Keys(reg.workers)) {
		if w := reg.workers[name]; reg.clock()-w.HeartbeatAt < maxLiveWorkerHeartbeatAge {
			all = append(all, ProcessMemoryLimit{ID: name, IsWorker: true, LimitBytes: int64(w.Heartbeat.Memory)})
		}
	}
	return all
}

// describeProblemReports lists the workers that cannot take part in jobs, with
// their problems. The text is appended to the status of a job that waits for
// workers, and is "" if no worker has reported a problem.
func (reg *workerRegistry) describeProblemReports() string {
	var b strings.Builder
	for _, key := range slices.Sorted(maps.Keys(reg.problemReports)) {
		fmt.Fprintf(&b, "; %s cannot take part: %s", reg.problemReports[key].worker, reg.problemReports[key].problem)
	}
	return b.String()
}
