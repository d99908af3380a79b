package protocol

import (
	"cmp"
	"slices"
	"time"

	"convoy/internal/cluster/steptime"
	"convoy/internal/lists"
	"convoy/internal/numeric/tree"
	"convoy/ps/division"
)

const (
	// defaultLinkBytesPerSecond is the bandwidth that the scheduler assumes for a
	// network link until it has a measurement. It is optimistic, so that no
	// worker is left out because of a guess.
	defaultLinkBytesPerSecond = 1e9
	// speedOutlierRatio is the factor by which a worker's measured time must
	// differ from its estimate to count as an outlier rather than as ordinary
	// noise.
	speedOutlierRatio = 2
	// minGuessedComputeTime is the shortest compute time that is expected of a
	// worker before any speed is known. A worker's first step also loads data
	// and allocates memory.
	minGuessedComputeTime = time.Second
)

// workerSpeed is a moving estimate of the compute time that one worker needs
// per example. Workers report their own compute times, so network delays do not
// distort it.
type workerSpeed struct {
	// trainSecondsPerExample is the estimated compute time per example in
	// training steps, or 0 while it is unknown.
	trainSecondsPerExample float64
	// evalSecondsPerExample is the estimated compute time per example in
	// evaluation steps, or 0 while it is unknown.
	evalSecondsPerExample float64
	// bestTrainSecondsPerExample is the lowest value that
	// trainSecondsPerExample has had.
	bestTrainSecondsPerExample float64
	// sampleCount sets the weight of the next sample in the moving average.
	// Early samples weigh more, to correct quickly for a first step that also
	// loads data and allocates memory.
	sampleCount int
	// unconfirmedOutlierSample is the previous training sample if it was an outlier, and
	// otherwise 0.
	unconfirmedOutlierSample float64
	// measuredAt is when the worker's training speed was last measured.
	measuredAt time.Duration
	// stragglerTimeoutDoublings is how often the minimum straggler timeout is doubled
	// for this worker. It rises when the worker finishes before its backup, and
	// falls when the backup is faster.
	stragglerTimeoutDoublings int
	// overtakenByBackup is true if a backup worker finished this worker's most
	// recent share first.
	overtakenByBackup bool
}

func (s *workerSpeed) secondsPerExampleField(evaluation bool) *float64 {
	if evaluation {
		return &s.evalSecondsPerExample
	}
	return &s.trainSecondsPerExample
}

// addSample updates the speed estimate with one measured time per example. One
// long pause does not make a worker count as slow, but two consecutive outliers
// in the same direction replace the estimate.
func (s *workerSpeed) addSample(now time.Duration, evaluation bool, secondsPerExample float64) {
	if !evaluation {
		s.measuredAt = now
	}
	estimate := s.secondsPerExampleField(evaluation)
	if *estimate == 0 {
		*estimate = secondsPerExample
		return
	}
	before := s.unconfirmedOutlierSample
	s.unconfirmedOutlierSample = 0
	switch lowerOutlier, higherOutlier := min(secondsPerExample, before), max(secondsPerExample, before); {
	case evaluation || secondsPerExample < speedOutlierRatio**estimate && *estimate < speedOutlierRatio*secondsPerExample:
	case lowerOutlier > *estimate:
		*estimate = lowerOutlier
		return
	case before > 0 && higherOutlier < *estimate:
		*estimate = higherOutlier
		return
	default:
		s.unconfirmedOutlierSample = secondsPerExample
	}
	s.sampleCount = min(s.sampleCount+1, 7)
	*estimate += float64((min(secondsPerExample, 4**estimate) - *estimate) / float64(1+s.sampleCount))
}

func (s *scheduler) isEvaluationStep() bool {
	return s.results.stepSequence.At(s.results.step).Evaluation
}

// exampleCount returns how many of the current step's examples lie in the given
// blocks of micro-batches.
func (s *scheduler) exampleCount(blocks []tree.Node) (n int) {
	for _, b := range blocks {
		n += s.results.exampleCount(b)
	}
	return n
}

// resultTransferSeconds estimates how long one partial gradient of the current
// step needs to reach the leader. It is 0 in an evaluation step.
func (s *scheduler) resultTransferSeconds() float64 {
	if s.isEvaluationStep() {
		return 0
	}
	return s.denseGradientTransferSeconds()
}

// denseGradientTransferSeconds estimates how long the fixed-size part of one
// partial gradient needs to reach the leader. It omits the per-example factors
// of large fully connected layers, which count towards the cost of each
// example.
func (s *scheduler) denseGradientTransferSeconds() float64 {
	speed := cmp.Or(s.results.incomingBytesPerSecond, defaultLinkBytesPerSecond)
	return float64(4*s.results.gradientLayout.Sums) / speed
}

// updateBandwidthFromAllReduce estimates the links' bandwidth from the time that an
// all-reduce took after the last result was computed. In that time the busiest
// link has carried one worker's partial gradients and about one summed
// gradient.
func (s *scheduler) updateBandwidthFromAllReduce(took time.Duration) {
	most := 0
	for _, a := range s.plan.assignment {
		most = max(most, len(a.Blocks))
	}
	if took > 0 && s.plan.revisedAt <= s.progress.startedAt {
		s.results.addBandwidthSample(float64(4*s.results.gradientLayout.Sums*(most+1)) / took.Seconds())
	}
}

// updateWorkerSpeed updates a worker's speed from the time that it reports
// having computed for its share a. If computeTime is 0, the time since the
// worker got the share is used instead.
func (s *scheduler) updateWorkerSpeed(a division.WorkerShare, computeTime time.Duration) {
	w := s.workers[a.WorkerID]
	examples := s.exampleCount(a.Blocks)

	if w == nil || examples == 0 {
		return
	}
	// If the assignment changed during the step, the worker may have had results before that, so its time
	// means little. But a worker that a backup has beaten twice in a row is slow under any plan.
	overtakenAgain := w.speed.overtakenByBackup && !s.progress.finishedWorkers[a.WorkerID]
	if s.plan.assignmentChangedAt > s.progress.startedAt && !overtakenAgain {
		return
	}
	if s.awaitsFeatureExtraction(s.results.gradientLayout) { // This step may include minutes of feature extraction.
		return
	}
	took := computeTime.Seconds()
	// The elapsed time says nothing about the worker's speed if one of its
	// messages was lost.
	if computeTime <= 0 && s.progress.retransmitByWorker[a.WorkerID] == nil {
		took = s.timeSinceAssignment().Seconds()
		took = max(took-float64(s.resultTransferSeconds()*float64(len(a.Blocks))), took/4)
	}
	if took <= 0 {
		return
	}
	perExample := took / float64(examples)
	if !s.isEvaluationStep() && containsSorted(s.plan.speedSamplingWorkers, a.WorkerID) {
		// A backup worker finished first, so the measured time is only a lower
		// bound.
		if !s.progress.finishedWorkers[a.WorkerID] {
			perExample = max(perExample, w.speed.trainSecondsPerExample)
		}
		w.speed.trainSecondsPerExample = 0
	}
	w.speed.addSample(s.out.Now, s.isEvaluationStep(), perExample)
	w.speed.bestTrainSecondsPerExample = min(cmp.Or(w.speed.bestTrainSecondsPerExample, w.speed.trainSecondsPerExample), w.speed.trainSecondsPerExample)
}

// isSpeedUnknown reports whether a worker's training speed has never been
// measured, or the measurement has expired.
func (s *scheduler) isSpeedUnknown(workerID string) bool {
	speed := s.workers[workerID].speed
	return speed.trainSecondsPerExample == 0 || speed.measuredAt+2*s.lastStepDuration < s.selector.SpeedExpiryCutoff()
}

// workersNeedingSpeedSample returns those of the given workers that get only a minimal
// share until their speed is measured: former spares, and workers that were
// overtaken on their first share. They may still be slow, and a full share
// would then delay the step. If that applies to all workers, it returns nil.
func (s *scheduler) workersNeedingSpeedSample(workerIDs []string) []string {
	sampled := lists.Where(workerIDs, func(id string) bool {
		w := s.workers[id]
		if w.speed.trainSecondsPerExample == 0 && w.speed.overtakenByBackup {
			return true
		}
		expired := s.isSpeedUnknown(id) && w.joinedAt < s.selector.SpeedExpiryCutoff()
		return expired && (s.plan.assignment.BlocksOf(id) == nil || containsSorted(s.plan.speedSamplingWorkers, id))
	})
	if len(sampled) == len(workerIDs) {
		return nil
	}
	return sampled
}

// expectedDuration returns how long a worker should need to compute and send
// the given blocks of the current step. An unmeasured worker is assumed to be
// as slow as the slowest measured one. If no worker is measured, this step's
// first results give a guess, and without any result the duration is 0.
func (s *scheduler) expectedDuration(workerID string, blocks []tree.Node) time.Duration {
	evaluation := s.isEvaluationStep()
	// A sampled worker should count as a straggler soon after the other
	// workers have finished, because waiting longer gains nothing.
	if others := s.selector.BaselineStepTiming().SlowestWorkerCompute; others > 0 && !evaluation && containsSorted(s.plan.speedSamplingWorkers, workerID) {
		return others*6/5/stragglerTimeFactor + time.Millisecond
	}
	perExample := 0.0
	if w := s.workers[workerID]; w != nil {
		perExample = *w.speed.secondsPerExampleField(evaluation)
	}
	if perExample == 0 {
		perExample = s.slowestSecondsPerExample(evaluation)
	}
	examples := s.exampleCount(blocks)
	if perExample == 0 && s.progress.maxTimePerExample == 0 {
		return 0
	} else if perExample == 0 {
		return max(minGuessedComputeTime, s.progress.maxTimePerExample*time.Duration(examples))
	}
	return time.Duration((float64(perExample*float64(examples)) + float64(s.resultTransferSeconds()*float64(len(blocks)))) * float64(time.Second))
}

// slowestSecondsPerExample returns the longest measured time per example among the
// workers of the plan, or else among all workers. It is 0 if none is measured. A
// worker without a share may have been left out for being extremely slow.
func (s *scheduler) slowestSecondsPerExample(evaluation bool) (slowest float64) {
	for _, a := range s.plan.assignment {
		if w := s.workers[a.WorkerID]; w != nil {
			slowest = max(slowest, *w.speed.secondsPerExampleField(evaluation))
		}
	}
	if slowest > 0 {
		return slowest
	}
	for _, w := range s.workers {
		slowest = max(slowest, *w.speed.secondsPerExampleField(evaluation))
	}
	return slowest
}

// describeWorkersWithSpeeds describes the given workers for package division,
// including the seconds that each needs for a micro-batch of a training step.
// An unmeasured worker gets the median speed, unless another job has found it
// much slower. known is false if no worker has been measured.
func (s *scheduler) describeWorkersWithSpeeds(workerIDs []string, step int) (workers []division.Worker, known bool) {
	timePerExample := func(id string) float64 { return s.workers[id].speed.trainSecondsPerExample }
	measured := lists.Where(workerIDs, func(id string) bool { return timePerExample(id) > 0 })
	slices.SortStableFunc(measured, func(a, b string) int { return cmp.Compare(timePerExample(a), timePerExample(b)) })
	guess := func(string) float64 { return 1 }
	if len(measured) > 0 {
		median := measured[(len(measured)-1)/2]
		guess = func(id string) float64 {
			return timePerExample(median) * s.profiles.knownSlowdown(s.out.Now, id, median)
		}
	}
	perBatch := float64(s.job.Recipe.Batch) / float64(s.job.Recipe.MicroBatches)
	for _, id := range workerIDs {
		w := s.describeWorker(id, step)
		w.SecondsPerMicroBatch = cmp.Or(timePerExample(id), guess(id)) * perBatch
		workers = append(workers, w)
	}
	return workers, len(measured) > 0
}

// describeWorker returns a worker's memory limit, link and reachability, as
// package division needs them to plan a step. It leaves the speed unset.
func (s *scheduler) describeWorker(workerID string, step int) division.Worker {
	w := s.workers[workerID]
	return division.Worker{
		ID: workerID, MaxMicroBatchesPerBlock: int(w.Heartbeat.Widest),
		SlowLinkGradientSeconds: slowLinkTransferSeconds(s.prober.links.linkOf(workerID), s.denseGradientBytes(step)), Reachability: s.connectivity.reachabilityOf(workerID), OnLeaderHost: s.prober.links.isOnLeaderHost(workerID),
	}
}

// denseGradientBytes returns the size on the network of the fixed-size part of
// a step's gradient, without any per-example factors.
func (s *scheduler) denseGradientBytes(step int) float64 {
	return float64(steptime.WireBytesPerFloat(s.job.Recipe.BFloat16()) * max(1, s.gradientLayouts().ForStep(step).Sums))
}
