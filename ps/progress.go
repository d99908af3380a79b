package ps

import (
	"cmp"
	"strings"
	"sync"
	"time"

	"convoy/api"
	"convoy/internal/cluster/bottleneck"
	"convoy/internal/cluster/ledger"
	"convoy/internal/cluster/steptime"
	"convoy/job"
	"convoy/ps/allocator"
	"convoy/ps/protocol"
)

// jobProgressSnapshot has the live information about jobs that is not in the Raft
// log, such as current steps, throughput and reasons for waiting. The event
// loop creates each snapshot and never changes it afterwards, so status
// requests read it without a lock.
type jobProgressSnapshot struct {
	progressByJob map[string]*jobProgress
	// waitReasonByJob explains, by job ID, why the dispatcher gives a job no
	// workers.
	waitReasonByJob map[string]string
	// nextQueuedJobIDs lists the first jobs that wait for workers, in the order
	// in which they will get them.
	nextQueuedJobIDs []string
	takenAt          time.Time
}

// isStale reports whether the snapshot is more than a second old and shows a
// job with a nonzero throughput. Such a snapshot must be renewed even without a
// change, because a stalled job causes no change and would keep showing its old
// throughput.
func (a *jobProgressSnapshot) isStale() bool {
	for _, p := range a.progressByJob {
		if p.imagesPerSecond > 0 {
			return time.Since(a.takenAt) > time.Second
		}
	}
	return false
}

// snapshotProgress collects the current progress of all running jobs into a new
// snapshot. It also updates the Prometheus gauges for workers in use, commit
// lag, and active and queued jobs. It runs on the event loop.
func (j *jobManager) snapshotProgress() *jobProgressSnapshot {
	a := &jobProgressSnapshot{progressByJob: map[string]*jobProgress{}, waitReasonByJob: j.dispatcher.WaitReasonByJobID(), nextQueuedJobIDs: j.dispatcher.NextWaitingJobIDs(), takenAt: time.Now()}
	planned, lag := 0, 0
	clusterWorkers := sync.OnceValue(j.workerStatuses)
	for jobID, d := range j.driversByJob {
		p := d.currentProgress(clusterWorkers)
		if strings.HasPrefix(p.waitReason, allocator.WaitingForWorkers) {
			p.waitReason += j.dispatcher.OutOfServiceNote(jobID)
		}
		a.progressByJob[jobID], p.waitReason = p, cmp.Or(a.waitReasonByJob[jobID], p.waitReason)
		planned, lag = planned+p.assignedWorkerCount, max(lag, p.step-int(d.record.Committed))
	}
	j.metrics.WorkersInPlans.Set(float64(planned))
	j.metrics.CommitLagSteps.Set(float64(lag))
	j.metrics.ActiveJobs.Set(float64(len(j.driversByJob)))
	j.metrics.QueuedJobs.Set(float64(j.control.QueueLen()))
	return a
}

// jobProgress is the live progress of one job on this replica. It is ahead of
// the job's record in the Raft log, because steps are committed asynchronously.
type jobProgress struct {
	step            int
	trainingMetrics protocol.TrainingMetrics
	// assignedWorkerCount is the number of workers to which the leader has
	// assigned the job's micro-batches.
	assignedWorkerCount int
	// waitReason tells users why the job is not computing, for example because
	// it has too few workers. It is "" if the job is not waiting.
	waitReason string
	// reductionModeText tells users whether the leader or an all-reduce among the
	// workers sums the job's gradients. It is "" on a follower.
	reductionModeText string
	// scalingEstimateText tells users what a step costs and how much more workers would
	// speed the job up. It is "" until the leader has measured that.
	scalingEstimateText       string
	bandwidthProbePending     bool
	imagesPerSecond           float64
	stepTiming                *api.Timing
	timeLeft                  time.Duration
	featureExtractionProgress *api.Extraction
}

// currentProgress returns the job's current step, metrics, throughput and
// estimated remaining time on this replica. It runs on the event loop.
// clusterWorkers returns the status of all workers in the cluster.
func (d *jobDriver) currentProgress(clusterWorkers func() []*api.WorkerStatus) *jobProgress {
	p := &jobProgress{reductionModeText: d.stateMachine.ReductionSummary(), scalingEstimateText: d.stateMachine.ScalingSummary(), bandwidthProbePending: d.stateMachine.IsBandwidthProbePending(), stepTiming: d.stepTimeBreakdown(clusterWorkers), timeLeft: d.timeLeft}
	if ts := d.trainState(); ts != nil {
		p.step, p.trainingMetrics = ts.Step(), d.stateMachine.TrainingMetrics()
		p.imagesPerSecond = d.throughput.observe(time.Now(), imagesBeforeStep(ts.Job().StepSequence, ts.Step()))
	}
	p.assignedWorkerCount, p.waitReason = d.stateMachine.WorkerCountAndWaitReason()
	if p.assignedWorkerCount == 0 && p.waitReason != "" {
		p.waitReason += d.registry.describeProblemReports()
	}
	p.featureExtractionProgress = d.stateMachine.FeatureExtractionProgress()
	if p.featureExtractionProgress == nil {
		d.featureExtractionBaseline = featureExtractionBaseline{}
	} else if d.timeLeftEstimator != nil {
		p.timeLeft = d.featureExtractionBaseline.estimateJobTimeLeft(d.clock(), p.featureExtractionProgress, d.timeLeftEstimator)
	}
	return p
}

// featureExtractionBaseline is the baseline from which the speed of a job's
// feature extraction is measured. In that phase the workers precompute the
// outputs of frozen layers or of a teacher model. The baseline has the first
// nonzero progress that was observed, and the time of that observation.
type featureExtractionBaseline struct {
	observedAt    time.Duration
	firstProgress *api.Extraction
}

// estimateJobTimeLeft estimates the job's remaining time from the speed of its
// feature extraction, given its current progress. It resets the baseline e if
// the extraction has just begun, has restarted, or has switched between the
// teacher and the job's own model.
func (e *featureExtractionBaseline) estimateJobTimeLeft(now time.Duration, progress *api.Extraction, estimator *ledger.TimeLeftEstimator) time.Duration {
	if e.firstProgress.GetDone() == 0 || progress.Done < e.firstProgress.Done || progress.Teacher != e.firstProgress.Teacher {
		*e = featureExtractionBaseline{now, progress}
	}
	return estimator.TimeLeftDuringExtraction(progress.Teacher, float64(e.firstProgress.Done)/float64(progress.Total), float64(progress.Done)/float64(progress.Total), now-e.observedAt)
}

// maxLedgerRowsForTimeEstimate is how many of a resumed job's latest committed
// steps are read from its ledger to seed the estimate of its remaining time.
// The limit keeps the restart of a long job fast. An epoch loop may restart its
// job after every epoch, so it has a lower limit.
const (
	maxLedgerRowsForTimeEstimate       = 4096
	maxLedgerRowsForTimeEstimateInLoop = 64
)

// newTimeLeftEstimator returns an estimator of the job's remaining time, seeded
// with the durations of the latest committed steps in the job's ledger.
func (d *jobDriver) newTimeLeftEstimator(record *api.JobRecord) *ledger.TimeLeftEstimator {
	var costs []steptime.StageCost
	if d.cfg.TrainingStageCosts != nil {
		costs = d.cfg.TrainingStageCosts(d.job.Recipe)
	}
	p := ledger.NewTimeLeftEstimator(d.job.Recipe, costs, d.cfg.SingleJobMode)
	rows := uint64(maxLedgerRowsForTimeEstimate)
	if d.cfg.HoldsEpochEnd != nil {
		rows = maxLedgerRowsForTimeEstimateInLoop
	}
	for row, err := range d.ledgers.readRows(record, record.Committed-min(record.Committed, rows), false) {
		// Ignore read errors, because the job's next steps also give the
		// estimator data.
		if err == nil {
			p.AddRow(row)
		}
	}
	return p
}

// updateTimeLeft adds the ledger rows of newly committed steps to a job's
// estimator, and recomputes the job's remaining time. It runs on the event
// loop.
func (j *jobManager) updateTimeLeft(jobID string, rows []*api.LedgerRow) {
	if d := j.driversByJob[jobID]; d != nil && d.timeLeftEstimator != nil {
		for _, row := range rows {
			d.timeLeftEstimator.AddRow(row)
		}
		d.timeLeft = d.timeLeftEstimator.TimeLeft()
	}
}

// stepTimingRefreshInterval is how long a job's breakdown of its step time is
// cached, so that the event loop does not recompute the breakdown at every
// tick.
const stepTimingRefreshInterval = 500 * time.Millisecond

// stepTimeBreakdown returns how the time of the job's recent steps divides
// among their phases, with an explanation of the bottleneck. It returns nil if
// no measurement is available.
func (d *jobDriver) stepTimeBreakdown(clusterWorkers func() []*api.WorkerStatus) *api.Timing {
	if d.stepTiming == nil || d.clock()-d.stepTimingUpdatedAt >= stepTimingRefreshInterval {
		d.stepTiming, d.stepTimingUpdatedAt = d.stateMachine.AverageStepTiming(), d.clock()
		if d.stepTiming != nil {
			capacity := bottleneck.Capacity{JobID: d.job.ID, MaxWorkers: int(d.record.Submit.WorkersMax), ClusterWorkers: clusterWorkers(), SlowWorkers: d.stateMachine.SlowIdleWorkers()}
			// In local training the workers run inside this process, so no bytes
			// cross a network link, and `job update` does not reach the job.
			if d.cfg.SingleJobMode {
				d.stepTiming.LinkBytes, capacity.JobID = 0, ""
			}
			bottleneck.Diagnose(d.stepTiming, d.job.Recipe, capacity)
		}
	}
	return d.stepTiming
}

func (p *jobProgress) applyToStatus(j *api.JobStatus) {
	j.Step = max(j.Step, uint64(p.step))
	j.Reason, j.Workers, j.ImagesPerSecond = p.waitReason, uint32(p.assignedWorkerCount), p.imagesPerSecond
	j.Sums, j.Scaling, j.Extraction, j.MeasuresLinks = p.reductionModeText, p.scalingEstimateText, p.featureExtractionProgress, p.bandwidthProbePending
	if p.waitReason == "" || p.stepTiming.GetCause() == bottleneck.CauseHungWorker {
		j.Timing = p.stepTiming
	}
	if p.waitReason == "" && p.assignedWorkerCount > 0 {
		j.SecondsLeft = p.timeLeft.Seconds()
	}
	f := p.trainingMetrics
	if f.HasTrainLoss {
		j.HasTrainLoss, j.TrainLoss = true, f.TrainLoss
	}
	if t := f.Test; t != nil {
		j.HasTest, j.TestLoss, j.TestAccuracy, j.TestTop5, j.TestMeasured = true, t.Loss, t.Accuracy, t.Top5, t.Measured
	}
	j.Validation = cmp.Or(f.Validation, j.Validation)
	if !f.StateDigest.IsZero() && uint64(f.StateDigestStep) >= j.DigestStep {
		j.Digest, j.DigestStep = f.StateDigest.String(), uint64(f.StateDigestStep)
	}
}

// throughputMeter measures a job's training throughput, in images per second,
// over a sliding window of recent steps. The event loop owns it.
type throughputMeter struct{ samples []throughputSample }

// throughputSample is the total number of training images that a job had
// processed at one moment.
type throughputSample struct {
	takenAt     time.Time
	totalImages int
}

// throughputWindow is the period over which a job's throughput is averaged. A
// longer window would give a steadier figure that reacts more slowly.
const throughputWindow = 3 * time.Second

// observe records the total number of images that the job has processed by the
// time now, and returns the throughput in images per second. It returns 0 for a
// stalled job: one whose count has not grown for throughputWindow, and for
// three times the average interval between samples.
func (s *throughputMeter) observe(now time.Time, totalImages int) float64 {
	if n := len(s.samples); n == 0 || totalImages < s.samples[n-1].totalImages {
		s.samples = []throughputSample{{now, totalImages}}
	} else if last := s.samples[n-1]; totalImages > last.totalImages && now.Sub(last.takenAt) >= 100*time.Millisecond {
		s.samples = append(s.samples, throughputSample{now, totalImages})
	}
	for len(s.samples) > 2 && s.samples[len(s.samples)-1].takenAt.Sub(s.samples[1].takenAt) > throughputWindow {
		s.samples = s.samples[1:]
	}
	gaps := len(s.samples) - 1
	first, last := s.samples[0], s.samples[gaps]
	span := last.takenAt.Sub(first.takenAt)
	if gaps == 0 || now.Sub(last.takenAt) > max(throughputWindow, 3*span/time.Duration(gaps)) {
		return 0
	}
	return float64(last.totalImages-first.totalImages) / span.Seconds()
}

// imagesBeforeStep returns the number of training examples that a job processes
// in all steps before step, counted across epochs.
func imagesBeforeStep(s job.Sequence, step int) int {
	step = min(step, s.ModelStep())
	epoch := step / s.PerEpoch()
	return epoch*s.Trained() + s.First(step%s.PerEpoch())
}
