package protocol

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/gradient"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/state"
	"convoy/internal/lists"
	"convoy/internal/numeric/tree"
	"convoy/internal/system/logs"
	"convoy/job"
	"convoy/ps/allocator"
	"convoy/ps/division"
	"convoy/ps/selection"
	"convoy/ps/wire"
)

const (
	// rebalanceInterval is how often the scheduler checks whether another
	// division of the micro-batches would suit the workers' measured speeds
	// better. The search is too costly for every step.
	rebalanceInterval = time.Second
	// maxRebalancedStepTimeRatio is the hysteresis of rebalancing: a new plan
	// is used only if its predicted step time is at most this fraction of the
	// current plan's.
	maxRebalancedStepTimeRatio = 0.9
	// joinDelayPerExistingWorker is the minimum time between two plans that add
	// workers, for each worker already in the plan. A new plan costs more in a
	// larger cluster, so more new workers are batched into one.
	joinDelayPerExistingWorker = 2 * time.Millisecond
	// maxWorkerJoinDelay caps how long new workers wait to be added to the plan.
	// After a second they would report that the other workers do not accept
	// their connections.
	maxWorkerJoinDelay = 500 * time.Millisecond
)

// scheduler decides which worker computes which micro-batches of a job. It owns
// the current work plan, the workers' measured speeds and links, and their
// progress with the current step. Its methods are spread over scheduler.go
// (plans), progress.go, speeds.go, stragglers.go, hangs.go, retransmit.go,
// roles.go, unused_workers.go and rounds.go.
//
// The leader owns it. Invariants: a plan covers every micro-batch exactly once,
// and every change of the plan gets a higher version. The plan affects only the
// speed of a job, never its result.
type scheduler struct {
	out *wire.Outbox
	job *state.Job
	// submission has the job's current settings, including its minimum and
	// maximum number of workers.
	submission *api.JobSubmit
	// metricsMode says whether the job's evaluations need per-example
	// predictions from the workers.
	metricsMode api.Measuring
	workers     Workers
	quarantine  Quarantine
	liveness    failureDetector
	members     *membership
	profiles    *WorkerProfiles
	// lastPlanVersion points to the highest plan version that this replica has
	// issued. All jobs share the counter, and it only grows.
	lastPlanVersion *uint64
	// lastGradientSentAt returns when the broadcast of the last gradient ended.
	// Workers cannot start the next step before that.
	lastGradientSentAt func() time.Duration
	gradientLayouts    func() *state.GradientLayouts

	// outgoingPlanVersion is the version in the plan messages that the
	// scheduler sends, including the empty plans that invite workers before the
	// first real one. It is at most *lastPlanVersion.
	outgoingPlanVersion uint64
	plan                workPlan
	selector            selection.WorkerSelector
	// loggedSpareReasons has the reason that the job's log has last given for
	// each spare worker, to avoid repeating it.
	loggedSpareReasons map[string]selection.SpareReason
	// stalled lists the workers whose work is overdue, the longest delay first.
	stalled []stalledWorker
	unused  unusedWorkers
	// workersReviewedAt is when stalled and unused were last updated.
	workersReviewedAt time.Duration
	// leaderMustSum is true if the job cannot use all-reduce with any choice of
	// workers, because it has audits or small gradients.
	leaderMustSum bool
	// leaderMustSumInAllStages is true if that holds in every training stage.
	// Otherwise bandwidth probes take the direct connections of an all-reduce
	// even in a stage with small gradients. Only the large gradients depend on
	// the bandwidth, and direct probes run in parallel instead of taking turns
	// on the leader's link.
	leaderMustSumInAllStages bool
	// maxLeaderSumWorkers limits the number of computing workers while
	// all-reduce is unavailable and the leader must hold all their partial
	// gradients. Zero means no limit.
	maxLeaderSumWorkers int
	speeds              stageWorkerSpeeds
	prober              bandwidthProber
	connectivity        connectivityTracker
	// stageGradientLayout is the gradient layout of the training stage that is being
	// planned. The pointer identifies the stage.
	stageGradientLayout *gradient.Form
	// lastPublishedGradientLayout is the gradient layout of the last published step. It
	// differs from stageGradientLayout until a new training stage has published its
	// first step.
	lastPublishedGradientLayout *gradient.Form
	// results holds the workers' results for the current step. It is nil before
	// the first step.
	results  *stepResults
	progress stepProgress
	// reassignmentTextByLostWorker has a status text for each worker that has left
	// the plan, which says who took over its micro-batches.
	reassignmentTextByLostWorker map[string]string
	// barrierWaitByWorker has the total time that each worker has waited for
	// slower workers after sending its own results.
	barrierWaitByWorker map[string]time.Duration
	// meanPublishInterval is a moving average of the time between two published
	// steps.
	meanPublishInterval time.Duration
	// lastStepDuration is how long the last training step took until its
	// gradient was complete.
	lastStepDuration time.Duration
	// firstPublishedAt is when this leader published its first step of the job,
	// or 0 before that.
	firstPublishedAt time.Duration
	lastPublishedAt  time.Duration
}

// workPlan says which worker computes which micro-batches, and who sums the
// gradients. It applies to every step until another plan replaces it, so a step
// needs no scheduling message.
type workPlan struct {
	// version orders the plans that a leader sends. It is 0 until the first
	// plan is made.
	version uint64
	// needsAnnouncement is true while this version of the plan has not been
	// sent to the workers.
	needsAnnouncement bool
	assignment        division.Plan
	// originalRoundAssignment is the assignment with which the current round of
	// local SGD began, if it has been repaired since. Otherwise it is nil.
	originalRoundAssignment division.Plan
	// speedSamplingWorkers are the sorted IDs of the workers that get a minimal share
	// only to have their speed measured.
	speedSamplingWorkers []string
	// standbyWorkers are the sorted IDs of the spare workers that hold no
	// training state and receive no gradients.
	standbyWorkers []string
	// allReduceLayout is the layout of the all-reduce. If it is nil or has no
	// chunk owners, the leader sums the partial gradients.
	allReduceLayout *api.Exchange
	// allReduceIndexByWorker maps each worker's ID to its index in the
	// all-reduce's list of workers.
	allReduceIndexByWorker map[string]int
	// eligibleWorkers are the sorted IDs of the workers that could compute when
	// the plan was made. A change of that set causes a new plan.
	eligibleWorkers []string
	// firstStep is the first training step to which this version of the plan
	// applies.
	firstStep int
	// revisedAt is when any part of the plan last changed.
	revisedAt time.Duration
	// assignmentChangedAt is when the assignment of micro-batches to workers
	// last changed.
	assignmentChangedAt time.Duration
	// workersChangedAt is when workers were last added to or removed from the
	// plan.
	workersChangedAt time.Duration
	// balanceCheckedAt is when the plan was last checked against the workers'
	// measured speeds.
	balanceCheckedAt time.Duration
	// workerShortageReason tells users why too few workers are ready for the job. It
	// is "" if there are enough.
	workerShortageReason string
	// workerShortageSince is when the job began to have too few ready workers.
	workerShortageSince time.Duration
	// lastTimeNoWorkerWasReady is the last time, before the first plan, at which no
	// worker was ready. The wait for more workers counts from then.
	lastTimeNoWorkerWasReady time.Duration
}

// isChunkOwner reports whether the plan's all-reduce makes a worker sum some
// chunks of the gradient.
func (p *workPlan) isChunkOwner(workerID string) bool {
	i, is := p.allReduceIndexByWorker[workerID]
	return is && i < int(p.allReduceLayout.Owners)
}

// isHealthy reports whether a worker can be given micro-batches: it is alive
// and capable, holds the training state, and has not lagged behind the leader's
// step for long.
func (s *scheduler) isHealthy(workerID string) bool {
	w := s.workers[workerID]
	return s.isAliveAndCapable(workerID) && w.Heartbeat.Ready && w.HeartbeatAt-w.lastCaughtUpAt <= max(workerLagTimeout, 4*s.meanPublishInterval)
}

// isAliveAndCapable reports whether a worker is alive, is assigned to this job,
// and is neither quarantined nor otherwise unable to compute it. The worker
// need not hold the training state yet.
func (s *scheduler) isAliveAndCapable(workerID string) bool {
	w := s.workers[workerID]
	if w == nil || s.liveness.isFailed(w) {
		return false
	}
	_, quarantined := s.quarantine.Has(workerID, w)
	canComputeJob := w.UnfitReason() == "" && !w.isTooOldFor(s.metricsMode)
	return w.Job == s.job.ID && canComputeJob && !quarantined
}

// eligibleWorkers returns the sorted IDs of the workers that may be given
// micro-batches and all-reduce chunks: those that are healthy and not spares.
func (s *scheduler) eligibleWorkers() (ids []string) {
	for id, w := range s.workers {
		if s.selector.MayCompute(id) && s.isHealthy(id) && !w.Heartbeat.Reserve {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// receiveOnlyWorkers returns the live workers that are not eligible for work,
// but must still receive the gradients to keep their training state current.
func (s *scheduler) receiveOnlyWorkers(eligible []string) (ids []string) {
	for id := range sortedKeys(s.workers) {
		w := s.workers[id]
		if containsSorted(eligible, id) || w.Job != s.job.ID || w.UnfitReason() != "" {
			continue
		}
		if !s.liveness.isFailed(w) && !s.isOnStandby(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (s *scheduler) hasSlowLink(workerID string) bool {
	return s.prober.links.linkOf(workerID).IsSlow()
}

// containsSorted reports whether the sorted list ids contains id, by binary
// search.
func containsSorted(ids []string, id string) bool {
	_, is := slices.BinarySearch(ids, id)
	return is
}

// reviewWorkers finds the workers that hold a place in the job without computing
// for it, as often as the allocator reads the result.
func (s *scheduler) reviewWorkers(step int) {
	if s.out.Now-s.workersReviewedAt >= workerAllocationInterval {
		s.workersReviewedAt = s.out.Now
		s.updateStalledWorkers()
		s.updateUnusedWorkers(step)
	}
}

// replan divides the micro-batches again if the set of eligible workers has
// changed, for example because a worker has died. If no worker is eligible, the
// old plan stays, because the workers may only be silent for a moment. step is
// the next step to compute, and committed is the number of committed steps.
func (s *scheduler) replan(step, committed int) {
	s.updateWorkerRoles(step)
	s.updateStandbyWorkers(step)
	ids := s.eligibleWorkers()
	minWorkers := 1
	// The job's minimum number of workers applies only before its first
	// step. After that it continues with the remaining workers.
	if s.plan.version == 0 && committed == 0 && step == 0 {
		minWorkers = max(minWorkers, int(s.submission.WorkersMin), s.minWorkersForFirstRound(len(ids)))
	}
	if len(ids) < minWorkers {
		if s.plan.workerShortageReason == "" {
			s.plan.workerShortageSince = s.out.Now
		}
		s.plan.workerShortageReason = fmt.Sprintf("%s: %d of %d are ready%s", allocator.WaitingForWorkers, len(ids), minWorkers, s.unfitWorkerNote())
		return
	}
	s.plan.workerShortageReason = ""
	if slices.Equal(ids, s.plan.eligibleWorkers) || s.shouldDelayAddingWorkers(ids) {
		return
	}
	s.plan.workersChangedAt = s.out.Now
	if text := job.Uneven(s.job.Recipe.MicroBatches, len(ids)); text != "" && len(ids) != len(s.plan.eligibleWorkers) {
		s.out.Log(logs.Event("shares are uneven", zap.Int("step", step)), "%s", text)
	}
	if s.isCollectingRound(step) && len(s.plan.assignment) > 0 {
		s.repairRoundPlan(ids, step)
	} else {
		s.assignFromScratch(ids, step)
	}
}

// shouldDelayAddingWorkers reports whether new workers should wait a little, so that
// one plan can add many of them. Each new plan is sent to every worker, lists
// all the others, and restarts the step's all-reduce. Removing a worker is
// never delayed.
func (s *scheduler) shouldDelayAddingWorkers(workerIDs []string) bool {
	before := s.plan.eligibleWorkers
	return len(workerIDs) < 2*len(before) && s.out.Now-s.plan.workersChangedAt < min(time.Duration(len(before))*joinDelayPerExistingWorker, maxWorkerJoinDelay) &&
		!slices.ContainsFunc(before, func(id string) bool { return !containsSorted(workerIDs, id) })
}

// assignFromScratch divides the micro-batches among the given workers from a
// step on, without regard to the current assignment.
func (s *scheduler) assignFromScratch(workerIDs []string, step int) {
	workers, _ := s.describeWorkersWithSpeeds(workerIDs, step)
	s.plan.originalRoundAssignment, s.plan.speedSamplingWorkers = nil, s.workersNeedingSpeedSample(workerIDs)
	if len(s.plan.speedSamplingWorkers) > 0 {
		s.setPlan(workerIDs, s.costModelForStep(step).SpeedSamplingPlan(workers, func(w division.Worker) bool { return containsSorted(s.plan.speedSamplingWorkers, w.ID) }), step)
		return
	}
	s.setPlan(workerIDs, s.fasterPlanIfWorthwhile(workerIDs, s.batchShape().EvenPlan(workers), step), step)
}

func (s *scheduler) batchShape() division.StepCostModel {
	return division.StepCostModel{MicroBatchCount: s.job.Recipe.MicroBatches, MinMicroBatchesPerBlock: s.job.Recipe.Unit()}
}

// costModelForStep returns the batch's shape together with the transfer times of
// the given step's gradient, from which package division predicts how long a
// plan's steps take.
func (s *scheduler) costModelForStep(step int) division.StepCostModel {
	b, form := s.batchShape(), s.gradientLayouts().ForStep(step)
	b.FastestLinkGradientSeconds, b.ReplicaCount = s.prober.links.fastLinkTransferSeconds(s.denseGradientBytes(step)), len(s.members.voters)+len(s.members.nonVoters)
	b.SlowLeaderLinkGradientSeconds = slowLinkTransferSeconds(s.prober.links.leaderLink(), s.denseGradientBytes(step))
	b.GradientFactorsToDenseRatio = float64(form.Len(s.job.Recipe.Batch)-form.Sums) / float64(max(1, form.Sums))
	if s.results != nil {
		b.SendSecondsPerPartial = s.denseGradientTransferSeconds()
	}
	// The observed transfers may have been delayed by one slow link, so the
	// probed rate of a fast link caps the estimate.
	if s.prober.links.isFastLinkMeasured() {
		b.SendSecondsPerPartial = min(b.SendSecondsPerPartial, b.FastestLinkGradientSeconds.Up)
	}
	return b
}

// unfitWorkerNote returns a suffix for the job's status that names the first
// worker that cannot compute the job, and why. It returns "" if there is none.
func (s *scheduler) unfitWorkerNote() string {
	for id := range sortedKeys(s.workers) {
		why, is := s.quarantine.Has(id, s.workers[id])
		switch w := s.workers[id]; {
		case is:
			why = "quarantined: " + why
		case w.isTooOldFor(s.metricsMode):
			why = upgradeWorkerAdvice
		default:
			why = w.UnfitReason()
		}
		if why != "" {
			return fmt.Sprintf("; %s cannot work on it: %s", id, why)
		}
	}
	return ""
}

// rebalance adapts the plan to the workers' measured speeds if that shortens
// the steps enough. It runs just before a step's gradient is published, so that
// workers get the new plan before they start nextStep. In the middle of a step,
// they would repeat work that others have begun.
func (s *scheduler) rebalance(nextStep int) {
	first := s.lastPublishedGradientLayout != s.results.gradientLayout
	s.lastPublishedGradientLayout, s.firstPublishedAt = s.results.gradientLayout, cmp.Or(s.firstPublishedAt, s.out.Now)
	if nextStep == s.job.StepSequence.Len() {
		return
	}
	stageChanged := s.switchTrainingStage(s.gradientLayouts().ForStep(nextStep))
	if stageChanged && s.plan.version > 0 {
		// Workers wait for a plan at the start of a stage, so they get one even if nothing in it changes.
		s.beginPlanRevision(nextStep)
	}
	isTimedTrainingStep := !s.isEvaluationStep() && s.progress.maxComputeTime > 0
	if isTimedTrainingStep && !first && !stageChanged {
		s.observeTrainingStep(nextStep)
	}
	if s.plan.originalRoundAssignment != nil || len(s.plan.speedSamplingWorkers)+len(s.workersNeedingSpeedSample(s.eligibleWorkers())) > 0 {
		// Clearing the list makes replan divide the micro-batches again.
		s.plan.eligibleWorkers = nil
	}
	s.replan(nextStep, 0)
	if s.out.Now-s.plan.balanceCheckedAt >= rebalanceInterval && slices.Equal(s.eligibleWorkers(), s.plan.eligibleWorkers) {
		s.setPlan(s.plan.eligibleWorkers, s.fasterPlanIfWorthwhile(s.plan.eligibleWorkers, s.plan.assignment, nextStep), nextStep)
	}
	s.logNewSpares()
}

// observeTrainingStep passes the timing of the training step that is being
// published to the bandwidth prober, the worker profiles and the worker
// selector.
func (s *scheduler) observeTrainingStep(nextStep int) {
	step := selection.StepTiming{Total: s.out.Now - s.lastPublishedAt, SlowestWorkerCompute: s.progress.maxComputeTime, WorkerCount: len(s.plan.assignment)}
	if s.progress.delayedByProbes {
		step.Total = s.lastStepDuration
	}
	whole := 10*s.results.exampleCount(s.results.rootBlock()) >= 7*s.job.StepSequence.At(0).Examples
	undisturbed := !s.progress.delayedByProbes && !s.progress.hasGuessedShare && len(s.plan.speedSamplingWorkers) == 0
	typical := whole && undisturbed && step.Total > 0
	if typical && s.lastPublishedAt > s.plan.assignmentChangedAt {
		s.prober.rescanIfStepsSlowedDown(step, s.plan.eligibleWorkers)
	}
	s.profiles.updateRelativeSpeeds(s.out.Now, s.workers, &s.speeds)
	s.updateWorkerRoles(nextStep)
	if s.selector.ObserveStep(step, typical) {
		s.out.Log(logs.Event("scaling measured", zap.Int("step", s.results.step)), "step %d: %s", s.results.step, s.selector.ScalingSummary(s.job.Recipe.Batch))
	}
}

// timeLeft estimates the job's remaining running time from the duration of its
// last training step.
func (s *scheduler) timeLeft() time.Duration {
	if s.results == nil {
		return 0
	}
	return s.lastStepDuration * time.Duration(min(s.job.StepSequence.Len()-s.results.step, 1e6))
}

// updateMeanPublishInterval updates the moving average of the time between published
// steps. It clamps each sample, so that one long pause has little effect.
func (s *scheduler) updateMeanPublishInterval() {
	if s.lastPublishedAt > 0 {
		s.meanPublishInterval += (min(s.out.Now-s.lastPublishedAt, 2*s.meanPublishInterval+time.Second) - s.meanPublishInterval) / 8
	}
	s.lastPublishedAt = s.out.Now
}

// fasterPlanIfWorthwhile returns the fastest division of the micro-batches for the
// workers' measured speeds, or the given plan if the gain would be too small.
func (s *scheduler) fasterPlanIfWorthwhile(workerIDs []string, given division.Plan, step int) division.Plan {
	workers, known := s.describeWorkersWithSpeeds(workerIDs, step)
	if !known || s.results == nil {
		return given
	}
	b := s.costModelForStep(step)
	if better := b.FastestPlan(workers); b.SlowestWorkerSeconds(better, workers) <= maxRebalancedStepTimeRatio*b.SlowestWorkerSeconds(given, workers) {
		return better
	}
	return given
}

// setPlan makes assigned the division of the micro-batches from the given step
// on. ids are the eligible workers for which it was made.
func (s *scheduler) setPlan(ids []string, assigned division.Plan, step int) {
	s.plan.eligibleWorkers, s.plan.balanceCheckedAt = ids, s.out.Now
	if assigned.Equal(s.plan.assignment) {
		return
	}
	s.beginPlanRevision(step)
	s.recordReassignments(assigned)
	s.plan.assignment, s.plan.assignmentChangedAt = assigned, s.out.Now
	s.out.Log(logs.Event("new plan", zap.Int("step", step), zap.Int("count", len(assigned))),
		"step %d: plan %d: %s", step, s.plan.version, assigned)
}

// setAllReduceLayout revises the plan with a new layout of the all-reduce from the
// given step on. x is nil if the leader sums the gradients.
func (s *scheduler) setAllReduceLayout(x *api.Exchange, step int) {
	s.beginPlanRevision(step)
	s.plan.allReduceLayout, s.plan.allReduceIndexByWorker = x, workerIndexByID(x)
}

// beginPlanRevision gives the plan a new version that applies from the given
// step. Several changes before the next announcePlan share one version.
func (s *scheduler) beginPlanRevision(step int) {
	if !s.plan.needsAnnouncement {
		s.reserveNextPlanVersion()
	}
	s.plan.version, s.plan.needsAnnouncement, s.plan.revisedAt, s.plan.firstStep = s.outgoingPlanVersion, true, s.out.Now, step
}

// reserveNextPlanVersion reserves a plan version that is higher than all that this
// replica has issued for any job.
func (s *scheduler) reserveNextPlanVersion() {
	*s.lastPlanVersion++
	s.outgoingPlanVersion = *s.lastPlanVersion
}

// workerHasNewerPlan reports whether a worker would reject this job's plan as
// outdated, because it has received a higher plan version from another job.
func (s *scheduler) workerHasNewerPlan(workerID string) bool {
	w := s.workers[workerID]
	if w == nil || w.Term != s.out.Term {
		return false
	}
	return w.Heartbeat.Plan > s.outgoingPlanVersion && w.Heartbeat.Plan <= *s.lastPlanVersion
}

// announcePlan sends the plan to all of the job's workers if it has been
// revised since it was last sent.
func (s *scheduler) announcePlan() {
	if s.plan.needsAnnouncement {
		s.plan.needsAnnouncement = false
		for id := range sortedKeys(s.workers) {
			s.sendPlan(id, s.plan.firstStep)
		}
	}
}

// recordReassignments records, for the cluster's status, who takes over the
// micro-batches of each worker that the next plan omits.
func (s *scheduler) recordReassignments(next division.Plan) {
	if len(s.reassignmentTextByLostWorker) >= maxTrackedWorkers {
		clear(s.reassignmentTextByLostWorker)
	}
	for _, old := range s.plan.assignment {
		if next.BlocksOf(old.WorkerID) != nil {
			continue
		}
		var successors []string
		for _, a := range next {
			if slices.ContainsFunc(a.Blocks, func(n tree.Node) bool { return slices.ContainsFunc(old.Blocks, n.Overlaps) }) {
				successors = append(successors, a.WorkerID)
			}
		}
		s.reassignmentTextByLostWorker[old.WorkerID] = fmt.Sprintf("its micro-batches %s went to %s", formatMicroBatchRanges(old.Blocks), strings.Join(successors, ", "))
	}
}

// reassignmentText tells users what has happened to the micro-batches of a lost
// worker.
func (s *scheduler) reassignmentText(workerID string) string {
	if blocks := s.plan.assignment.BlocksOf(workerID); blocks != nil {
		return fmt.Sprintf("its micro-batches %s wait for another worker", formatMicroBatchRanges(blocks))
	}
	return cmp.Or(s.reassignmentTextByLostWorker[workerID], "it had no share of the job")
}

// formatMicroBatchRanges formats blocks of micro-batches as inclusive ranges
// for users, such as "0-3,8-11".
func formatMicroBatchRanges(blocks []tree.Node) string {
	all := lists.Map(division.MergeAdjacentBlocks(blocks), func(r tree.Node) string { return fmt.Sprintf("%d-%d", r.Low, r.High-1) })
	return strings.Join(all, ",")
}

// subscribedWorkers returns the live workers that receive the job's gradient
// broadcast, each with the step that it has reached.
func (s *scheduler) subscribedWorkers() (all []gradientReceiver) {
	for id, w := range s.workers {
		followsJob := w.Job == s.job.ID && w.Heartbeat.Ready && !s.liveness.isFailed(w)
		if followsJob && !s.isOnStandby(id) && !s.receivesOnlyLedgerRows(id) {
			all = append(all, gradientReceiver{id, w.Heartbeat.Step})
		}
	}
	return all
}

// sendPlanIfMissing sends the plan to a worker whose last heartbeat shows
// another job, plan version or Raft term. So a lost plan message is repaired at
// the worker's next heartbeat.
func (s *scheduler) sendPlanIfMissing(workerID string, step int) {
	w := s.workers[workerID]
	if w == nil {
		return
	}
	// Without a plan, a former leader's standby worker would never fetch the training
	// state. But it must not do so before this leader has chosen its own spares.
	hasChosenSpares := len(s.selector.Workers) > 0
	needsPlan := s.plan.version > 0 || w.Heartbeat.Reserve && hasChosenSpares
	hasStalePlan := w.Heartbeat.Plan != s.outgoingPlanVersion || w.Term != s.out.Term
	if w.Job != s.job.ID || needsPlan && hasStalePlan {
		s.sendPlan(workerID, step)
	}
}

func (s *scheduler) sendPlan(workerID string, step int) {
	p := &api.Plan{
		Version: s.outgoingPlanVersion, Leader: s.out.SenderID, Answers: s.metricsMode != api.Measuring_MEASURING_NEVER,
		RecipeHash: s.job.RecipeHash[:], Step: uint64(max(s.plan.firstStep, step)),
		Ranges: wire.BlocksToProto(division.MergeAdjacentBlocks(s.plan.assignment.BlocksOf(workerID))), Reserve: s.isOnStandby(workerID), Alone: s.computesWholeStep(workerID),
	}
	if w := s.workers[workerID]; w != nil {
		p.Incarnation = w.Heartbeat.Incarnation
	}
	if len(p.Ranges) > 0 {
		p.Low, p.High, p.EvenShare = p.Ranges[0].Low, p.Ranges[0].High, uint32(s.batchShape().LargestShareOfEvenSplit(max(int(s.submission.WorkersMin), len(s.plan.eligibleWorkers), len(s.plan.assignment))))
	}
	if i, takesPart := s.plan.allReduceIndexByWorker[workerID]; takesPart && !p.Reserve {
		p.Exchange = s.plan.allReduceLayout
		if s.workers[workerID] != nil && s.workers[workerID].Heartbeat.Relays {
			p.Exchange = wire.AllReduceLayoutForWorker(p.Exchange, i)
		}
	}
	s.out.Send(bus.WorkerInboxSubject(s.out.ClusterID, workerID), &api.Envelope{Body: &api.Envelope_Plan{Plan: p}})
}
