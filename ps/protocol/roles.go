package protocol

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"convoy/api"
	"convoy/gradient"
	"convoy/internal/cluster/state"
	"convoy/internal/cluster/steptime"
	"convoy/internal/lists"
	"convoy/ps/selection"
)

// This file connects the scheduler with package selection, which decides which
// workers compute and which are spares.

const (
	// minWorkersForAudits is how many active workers a job with audits keeps:
	// two to compare results, and a third to break a tie.
	minWorkersForAudits = 3
	// jobAgeToRequireLinkProbes is how long a job must have run before new workers
	// have to wait for a bandwidth probe of their link. Over a slow link, a
	// worker's first step could take minutes. Spares inherited from a former
	// leader always wait for a probe.
	jobAgeToRequireLinkProbes = 2 * time.Second
	// maxWaitForLinkProbe is how long a new worker waits for the current step to end,
	// which is when links are probed. In so long a step, even a slow link matters little.
	maxWaitForLinkProbe = 20 * time.Second
)

// minWorkersToCompare returns how many workers a job should have for its audits,
// or 1 if it has none.
func minWorkersToCompare(submit *api.JobSubmit) int {
	if submit.Audit > 0 {
		return minWorkersForAudits
	}
	return 1
}

// updateWorkerRoles passes the workers' current speeds, links and health to the
// selector, which decides who computes from the given step on.
func (s *scheduler) updateWorkerRoles(step int) {
	// Of the workers that the allocator gives it, the job keeps minWorkers computing
	// even if fewer would be just as fast.
	units, minWorkers := steptime.WorkUnitsPerStep(s.job.Recipe), max(minWorkersToCompare(s.submission), int(s.submission.WorkersMin))
	// A stalled worker keeps its role, so the limits leave room for its replacement.
	replacements := s.countStalledWorkersWithRole(selection.Active, selection.OnTrial)
	c := selection.JobView{
		Now: s.out.Now, Step: step, Batch: s.costModelForStep(step), RequiresLeaderReduce: s.leaderMustSum, AuditsEnabled: s.submission.Audit > 0, LinkProbePending: s.isBandwidthScanPending(),
		MinWorkers: minWorkers, MaxWorkers: min(cmp.Or(int(s.submission.WorkersMax), maxTrackedWorkers)+replacements, cmp.Or(s.maxLeaderSumWorkers, maxTrackedWorkers)),
		MaxUsefulWorkers: max(minWorkers, units+int(math.Ceil(float64(s.submission.Audit)*float64(units)))) + replacements,
		StepsLeftInStage: s.job.Recipe.StageAt(step).End - s.job.StepSequence.TrainingBefore(step),
	}
	started := s.firstPublishedAt > 0 && s.out.Now-s.firstPublishedAt > jobAgeToRequireLinkProbes
	stepping := s.results == nil || s.out.Now-s.progress.startedAt < minJobTimeLeftForBandwidthScan+stragglerTimeFactor*s.lastStepDuration
	newWorkersMayWait := stepping && !s.job.Recipe.Local() && len(s.stalled) == 0
	waitsForProbes := newWorkersMayWait && (c.LinkProbePending || s.prober.canAffordScan(s))
	rated, _ := s.describeWorkersWithSpeeds(slices.Sorted(maps.Keys(s.workers)), step)
	c.Workers = make([]selection.Worker, 0, len(rated))
	for _, r := range rated {
		w, healthy := s.workers[r.ID], s.isHealthy(r.ID)
		reached := int(w.Heartbeat.Step)
		if w.Heartbeat.Reserve {
			reached = step
		}
		hasWaitedTooLong := s.results != nil && s.out.Now-max(w.joinedAt, s.progress.startedAt) > maxWaitForLinkProbe
		isLateOrInherited := started || w.Heartbeat.Reserve
		mustBeProbedFirst := waitsForProbes && !hasWaitedTooLong && isLateOrInherited
		isPlanned := len(s.plan.speedSamplingWorkers) == 0 && containsSorted(s.plan.eligibleWorkers, r.ID)
		c.Workers = append(c.Workers, selection.Worker{
			Worker:                   r,
			Incarnation:              w.Heartbeat.Incarnation,
			HasOrCanFetchTrainState:  healthy || w.Heartbeat.Reserve && s.isAliveAndCapable(r.ID),
			HasTrainState:            healthy && !w.Heartbeat.Reserve,
			AwaitsLinkProbe:          mustBeProbedFirst && s.prober.needsFirstProbe(s, r.ID),
			SpeedIsGuess:             s.isSpeedUnknown(r.ID),
			BestSecondsPerMicroBatch: r.SecondsPerMicroBatch * w.speed.bestTrainSecondsPerExample / cmp.Or(w.speed.trainSecondsPerExample, 1),
			TrainStateStep:           reached,
			HasNoMicroBatches:        isPlanned && s.plan.assignment.BlocksOf(r.ID) == nil,
		})
	}
	s.selector.Update(c)
}

// updateStandbyWorkers chooses which spare workers go on standby from the given
// step on, and revises the plan if that set has changed. A standby worker keeps
// the job loaded, but holds no training state and receives no gradients.
func (s *scheduler) updateStandbyWorkers(step int) {
	idle, holds := s.selector.WorkersNeedingNoTrainState(), func(w selection.Worker) bool { return w.HasTrainState && !s.isOnStandby(w.ID) }
	idle = append(lists.Where(idle, holds), slices.DeleteFunc(idle, holds)...)
	// A worker that fetches the state can buffer only a few gradients
	// meanwhile, and steps may be much faster than the fetch. So spares start
	// fetching only shortly before they are needed.
	holders, fetchers := s.wantedStateHolderCount(step, math.MaxInt), s.wantedStateHolderCount(step, state.MaxBufferedGradients)
	var ids []string
	for i, w := range idle {
		rank := len(s.workers) - len(idle) + i
		follows := rank < fetchers || rank < holders && holds(w)
		// A congested link makes its worker look failed. Keep such a worker on
		// standby, or the gradients would keep its link congested.
		concerned := s.isAliveAndCapable(w.ID) || s.isOnStandby(w.ID) || w.HasSlowLink()
		needsNoGradients := !follows || !w.HasGoodConnectivity() || w.AwaitsLinkProbe
		if concerned && needsNoGradients {
			ids = append(ids, w.ID)
		}
	}
	slices.Sort(ids)
	if !slices.Equal(ids, s.plan.standbyWorkers) {
		s.beginPlanRevision(step)
		s.plan.standbyWorkers = ids
	}
}

func (s *scheduler) isOnStandby(workerID string) bool {
	return containsSorted(s.plan.standbyWorkers, workerID)
}

// wantedStateHolderCount returns how many workers, including spares, should hold the
// training state at a step. All workers should if they are about to share the
// extraction of frozen-layer features. The workers of the next training stage
// should if that stage begins within withinSteps, and receiving the gradients
// until then is cheaper than downloading the parameters.
func (s *scheduler) wantedStateHolderCount(step, withinSteps int) int {
	recipe, form := &s.job.Recipe, s.gradientLayouts().ForStep(step)
	next := recipe.StageAt(step).Index + 1
	switch {
	case s.awaitsFeatureExtraction(form):
		return maxTrackedWorkers
	case next >= len(recipe.Stages) || s.selector.StepsLeftInStage > min(withinSteps, form.Params/form.Len(recipe.Batch)):
		return 0
	case s.awaitsFeatureExtraction(s.gradientLayouts().ForStage(next)):
		return maxTrackedWorkers
	}
	return s.selector.MaxUsefulWorkers
}

// awaitsFeatureExtraction reports whether the training stage with this gradient
// layout freezes the first layers, and has not published a step yet. Before
// that step, all workers that hold the training state share the work of caching
// those layers' outputs.
func (s *scheduler) awaitsFeatureExtraction(gradientLayout *gradient.Form) bool {
	return gradientLayout != s.lastPublishedGradientLayout && gradientLayout.Unfrozen(1) == 0
}

// switchTrainingStage switches to the training stage with the given gradient layout, and
// reports whether that is a change. A change discards all measured speeds,
// because another set of frozen layers gives steps another cost.
func (s *scheduler) switchTrainingStage(gradientLayout *gradient.Form) bool {
	before := s.stageGradientLayout
	s.stageGradientLayout = gradientLayout
	if before == nil || before == gradientLayout {
		return false
	}
	s.selector.ResetForNewStage()
	s.speeds, s.unused = stageWorkerSpeeds{}, unusedWorkers{}
	// Clearing the list makes the next replan divide the micro-batches
	// again.
	s.plan.eligibleWorkers = nil
	for _, w := range s.workers {
		w.speed = workerSpeed{}
	}
	return true
}

// recallSparesIfStuck activates the spare workers if a straggler has delayed
// the step for long. The straggler may hang, and may be the only active worker.
// A worker whose speed is only being sampled is expected to be late, and does
// not count.
func (s *scheduler) recallSparesIfStuck(straggler string) {
	expected := s.expectedDuration(straggler, s.plan.assignment.BlocksOf(straggler))
	limit := workerLagTimeout + 2*s.stragglerTimeout(straggler, expected)
	if expected > 0 && s.liveness.timedOut(s.earliestWorkStartTime(), limit) && !containsSorted(s.plan.speedSamplingWorkers, straggler) {
		s.selector.RecallSpares()
	}
}
