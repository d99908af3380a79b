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

// activity is what this replica knows of its jobs beyond the log.
type activity struct {
	jobs  map[string]*progress
	waits map[string]string // why jobs get no workers
	line  []string          // the jobs that get workers next
	at    time.Time
}

// stale reports whether a speed needs measuring again: a job that stands still reports no change.
func (a *activity) stale() bool {
	for _, p := range a.jobs {
		if p.imagesPerSecond > 0 {
			return time.Since(a.at) > time.Second
		}
	}
	return false
}

// activity also sets the metrics of the jobs.
func (j *jobs) activity() *activity {
	a := &activity{jobs: map[string]*progress{}, waits: j.dispatcher.WaitReasons(), line: j.dispatcher.QueueFront(), at: time.Now()}
	planned, lag := 0, 0
	for id, s := range j.shells {
		p := s.progress()
		a.jobs[id], p.waiting = p, cmp.Or(a.waits[id], p.waiting)
		planned, lag = planned+p.workers, max(lag, p.step-int(s.record.Committed))
	}
	j.metrics.Planned.Set(float64(planned))
	j.metrics.Lag.Set(float64(lag))
	j.metrics.Active.Set(float64(len(j.shells)))
	j.metrics.Queued.Set(float64(j.control.Queued()))
	return a
}

// progress is how far a job is on this replica. The log follows behind it.
type progress struct {
	step            int
	figures         protocol.TrainingMetrics
	workers         int    // in the plan
	waiting         string // why there is no plan
	sums, scaling   string // status texts, from Machine.ReductionSummary and Machine.ScalingSummary
	measuresLinks   bool
	imagesPerSecond float64
	timing          *api.Timing
	left            time.Duration
	extraction      *api.Extraction
}

// progress returns how far the job is. It runs in the loop.
func (s *jobShell) progress() *progress {
	p := &progress{sums: s.machine.ReductionSummary(), scaling: s.machine.ScalingSummary(), measuresLinks: s.machine.MeasuresLinks(), timing: s.explain(), left: s.left}
	if k := s.keeper(); k != nil {
		p.step, p.figures = k.Step(), s.machine.TrainingMetrics()
		p.imagesPerSecond = s.speed.add(time.Now(), imagesBefore(k.Job().Sequence, k.Step()))
	}
	if p.workers, p.waiting = s.machine.PlanStatus(); p.workers == 0 && p.waiting != "" {
		p.waiting += s.fleet.unable()
	}
	if p.extraction = s.machine.Extraction(); p.extraction == nil {
		s.extracting = extracting{}
	} else if s.pace != nil {
		p.left = s.extracting.left(s.clock(), p.extraction, s.pace)
	}
	return p
}

// extracting is when an extraction was first seen with results, and how far it was.
type extracting struct {
	since time.Duration
	first *api.Extraction
}

// left returns the job's time left, judged by the speed of its extraction.
func (e *extracting) left(now time.Duration, x *api.Extraction, p *pace.Pace) time.Duration {
	if e.first.GetDone() == 0 || x.Done < e.first.Done || x.Teacher != e.first.Teacher {
		*e = extracting{now, x}
	}
	return p.LeftDuring(x.Teacher, float64(e.first.Done)/float64(x.Total), float64(x.Done)/float64(x.Total), now-e.since)
}

// pacedRows is how many of its last rows a job that continues learns its pace from.
const pacedRows = 4096

// paceAfter returns the pace of a job's committed steps.
func (s *jobShell) paceAfter(record *api.JobRecord) *pace.Pace {
	var costs []steptime.Cost
	if s.cfg.Costs != nil {
		costs = s.cfg.Costs(s.job.Recipe)
	}
	p := pace.New(s.job.Recipe, costs, s.cfg.OneJob)
	for row, err := range s.ledgers.rows(record, record.Committed-min(record.Committed, pacedRows), false) {
		if err == nil { // the next steps give an estimate too
			p.Add(row)
		}
	}
	return p
}

// committed renews the estimate of a job's time left. It runs in the loop.
func (j *jobs) committed(id string, rows []*api.LedgerRow) {
	if s := j.shells[id]; s != nil && s.pace != nil {
		for _, row := range rows {
			s.pace.Add(row)
		}
		s.left = s.pace.Left()
	}
}

const explainEvery = 500 * time.Millisecond

// explain returns where the time of the last steps went, or nil.
func (s *jobShell) explain() *api.Timing {
	if s.timing == nil || s.clock()-s.timedAt >= explainEvery {
		if s.timing, s.timedAt = s.machine.Timing(), s.clock(); s.timing != nil {
			if s.cfg.OneJob { // its workers are in this process
				s.timing.LinkBytes = 0
			}
			bottleneck.Explain(s.timing, s.job.Recipe)
		}
	}
	return s.timing
}

func (p *progress) addTo(j *api.JobStatus) {
	j.Step = max(j.Step, uint64(p.step))
	j.Reason, j.Workers, j.ImagesPerSecond = p.waiting, uint32(p.workers), p.imagesPerSecond
	j.Sums, j.Scaling, j.Extraction, j.MeasuresLinks = p.sums, p.scaling, p.extraction, p.measuresLinks
	if p.waiting == "" {
		j.Timing = p.timing
	}
	if p.waiting == "" && p.workers > 0 {
		j.SecondsLeft = p.left.Seconds()
	}
	f := p.figures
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

// speed measures throughput, in images per second, between the ends of the last steps.
type speed struct{ marks []mark }

type mark struct {
	at     time.Time
	images int
}

const speedSpan = 3 * time.Second

// add notes the images done by now and returns the speed. It is 0 once no step
// has ended for speedSpan and for three times as long as usual.
func (s *speed) add(now time.Time, images int) float64 {
	if n := len(s.marks); n == 0 || images < s.marks[n-1].images {
		s.marks = []mark{{now, images}}
	} else if last := s.marks[n-1]; images > last.images && now.Sub(last.at) >= 100*time.Millisecond {
		s.marks = append(s.marks, mark{now, images})
	}
	for len(s.marks) > 2 && s.marks[len(s.marks)-1].at.Sub(s.marks[1].at) > speedSpan {
		s.marks = s.marks[1:]
	}
	gaps := len(s.marks) - 1
	first, last := s.marks[0], s.marks[gaps]
	span := last.at.Sub(first.at)
	if gaps == 0 || now.Sub(last.at) > max(speedSpan, 3*span/time.Duration(gaps)) {
		return 0
	}
	return float64(last.images-first.images) / span.Seconds()
}

// imagesBefore is the number of training examples in the steps before t.
func imagesBefore(s job.Sequence, t int) int {
	t = min(t, s.ModelStep())
	epoch := t / s.PerEpoch()
	return epoch*s.Trained() + s.First(t%s.PerEpoch())
}
