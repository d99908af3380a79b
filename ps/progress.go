package ps

import (
	"cmp"
	"time"

	"convoy/api"
	"convoy/cluster/bottleneck"
	"convoy/cluster/pace"
	"convoy/cluster/steptime"
	"convoy/job"
	"convoy/ps/protocol"
)

// progressSnapshot is what this replica knows of its jobs beyond the log.
type progressSnapshot struct {
	progressByJob    map[string]*jobProgress
	waitReasonByJob  map[string]string // why jobs get no workers
	nextQueuedJobIDs []string          // the jobs that get workers next
	takenAt          time.Time
}

// isStale reports whether a speed needs measuring again: a job that stands still reports no change.
func (a *progressSnapshot) isStale() bool {
	for _, p := range a.progressByJob {
		if p.imagesPerSecond > 0 {
			return time.Since(a.takenAt) > time.Second
		}
	}
	return false
}

// snapshotProgress also sets the metrics of the jobs.
func (j *jobManager) snapshotProgress() *progressSnapshot {
	a := &progressSnapshot{progressByJob: map[string]*jobProgress{}, waitReasonByJob: j.dispatcher.WaitReasons(), nextQueuedJobIDs: j.dispatcher.QueueFront(), takenAt: time.Now()}
	planned, lag := 0, 0
	for jobID, d := range j.drivers {
		p := d.currentProgress()
		a.progressByJob[jobID], p.waitReason = p, cmp.Or(a.waitReasonByJob[jobID], p.waitReason)
		planned, lag = planned+p.plannedWorkerCount, max(lag, p.step-int(d.record.Committed))
	}
	j.metrics.Planned.Set(float64(planned))
	j.metrics.Lag.Set(float64(lag))
	j.metrics.Active.Set(float64(len(j.drivers)))
	j.metrics.Queued.Set(float64(j.control.QueueLen()))
	return a
}

// jobProgress is how far a job is on this replica. The log follows behind it.
type jobProgress struct {
	step                                     int
	trainingMetrics                          protocol.TrainingMetrics
	plannedWorkerCount                       int    // in the plan
	waitReason                               string // why there is no plan
	gradientReductionText, workerScalingText string // status texts, from Machine.ReductionSummary and Machine.ScalingSummary
	bandwidthProbePending                    bool
	imagesPerSecond                          float64
	stepTiming                               *api.Timing
	timeLeft                                 time.Duration
	featureExtraction                        *api.Extraction
}

// currentProgress returns how far the job is. It runs in the loop.
func (d *jobDriver) currentProgress() *jobProgress {
	p := &jobProgress{gradientReductionText: d.machine.ReductionSummary(), workerScalingText: d.machine.ScalingSummary(), bandwidthProbePending: d.machine.MeasuresLinks(), stepTiming: d.stepTimeBreakdown(), timeLeft: d.timeLeft}
	if ts := d.trainState(); ts != nil {
		p.step, p.trainingMetrics = ts.Step(), d.machine.TrainingMetrics()
		p.imagesPerSecond = d.throughput.observe(time.Now(), imagesBeforeStep(ts.Job().Sequence, ts.Step()))
	}
	p.plannedWorkerCount, p.waitReason = d.machine.PlanStatus()
	if p.plannedWorkerCount == 0 && p.waitReason != "" {
		p.waitReason += d.registry.describeProblemReports()
	}
	p.featureExtraction = d.machine.Extraction()
	if p.featureExtraction == nil {
		d.featureExtractionStart = featureExtractionStart{}
	} else if d.timeLeftEstimator != nil {
		p.timeLeft = d.featureExtractionStart.estimateTimeLeft(d.clock(), p.featureExtraction, d.timeLeftEstimator)
	}
	return p
}

// featureExtractionStart is when an extraction was first seen with results, and how far it was.
type featureExtractionStart struct {
	observedAt    time.Duration
	firstProgress *api.Extraction
}

// estimateTimeLeft returns the job's time left, judged by the speed of its extraction.
func (e *featureExtractionStart) estimateTimeLeft(now time.Duration, x *api.Extraction, p *pace.Pace) time.Duration {
	if e.firstProgress.GetDone() == 0 || x.Done < e.firstProgress.Done || x.Teacher != e.firstProgress.Teacher {
		*e = featureExtractionStart{now, x}
	}
	return p.LeftDuring(x.Teacher, float64(e.firstProgress.Done)/float64(x.Total), float64(x.Done)/float64(x.Total), now-e.observedAt)
}

// maxLedgerRowsForTimeEstimate is how many of its last rows a job that continues learns its pace from.
const maxLedgerRowsForTimeEstimate = 4096

// newTimeLeftEstimator returns the pace of a job's committed steps.
func (d *jobDriver) newTimeLeftEstimator(record *api.JobRecord) *pace.Pace {
	var costs []steptime.Cost
	if d.cfg.Costs != nil {
		costs = d.cfg.Costs(d.job.Recipe)
	}
	p := pace.New(d.job.Recipe, costs, d.cfg.OneJob)
	for row, err := range d.ledgers.readRows(record, record.Committed-min(record.Committed, maxLedgerRowsForTimeEstimate), false) {
		if err == nil { // the next steps give an estimate too
			p.Add(row)
		}
	}
	return p
}

// updateTimeLeft renews the estimate of a job's time left. It runs in the loop.
func (j *jobManager) updateTimeLeft(jobID string, rows []*api.LedgerRow) {
	if d := j.drivers[jobID]; d != nil && d.timeLeftEstimator != nil {
		for _, row := range rows {
			d.timeLeftEstimator.Add(row)
		}
		d.timeLeft = d.timeLeftEstimator.Left()
	}
}

const stepTimingRefreshInterval = 500 * time.Millisecond

// stepTimeBreakdown returns where the time of the last steps went, or nil.
func (d *jobDriver) stepTimeBreakdown() *api.Timing {
	if d.stepTiming == nil || d.clock()-d.stepTimingUpdatedAt >= stepTimingRefreshInterval {
		d.stepTiming, d.stepTimingUpdatedAt = d.machine.Timing(), d.clock()
		if d.stepTiming != nil {
			if d.cfg.OneJob { // its workers are in this process
				d.stepTiming.LinkBytes = 0
			}
			bottleneck.Explain(d.stepTiming, d.job.Recipe)
		}
	}
	return d.stepTiming
}

func (p *jobProgress) applyToStatus(j *api.JobStatus) {
	j.Step = max(j.Step, uint64(p.step))
	j.Reason, j.Workers, j.ImagesPerSecond = p.waitReason, uint32(p.plannedWorkerCount), p.imagesPerSecond
	j.Sums, j.Scaling, j.Extraction, j.MeasuresLinks = p.gradientReductionText, p.workerScalingText, p.featureExtraction, p.bandwidthProbePending
	if p.waitReason == "" {
		j.Timing = p.stepTiming
	}
	if p.waitReason == "" && p.plannedWorkerCount > 0 {
		j.SecondsLeft = p.timeLeft.Seconds()
	}
	f := p.trainingMetrics
	if f.HasTrain {
		j.HasTrainLoss, j.TrainLoss = true, f.TrainLoss
	}
	if t := f.Test; t != nil {
		j.HasTest, j.TestLoss, j.TestAccuracy, j.TestTop5, j.TestMeasured = true, t.Loss, t.Accuracy, t.Top5, t.Measured
	}
	j.Validation = cmp.Or(f.Validation, j.Validation)
	if !f.Digest.IsZero() && uint64(f.DigestStep) >= j.DigestStep {
		j.Digest, j.DigestStep = f.Digest.String(), uint64(f.DigestStep)
	}
}

// throughputMeter measures throughput, in images per second, between the ends of the last steps.
type throughputMeter struct{ samples []throughputSample }

type throughputSample struct {
	takenAt     time.Time
	totalImages int
}

const throughputWindow = 3 * time.Second

// observe notes the images done by now and returns the speed. It is 0 once no step
// has ended for throughputWindow and for three times as long as usual.
func (s *throughputMeter) observe(now time.Time, images int) float64 {
	if n := len(s.samples); n == 0 || images < s.samples[n-1].totalImages {
		s.samples = []throughputSample{{now, images}}
	} else if last := s.samples[n-1]; images > last.totalImages && now.Sub(last.takenAt) >= 100*time.Millisecond {
		s.samples = append(s.samples, throughputSample{now, images})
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

// imagesBeforeStep is the number of training examples in the steps before t.
func imagesBeforeStep(s job.Sequence, step int) int {
	step = min(step, s.ModelStep())
	epoch := step / s.PerEpoch()
	return epoch*s.Trained() + s.First(step%s.PerEpoch())
}
