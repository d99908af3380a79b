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

// fleet tracks the workers: those whose hellos (heartbeats) arrive over NATS, those that
// fell silent, and those that can only report a problem over gRPC. The loop owns it.
type fleet struct {
	clock    func() time.Duration
	notifier *notifier
	log      *zap.Logger

	workers     protocol.Workers    // by name
	quarantined protocol.Quarantine // workers that compute wrongly, by name
	profiles    protocol.Profiles   // the speeds and bandwidths that this replica has measured
	addresses   []netip.Addr        // of this machine
	plans       uint64              // version of the last plan that this replica made

	reports map[string]*report // by worker and incarnation
	lost    map[string]*lost   // by worker
	looked  time.Duration      // when watch last ran
}

// report is what a worker says over gRPC because NATS does not carry it.
type report struct {
	worker, problem string
	at              time.Duration
}

// lost is a worker that fell silent without a goodbye.
type lost struct {
	at     time.Duration // when it was last heard
	blocks string        // who has its micro-batches
	logged bool
}

const (
	lostAfter = 3 * time.Second  // a worker that said no goodbye counts as lost
	lostFor   = 10 * time.Minute // how long a lost one is shown
	reportFor = 5 * time.Second  // how long a report is valid; workers send one every second
	heardFor  = 2 * time.Second  // after a hello, NATS counts as bringing the worker's messages
	maxShown  = 256              // limits the reports and the lost workers, since any process can send some
)

func newFleet(clock func() time.Duration, n *notifier, log *zap.Logger) *fleet {
	return &fleet{
		clock: clock, notifier: n, log: log,
		workers: protocol.Workers{}, quarantined: protocol.Quarantine{}, addresses: ownAddresses(),
		reports: map[string]*report{}, lost: map[string]*lost{},
	}
}

// ownAddresses returns the addresses of this machine. Without them, its workers count as remote ones.
func ownAddresses() (own []netip.Addr) {
	all, _ := net.InterfaceAddrs()
	for _, a := range all {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil {
			own = append(own, prefix.Addr().Unmap())
		}
	}
	return own
}

// hello takes a worker's hello, or returns why it is rejected.
func (f *fleet) hello(m bus.Message, h *api.Hello) error {
	now := f.clock()
	if err := f.workers.CheckHeartbeat(m.From, h, now); err != nil {
		return err
	}
	if l := f.lost[m.From]; l != nil {
		delete(f.lost, m.From)
		if l.logged {
			f.log.Info("a worker that was lost is back", zap.String("worker", m.From))
		}
	}
	if h.Leaving {
		delete(f.workers, m.From)
	} else {
		f.workers[m.From] = &protocol.Worker{Heartbeat: h, Term: m.Term, Job: m.Job, HeartbeatAt: now}
	}
	return nil
}

// heard notes a chunk from a worker, whose hellos may wait behind its chunks.
func (f *fleet) heard(worker string) {
	if w := f.workers[worker]; w != nil {
		w.HeartbeatAt = f.clock()
	}
}

// report notes a problem of a worker that its hellos do not show.
func (f *fleet) report(worker, incarnation, problem string) {
	key := worker + " " + incarnation
	before := f.reports[key]
	if bus.CheckName(worker) != nil || len(incarnation) > protocol.MaxIncarnationBytes || len(problem) > wire.MaxProblemBytes || before == nil && len(f.reports) >= maxShown {
		return
	}
	if before == nil || before.problem != problem {
		f.log.Warn("a worker cannot take part", zap.String("worker", worker), zap.String("error", problem))
	}
	f.reports[key] = &report{worker, problem, f.clock()}
	f.notifier.note()
}

// answer tells a worker that asks over gRPC whether NATS brings its hellos, and what keeps
// it from taking part.
func (f *fleet) answer(req *api.HeldRequest, answer *api.HeldResponse) {
	if req.Problem != "" {
		f.report(req.Worker, req.Incarnation, req.Problem)
	}
	if w := f.workers[req.Worker]; w != nil && w.Heartbeat.Incarnation == req.Incarnation {
		answer.Heard = f.clock()-w.HeartbeatAt < heardFor
		answer.Problem = f.unfit(req.Worker, w)
	}
}

// unfit says what keeps a worker from any job, "" for nothing.
func (f *fleet) unfit(name string, w *protocol.Worker) string {
	if why, is := f.quarantined.Has(name, w); is {
		return "quarantined: " + why + ": test this machine, then start the worker again"
	}
	return w.UnfitReason()
}

// watch notices which workers have fallen silent, at each tick. blocks says who has the
// micro-batches of a lost worker.
func (f *fleet) watch(blocks func(worker string) string) {
	now := f.clock()
	if now-f.looked > time.Second { // this process was suspended, not the workers
		for _, w := range f.workers {
			w.HeartbeatAt = max(w.HeartbeatAt, now)
		}
	}
	f.looked = now
	for _, name := range slices.Sorted(maps.Keys(f.workers)) {
		if w := f.workers[name]; now-w.HeartbeatAt > lostAfter {
			delete(f.workers, name)
			if len(f.lost) < maxShown {
				f.lost[name] = &lost{at: w.HeartbeatAt, blocks: blocks(name)}
			}
			f.notifier.note()
		}
	}
	maps.DeleteFunc(f.lost, func(_ string, l *lost) bool { return now-l.at > lostFor })
	before := len(f.reports)
	maps.DeleteFunc(f.reports, func(_ string, r *report) bool { return now-r.at > reportFor })
	if len(f.reports) < before {
		f.notifier.note()
	}
}

// logLost writes down the losses that no log has yet. A new leader also writes down those
// that it noticed before it led.
func (f *fleet) logLost(log func(worker, text string)) {
	now := f.clock()
	for _, name := range slices.Sorted(maps.Keys(f.lost)) {
		if l := f.lost[name]; !l.logged {
			l.logged = true
			log(name, fmt.Sprintf("worker %s is lost: last heard %v ago; %s", name, (now-l.at).Round(100*time.Millisecond), l.blocks))
		}
	}
}

// status returns the workers that are heard, and then those that should be, each with the
// reason. assigned says which micro-batches a worker has, and how long its results have
// waited for those of others.
func (f *fleet) status(assigned func(worker string) (ranges []tree.Node, waited time.Duration)) []*api.WorkerStatus {
	var all []*api.WorkerStatus
	for _, name := range slices.Sorted(maps.Keys(f.workers)) {
		w := f.workers[name]
		ranges, waited := assigned(name)
		status := &api.WorkerStatus{
			Id: name, Job: w.Job, Step: w.Heartbeat.Step, Threads: w.Heartbeat.Threads, Problem: cmp.Or(f.unfit(name, w), w.Heartbeat.Warning),
			UpSeconds: time.Duration(w.Heartbeat.UpNanos).Seconds(), ComputeSeconds: time.Duration(w.Heartbeat.ComputeNanos).Seconds(),
			Ranges: wire.BlocksToProto(ranges), Reserve: w.Heartbeat.Reserve, WaitSeconds: waited.Seconds(), Loading: w.Heartbeat.Loading,
		}
		if len(ranges) > 0 {
			status.Low, status.High = status.Ranges[0].Low, status.Ranges[0].High
		}
		all = append(all, status)
	}
	for _, key := range slices.Sorted(maps.Keys(f.reports)) {
		all = append(all, &api.WorkerStatus{Id: f.reports[key].worker, Problem: f.reports[key].problem})
	}
	now := f.clock()
	for _, name := range slices.Sorted(maps.Keys(f.lost)) {
		l := f.lost[name]
		all = append(all, &api.WorkerStatus{Id: name, Problem: fmt.Sprintf("lost: last heard %v ago; %s", (now - l.at).Round(time.Second), l.blocks)})
	}
	return all
}

// room returns the memory of the workers that were heard lately.
func (f *fleet) room() []Room {
	var all []Room
	for _, name := range slices.Sorted(maps.Keys(f.workers)) {
		if w := f.workers[name]; f.clock()-w.HeartbeatAt < heardFor {
			all = append(all, Room{ID: name, Worker: true, Memory: int64(w.Heartbeat.Memory)})
		}
	}
	return all
}

// unable says which workers cannot take part, for a job that waits for workers.
func (f *fleet) unable() string {
	var b strings.Builder
	for _, key := range slices.Sorted(maps.Keys(f.reports)) {
		fmt.Fprintf(&b, "; %s cannot take part: %s", f.reports[key].worker, f.reports[key].problem)
	}
	return b.String()
}
