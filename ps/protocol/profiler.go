package protocol

import (
	"slices"
	"strings"
	"time"

	"convoy/api"
	"convoy/internal/cluster/steptime"
	"convoy/internal/lists"
	"convoy/ps/division"
)

// The step profiler averages over a window of recent steps, which must reach
// both of these minimums. The first smooths slow steps, and the second smooths
// very fast ones.
const (
	minProfileWindowSteps    = 8
	minProfileWindowDuration = 2 * time.Second
)

// stepProfiler records where the time of the recent training steps went:
// computing, waiting for data, waiting for other workers, and waiting for
// replicas. It covers only steps under the current assignment of micro-batches.
// It serves the job's status, and no decision of the protocol depends on it.
type stepProfiler struct {
	assignment    division.Plan
	steps         []profiledStep
	totalDuration time.Duration
	// dataWaitByWorker has the time that each worker has waited for its data
	// loader in the current step.
	dataWaitByWorker map[string]time.Duration
	// gradientReadyAt is when the current step's gradient was complete on the
	// leader.
	gradientReadyAt time.Duration
	// laggingReplicas are the voters that lacked the previous gradient when the
	// current one was complete, if no quorum held it.
	laggingReplicas []string
	// logKeptUp is true if the Raft log had by then committed all gradients that a
	// quorum held, except at most the last one.
	logKeptUp bool
	// slowReceivers are the followers and workers that held up the broadcast of
	// earlier gradients when the current one was complete, if its queue was full.
	slowReceivers []string
}

// profiledStep is the timing of one published training step.
type profiledStep struct {
	duration time.Duration
	// publishDelay is how long the step's complete gradient waited on the
	// leader for other coordinators or for the Raft log.
	publishDelay time.Duration
	// heldBy has the voters that caused publishDelay. It is empty if the Raft log
	// did.
	heldBy []string
	// slowestWorkerIndex is the position in the plan of the worker whose result
	// arrived last.
	slowestWorkerIndex int
	// workers has each worker's times in this step, in the order of the plan's
	// assignment.
	workers []workerStepTimes
}

// workerStepTimes says how long one worker computed in one step, waited for
// slower workers and replicas, and waited for its data loader.
type workerStepTimes struct {
	computeTime time.Duration
	barrierWait time.Duration
	dataWait    time.Duration
}

// recordDataWait records how long a worker reports having waited for its data
// loader so far in this step.
func (w *stepProfiler) recordDataWait(worker string, waited time.Duration) {
	if waited > w.dataWaitByWorker[worker] {
		if w.dataWaitByWorker == nil {
			w.dataWaitByWorker = map[string]time.Duration{}
		}
		w.dataWaitByWorker[worker] = waited
	}
}

// recordGradientReady tells the step profiler that the step's gradient is
// complete, and which replicas delay its publication.
func (l *leader) recordGradientReady() {
	l.profiler.gradientReadyAt, l.profiler.laggingReplicas, l.profiler.slowReceivers = l.machine.out.Now, nil, nil
	if t := l.results.step; l.acks.gradientsHeldByQuorum(t) < t {
		l.profiler.laggingReplicas = l.acks.votersBehind(t)
		l.profiler.logKeptUp = l.acks.gradientsHeldByQuorum(t)-int(l.machine.jobRecord.Committed) <= 1
	}
	if b := &l.broadcast; b.isQueueFull() {
		fewest := b.minAckedChunks()
		for id := range sortedKeys(b.ackedChunksByReceiver) {
			if b.ackedChunksByReceiver[id] == fewest {
				l.profiler.slowReceivers = append(l.profiler.slowReceivers, id)
			}
		}
	}
}

// explainPublishDelay returns how long the gradient that is being published has
// waited for coordinators, and for which voters. It names none if the gradient
// waited for the Raft log. A wait for workers that receive gradients slowly is
// communication, and does not count.
func (l *leader) explainPublishDelay() (delay time.Duration, heldBy []string) {
	w, now := &l.profiler, l.machine.out.Now
	delay = now - w.gradientReadyAt
	// A step is proposed only once a quorum holds it, so a slow replica makes the
	// commits lag too. And with short steps, acknowledgements are often a little
	// late while a slow disk costs much more. So the log is the cause only if it had
	// a backlog of its own, and no acknowledgement ended the wait.
	endedByAck := slices.ContainsFunc(w.laggingReplicas, func(id string) bool { return l.acks.receivedAt[id] == now })
	if len(w.laggingReplicas) > 0 && (endedByAck || w.logKeptUp) {
		return delay, w.laggingReplicas
	}
	heldBy = lists.Where(w.slowReceivers, l.machine.members.isVoter)
	if len(w.slowReceivers) > 0 && len(heldBy) == 0 {
		return 0, nil
	}
	return delay, heldBy
}

// describeCoordinatorWait sets the fields of t that say which coordinators
// delayed the profiled steps. It weighs all steps by their delays, because a
// slow follower need not lag in each of them. A voter that has acknowledged
// none of the steps is listed as silent instead of slow.
func (l *leader) describeCoordinatorWait(t *api.Timing) {
	members, window := &l.machine.members, max(l.profiler.totalDuration, minProfileWindowDuration)
	t.Coordinators = uint32(len(members.voters))
	t.SilentCoordinators = lists.Where(members.otherVoters(), func(id string) bool {
		at, hasAcked := l.acks.receivedAt[id]
		return !hasAcked || l.machine.out.Now-at > window
	})
	var logDelay, replicaDelay time.Duration
	delayByVoter := map[string]time.Duration{}
	for _, step := range l.profiler.steps {
		if len(step.heldBy) == 0 {
			logDelay += step.publishDelay
			continue
		}
		replicaDelay += step.publishDelay
		for _, id := range step.heldBy {
			delayByVoter[id] += step.publishDelay
		}
	}
	if replicaDelay > logDelay {
		t.HeldBy = strings.Join(lists.Where(members.otherVoters(), func(id string) bool {
			return delayByVoter[id] > 0 && !slices.Contains(t.SilentCoordinators, id)
		}), ", ")
	}
}

// recordStepTiming adds the step that is being published to the step profiler,
// unless it is an evaluation or was disturbed by probes or a change of plan.
func (l *leader) recordStepTiming() {
	s, w, now := &l.scheduler, &l.profiler, l.machine.out.Now
	defer clear(w.dataWaitByWorker)
	if s.isEvaluationStep() || s.progress.delayedByProbes || s.lastPublishedAt == 0 {
		return
	}
	ranUnderOnePlan := len(s.plan.assignment) > 0 && s.plan.revisedAt <= s.progress.startedAt
	if !ranUnderOnePlan || w.gradientReadyAt < s.progress.startedAt {
		return
	}
	if !w.assignment.Equal(s.plan.assignment) {
		w.assignment, w.steps, w.totalDuration = s.plan.assignment, nil, 0
	}
	step := profiledStep{duration: now - s.lastPublishedAt, workers: make([]workerStepTimes, len(w.assignment))}
	step.publishDelay, step.heldBy = l.explainPublishDelay()
	arrived := func(i int) time.Duration {
		if id := w.assignment[i].WorkerID; s.progress.finishedWorkers[id] || !s.progress.stragglersWithBackupWorker[id] {
			return max(s.progress.lastChunkAtByWorker[id], s.progress.startedAt)
		}
		return w.gradientReadyAt // A backup worker finished this share first.
	}
	for i := range w.assignment {
		if arrived(i) > arrived(step.slowestWorkerIndex) {
			step.slowestWorkerIndex = i
		}
	}
	for i, a := range w.assignment {
		step.workers[i] = workerStepTimes{s.progress.computeTimeByWorker[a.WorkerID], arrived(step.slowestWorkerIndex) - arrived(i) + step.publishDelay, w.dataWaitByWorker[a.WorkerID]}
		if s.progress.stragglersWithBackupWorker[a.WorkerID] && !s.progress.finishedWorkers[a.WorkerID] {
			step.workers[i].computeTime = w.gradientReadyAt - s.progress.startedAt
		}
	}
	w.steps, w.totalDuration = append(w.steps, step), w.totalDuration+step.duration
	for len(w.steps) > minProfileWindowSteps && w.totalDuration-w.steps[0].duration > minProfileWindowDuration {
		w.totalDuration, w.steps = w.totalDuration-w.steps[0].duration, w.steps[1:]
	}
}

// AverageStepTiming returns the average times of the recent training steps, for the job
// and for each worker. The caller diagnoses the bottleneck from them. It
// returns nil unless this replica is the leader, and has profiled some steps or
// found a hung worker.
func (m *Machine) AverageStepTiming() *api.Timing {
	if m.leader == nil || len(m.workers) == 0 {
		return nil
	}
	if len(m.leader.profiler.steps) == 0 {
		return m.leader.scheduler.timingOfHungWorkers()
	}
	w, n := &m.leader.profiler, float64(len(m.leader.profiler.steps))
	t := &api.Timing{Steps: uint32(n), StepSeconds: w.totalDuration.Seconds() / n, LinkBytes: m.leader.busiestLinkBytes()}
	m.leader.describeCoordinatorWait(t)
	if enough := m.leader.scheduler.maxUsefulWorkers(); enough < len(m.workers) {
		t.EnoughWorkers = uint32(enough)
	}
	t.Leader, t.LeaderSums = m.cfg.Self, m.leader.scheduler.plan.allReduceLayout.GetOwners() == 0
	if link := m.leader.scheduler.prober.links.leaderLink(); link.IsSlow() {
		t.SlowLeaderBandwidth = 8 * slowerDirectionRate(link)
	}
	lasts := make([]int, len(w.assignment))
	for _, step := range w.steps {
		t.HoldSeconds += step.publishDelay.Seconds() / n
		lasts[step.slowestWorkerIndex]++
	}
	slowest := w.assignment[slices.Index(lasts, slices.Max(lasts))].WorkerID
	for id := range sortedKeys(m.workers) {
		own := &api.WorkerTiming{Worker: id, ExampleSeconds: m.workers[id].speed.trainSecondsPerExample}
		m.leader.scheduler.fillWorkerRoleAndBandwidth(own)
		t.Workers = append(t.Workers, own)
		i := slices.IndexFunc(w.assignment, func(a division.WorkerShare) bool { return a.WorkerID == id })
		if i < 0 {
			continue
		}
		for _, step := range w.steps {
			own.ComputeSeconds += step.workers[i].computeTime.Seconds() / n
			own.DataSeconds += step.workers[i].dataWait.Seconds() / n
			own.WaitSeconds += step.workers[i].barrierWait.Seconds() / n
		}
		own.SendSeconds, own.MicroBatches = max(0, t.StepSeconds-own.ComputeSeconds-own.WaitSeconds), uint32(w.assignment[i].MicroBatchCount())
		if id != slowest {
			own.WaitsFor = slowest
		}
	}
	return t
}

// busiestLinkBytes estimates how many bytes the busiest network link carries in
// one step, in both directions together. It is 0 if all workers run on the
// leader's host.
func (l *leader) busiestLinkBytes() uint64 {
	remote, results := false, 0
	for _, a := range l.profiler.assignment {
		if l.machine.workers[a.WorkerID] != nil {
			remote = remote || !l.scheduler.prober.links.isOnLeaderHost(a.WorkerID)
		}
		results += len(a.Blocks)
	}
	if !remote {
		return 0
	}
	form, width := l.machine.trainState.GradientLayout(), steptime.WireBytesPerFloat(l.machine.job.Recipe.BFloat16())
	whole, others := form.Len(l.machine.job.Recipe.Batch), len(l.machine.members.voters)-1
	if l.scheduler.plan.allReduceLayout.GetOwners() > 0 {
		return uint64(width * 2 * whole)
	}
	// The leader's link carries the gradient once for each other NATS server,
	// and once for each worker that is connected to the leader's own NATS
	// server.
	return uint64(width * ((results-1)*form.Sums + whole*(1+others+(len(l.scheduler.subscribedWorkers())+others)/(others+1))))
}
