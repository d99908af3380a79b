package ledger

import (
	"cmp"
	"math"
	"time"

	"convoy/api"
	"convoy/internal/cluster/steptime"
	"convoy/internal/numeric/fmath"
	"convoy/job"
)

// This file estimates a job's remaining time from the rows of its ledger.
// Coordinators and readers of a run's folder put the estimate into the job's
// status, from which all front ends take it.
//
// The cost of steps differs by orders of magnitude: a classifier head trains on
// cached features in microseconds, and the next stage trains all layers. So a
// jobMACModel (model.go) counts the multiply-adds of each step, and a [TimeLeftEstimator]
// (pace.go) measures the throughput separately for each kind of step. A kind
// that has not run yet is assumed to have the throughput of the others.
// Progress bars show the counted work itself, which a [ProgressCalculator] (work.go)
// computes.
//
// Start reading at pace.go. The tests are in the parent folder:
//
//	go test ./internal/cluster -run 'TimeLeft|WorkDone'

// MinMeasuredTimeForEstimate is how much step time must be measured before the remaining time is estimated.
// An earlier estimate would mostly reflect the job's start-up.
const MinMeasuredTimeForEstimate = time.Second

// A TimeLeftEstimator estimates the remaining time of one job from the durations of its finished steps. It is not safe for
// concurrent use.
type TimeLeftEstimator struct {
	jobMACModel
	// workersShareFeatureCache is true if all of the job's workers run in one process
	// and use one feature cache.
	workersShareFeatureCache bool
	stopwatch                StepTimer
	// nextStep is the job's first step that has not finished.
	nextStep              int
	totalMeasuredStepTime time.Duration
	throughputByKind      map[stepKind]throughputAverage
	// fallbackThroughput averages the throughput of all steps with a cold
	// feature cache. The estimate uses it for the kinds of steps that have not
	// been measured yet.
	fallbackThroughput throughputAverage
	// interruptedSinceTrainingStep is true if the job has been idle between two steps since
	// its last training step.
	interruptedSinceTrainingStep bool
}

// NewTimeLeftEstimator returns an estimator of the remaining time for a job that has not
// started. costs has one element for each training stage, or is empty if all
// layers train throughout. sharesFeatureCache says that all workers run in one
// process and use one feature cache.
func NewTimeLeftEstimator(r job.Recipe, costs []steptime.StageCost, sharesFeatureCache bool) *TimeLeftEstimator {
	return &TimeLeftEstimator{jobMACModel: newJobMACModel(r, costs), workersShareFeatureCache: sharesFeatureCache, throughputByKind: map[stepKind]throughputAverage{}}
}

// minIdleTimeForInterruption is the shortest idle time between two steps that counts as an interruption.
// Shorter gaps can result from imprecise timestamps in the ledger rows.
const minIdleTimeForInterruption = 100 * time.Millisecond

// AddRow updates the measured throughput with the ledger row of a finished step. It ignores rows that are not
// newer than the last one.
func (e *TimeLeftEstimator) AddRow(row *api.LedgerRow) {
	if row.Step < uint64(e.nextStep) || row.Step >= uint64(e.stepSequence.Len()) {
		return
	}
	t := int(row.Step)
	took, idle := e.stopwatch.MeasureStep(row, e.recipe.StageAt(t).Index)
	e.nextStep, e.totalMeasuredStepTime, e.interruptedSinceTrainingStep = t+1, e.totalMeasuredStepTime+took, e.interruptedSinceTrainingStep || idle > minIdleTimeForInterruption
	if row.Final { // after early stopping, the final test comes before the planned last step
		e.nextStep = e.stepSequence.Len()
	}
	if took == 0 || row.Final {
		return
	}
	if !row.Evaluation {
		e.inferFeatureCacheState(row, took)
	}
	l := e.stepWork(t)
	e.throughputByKind[l.stepKind] = e.throughputByKind[l.stepKind].withSample(l.macs, took)
	if !l.isFeatureCacheWarm {
		e.fallbackThroughput = e.fallbackThroughput.withSample(l.macs, took)
	}
}

// inferFeatureCacheState infers from a training step how many feature caches there are, and whether an
// interruption has emptied them. Pausing a job empties the caches and a change of leader does not. The row
// does not say which happened, so the step's duration decides.
func (e *TimeLeftEstimator) inferFeatureCacheState(row *api.LedgerRow, stepTime time.Duration) {
	if !e.workersShareFeatureCache {
		e.numFeatureCaches = max(1, len(row.Workers))
	}
	if e.interruptedSinceTrainingStep {
		empty := e.jobMACModel
		empty.featureCachesLastEmptyStep = e.stepSequence.TrainingBefore(int(row.Step))
		if stepTime.Seconds() > e.estimateSeconds(empty.stepWork(int(row.Step)))/4 {
			e.jobMACModel = empty
		}
	}
	e.interruptedSinceTrainingStep = false
}

// TimeLeft returns the estimated time until the job's last step ends, or 0 if there is no estimate yet. It does
// not anticipate early stopping.
func (e *TimeLeftEstimator) TimeLeft() time.Duration {
	if e.totalMeasuredStepTime < MinMeasuredTimeForEstimate {
		return 0
	}
	var seconds float64
	for _, l := range e.remainingWorkloads(e.nextStep) {
		seconds += e.estimateSeconds(l)
	}
	return time.Duration(min(seconds, 1e9) * float64(time.Second))
}

// TimeLeftDuringExtraction returns the job's estimated remaining time while its next step
// waits for a feature extraction. The extraction's finished fraction has risen
// from startFraction to endFraction within the elapsed time. isTeacherPass says
// that the running extraction computes the teacher's logits.
func (e *TimeLeftEstimator) TimeLeftDuringExtraction(isTeacherPass bool, startFraction, endFraction float64, elapsed time.Duration) time.Duration {
	work, before := e.teacherOrFeaturePassMACs(e.recipe.StageAt(e.nextStep), isTeacherPass)
	if endFraction <= startFraction || work == 0 || elapsed < MinMeasuredTimeForEstimate {
		return e.TimeLeft()
	}
	during := *e
	during.fallbackThroughput, during.totalMeasuredStepTime = throughputAverage{macs: (endFraction - startFraction) * work, seconds: elapsed.Seconds()}, elapsed
	return max(0, during.TimeLeft()-time.Duration((before/work+endFraction)/(endFraction-startFraction)*float64(elapsed)))
}

func (e *TimeLeftEstimator) estimateSeconds(l workload) float64 {
	if r := cmp.Or(e.throughputByKind[l.stepKind], e.fallbackThroughput); r.macs > 0 {
		return l.macs * r.seconds / r.macs
	}
	return 0
}

// A throughputAverage is an exponentially weighted average of throughput. It keeps decayed sums of the steps'
// multiply-adds and of their seconds.
type throughputAverage struct {
	macs, seconds float64
	numSamples    int
}

const (
	// sampleHalfLife is the step time after which a measurement's weight in the throughput average has
	// halved. A shorter time makes the estimate jumpy, and a longer one makes it slow to follow changes.
	sampleHalfLife = 10 * time.Second
	// minHalfLifeSteps is the half-life of the throughput average, counted in steps, if steps are very long.
	// Without it, a single long step would displace all earlier measurements.
	minHalfLifeSteps = 3.0
)

// withSample returns the throughput average after one more step, which computed
// macs multiply-adds in stepTime.
func (a throughputAverage) withSample(macs float64, stepTime time.Duration) throughputAverage {
	decay := fmath.Exp(-math.Ln2 * min(stepTime.Seconds()/sampleHalfLife.Seconds(), 1/minHalfLifeSteps))
	if a.numSamples == 1 { // discard the first sample, because the first step also allocates memory
		decay = 0
	}
	return throughputAverage{float64(decay*a.macs) + macs, float64(decay*a.seconds) + stepTime.Seconds(), a.numSamples + 1}
}
