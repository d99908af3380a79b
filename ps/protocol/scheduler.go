package protocol

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/gradient"
	"convoy/internal/cluster/state"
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
// progress with the current step. This file decides when and how to divide the
// micro-batches. scheduler_workers.go says which workers can compute,
// work_plan.go revises and sends the plan, and scheduler_status.go describes it
// to users. Further methods are in progress.go, speeds.go, stragglers.go,
// hangs.go, retransmit.go, roles.go, unused_workers.go and rounds.go.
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
	retries             slowWorkerRetries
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
	s.observeRetry(s.out.Now - s.lastPublishedAt)
	s.updateWorkerRoles(nextStep)
	if s.selector.ObserveStep(step, typical) {
		s.out.Log(logs.Event("scaling measured", zap.Int("step", s.results.step)), "step %d: %s", s.results.step, s.selector.ScalingSummary(s.job.Recipe.Batch))
	}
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
