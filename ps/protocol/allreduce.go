package protocol

import (
	"slices"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/gradient"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/bus/mesh"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/tree"
	"convoy/internal/system/logs"
	"convoy/optim"
	"convoy/ps/wire"
)

// This file has the leader's side of a step that uses all-reduce. The workers
// sum the partial gradients among themselves, and send the leader only a digest
// of each. The digests are enough to track progress and to compare redundant
// results. The leader receives the summed gradient like every other process,
// and publishes only the step's ledger row. The file also has the functions
// that choose between all-reduce and summing on the leader, and announce the
// plan in either case.

// usesAllReduce reports whether the workers sum the current step's gradient
// among themselves under the current plan.
func (l *leader) usesAllReduce() bool {
	return l.scheduler.plan.allReduceLayout.GetOwners() > 0 && l.machine.trainState.GradientLen(l.machine.trainState.Step()) > 0
}

// planReductionAndAnnounce decides who sums the gradients from the given step
// on: the leader, or the workers by all-reduce. In both cases it then sends the
// work plan to the workers, if the plan has changed.
func (l *leader) planReductionAndAnnounce(step int) {
	x, maxSenders := l.chooseAllReduceLayout(step), 0
	if limit := int(l.machine.jobRecord.Submit.Needs.GetSummed()); l.reduction.leaderSumFallbackReason != "" && limit < len(l.machine.workers) {
		maxSenders = limit
	}
	if maxSenders != l.scheduler.maxLeaderSumWorkers {
		l.scheduler.maxLeaderSumWorkers = maxSenders
		l.scheduler.replan(step, 0)
		x = l.chooseAllReduceLayout(step)
	}
	if !proto.Equal(x, l.scheduler.plan.allReduceLayout) {
		l.scheduler.setAllReduceLayout(x, step)
	}
	if summary := l.reduction.describeWhoSums(l.scheduler.plan.allReduceLayout); summary != l.lastLoggedReductionSummary {
		l.lastLoggedReductionSummary = summary
		l.machine.out.Log(logs.Event("sums assigned", zap.Int("step", step)), "step %d: sums are %s", step, summary)
	}
	l.scheduler.announcePlan()
}

// chooseAllReduceLayout returns the layout of the all-reduce for the scheduler's plan from a step on, or
// nil if the leader sums the gradients. It also tells the scheduler whether all-reduce is possible at all.
func (l *leader) chooseAllReduceLayout(step int) *api.Exchange {
	s, form := &l.scheduler, l.machine.trainState.GradientLayouts().ForStep(step)
	allowsAllReduce := func(f *gradient.Form) bool {
		return !l.reduction.policy.jobHasAudits && l.reduction.policy.worthAllReduce(len(l.machine.workers), f)
	}
	s.leaderMustSum = !allowsAllReduce(form)
	s.leaderMustSumInAllStages = !s.gradientLayouts().Any(allowsAllReduce)
	return l.reduction.planAllReduceLayout(allReduceLayoutRequest{
		firstStep: step, committedSteps: int(l.machine.jobRecord.Committed), gradientLayout: form,
		assignment: s.plan.assignment, speedSamplingWorkers: s.plan.speedSamplingWorkers,
		workersCappedForLeaderSum: s.maxLeaderSumWorkers > 0, preferLeaderReduce: s.selector.PrefersLeaderReduce(),
	})
}

// reviseAndAnnouncePlan sends the workers a new version of the plan in the
// middle of a step, whether the leader or an all-reduce sums the gradients. If
// the step uses all-reduce before or after the change, the leader drops the
// results and reduced chunks that it has collected: the partial gradients
// behind their digests may have died with a worker. The remaining workers then
// report their results again.
func (l *leader) reviseAndAnnouncePlan() {
	l.scheduler.beginPlanRevision(l.machine.trainState.Step())
	l.planReductionAndAnnounce(l.machine.trainState.Step())
	if l.isCollecting() && (l.results.usesAllReduce || l.usesAllReduce()) {
		l.results.discardAllResults(l.usesAllReduce())
		l.scheduler.resetStepProgress()
		l.dropStaleAllReducedChunks()
	}
}

// dropStaleAllReducedChunks discards the gradient chunks that workers have all-reduced
// under earlier plans. Those chunks may be sums of other results than the ones
// that the leader has accepted.
func (l *leader) dropStaleAllReducedChunks() {
	if !l.machine.cfg.mutations.keepStaleReducedChunks {
		l.machine.trainState.DropReducedChunks()
	}
}

// isBlockRequestedFrom reports whether the plan or a redundancy check asks a worker for
// any micro-batch of block n. A worker that got its new plan late has computed
// its old block instead. Accepting that result would restart the all-reduce.
func (l *leader) isBlockRequestedFrom(worker string, n tree.Node) bool {
	return slices.ContainsFunc(l.scheduler.plan.assignment.BlocksOf(worker), n.Overlaps) || slices.Contains(l.redundancy.blocksOwedBy(worker), n)
}

// handleReducedChunk stores one chunk of the all-reduced gradient, sent by the
// worker that owns the chunk. It returns the reason if the chunk is rejected.
func (l *leader) handleReducedChunk(msg bus.Message, p *api.Part) error {
	switch {
	case !l.isCollecting() || p.Step != uint64(l.results.step):
		return bus.WrongStep
	case msg.Term != l.machine.out.Term || p.Plan != l.scheduler.plan.version:
		// WrongTermOrPlan also covers a reduced chunk of another plan in the same Raft
		// term.
		return bus.WrongTermOrPlan
	case !l.scheduler.plan.isChunkOwner(msg.From):
		return bus.WrongSender
	}
	err := l.machine.trainState.AddReducedChunk(p, msg.Data)
	if err == nil {
		l.liveness.recordChunkProgress(l.machine.workers[msg.From])
	}
	return err
}

// assembleAllReducedGradient returns the all-reduced gradient of the accepted
// results, or nil while it is incomplete or invalid. If the workers are summing
// other results than the accepted ones, for example that of a straggler whose
// backup was faster, it restarts the all-reduce with the accepted results.
func (l *leader) assembleAllReducedGradient(total *blockResult, contributions []blockContribution) *state.Gradient {
	ts := l.machine.trainState
	if !slices.Equal(contributions, l.plannedAllReduceInputs()) && !l.machine.cfg.mutations.keepStaleAllReduceSources {
		x := proto.CloneOf(l.scheduler.plan.allReduceLayout)
		// This cannot fail, because validatePartial accepts results only from
		// workers in the all-reduce.
		setAllReduceSources(x, contributions)
		if len(x.Groups) > 0 {
			l.reduction.assignRelayGroups(x, l.reduction.reducerCount)
		}
		l.scheduler.setAllReduceLayout(x, ts.Step())
		l.scheduler.announcePlan()
		l.dropStaleAllReducedChunks()
		return nil
	}
	g := ts.TakeReducedGradient()
	if g == nil {
		l.retryAllReduceIfStalled()
		return nil
	}
	if !optim.Finite(ts.GradientLayout(), g.Data) || isNaNOrInf(total.lossAndCounts.Loss) {
		// A worker may have added wrongly, so the leader sums this step's
		// gradients itself.
		l.reduction.noAllReduceBeforeStep = ts.Step() + 1
		l.reviseAndAnnouncePlan()
		return nil
	}
	l.reduction.suspensionBackoff = 0
	l.scheduler.updateBandwidthFromAllReduce(l.machine.out.Now - l.lastProgressAt)
	g.LedgerRow = ts.NewLedgerRow(g.Data, total.lossAndCounts)
	return g
}

// plannedAllReduceInputs returns the workers' results that the all-reduce of
// the current plan sums. It omits blocks of micro-batches that have no examples
// in this step.
func (l *leader) plannedAllReduceInputs() (all []blockContribution) {
	x := l.scheduler.plan.allReduceLayout
	for _, s := range x.Sources {
		if n := (tree.Node{Low: int(s.Low), High: int(s.High)}); l.results.exampleCount(n) > 0 {
			all = append(all, blockContribution{x.Workers[s.Worker].Id, n})
		}
	}
	return all
}

// retryAllReduceIfStalled repeats the all-reduce if all results are computed but no data
// moves on any link, which means that a connection has broken. If the same step
// stalls twice, the leader suspends all-reduce and sums the gradients itself
// for a while.
func (l *leader) retryAllReduceIfStalled() {
	if !l.liveness.noTrafficFor(wire.DirectConnectionStallTimeout) || !l.liveness.timedOut(l.scheduler.plan.revisedAt, wire.DirectConnectionStallTimeout) || l.machine.cfg.mutations.skipAllReduceRetry {
		return
	}
	if l.results.allReduceWasRetried {
		l.reduction.suspendAllReduce()
	}
	l.results.allReduceWasRetried = true
	l.machine.out.Log(logs.Event("chunks lost", zap.Int("step", l.results.step)),
		"step %d: chunks between workers were lost, and are sent again", l.results.step)
	l.reviseAndAnnouncePlan()
}

// silentWorkerDisconnectTimeout is how long a replica keeps its direct connection to a
// worker that sends no heartbeats. It is long, so that a short outage of the
// message bus does not also close the direct connections.
const silentWorkerDisconnectTimeout = 30 * time.Second

// updateDirectConnections keeps a direct TCP connection to each worker if the
// job may use all-reduce, because the summed gradient arrives over those
// connections. The replica dials the workers, so it needs no listening port for
// this.
func (m *Machine) updateDirectConnections() {
	var peers []mesh.Peer
	policy := m.allReducePolicy()
	if m.trainState == nil || policy.jobHasAudits {
		return
	}
	workers := 0
	for id := range sortedKeys(m.workers) {
		w := m.workers[id]
		if w.Job != m.job.ID || w.isOnStandby() || m.out.Now-w.HeartbeatAt >= silentWorkerDisconnectTimeout {
			continue
		}
		workers++
		if w.Heartbeat.Address != "" {
			peers = append(peers, mesh.Peer{Name: bus.WorkerInboxSubject(m.cfg.Cluster, id), Address: w.Heartbeat.Address})
		}
	}
	if !m.trainState.GradientLayouts().Any(func(f *gradient.Form) bool { return policy.worthAllReduce(workers, f) }) {
		peers = nil
	}
	if m.leader != nil {
		peers = append(peers, m.leader.scheduler.prober.probeRunner.directPeers...)
	}
	if !slices.Equal(peers, m.directPeers) {
		m.directPeers = peers
		m.out.Add(SetDirectPeers{Peers: peers})
	}
}
