// Package pace measures a job's throughput from its status updates.
package pace

import (
	"time"

	"convoy/api"
)

// Pace measures a job's speed, and estimates from it when the job ends.
type Pace struct {
	since time.Time
	first uint64
	begun bool
	speed float64 // training steps a second
}

// Least is the least time to measure before there is an estimate.
const Least = time.Second

// See records a status that was current at now.
func (p *Pace) See(now time.Time, s *api.JobStatus) {
	done := s.GetTrainingSteps()
	if !p.begun || done < p.first {
		if s.GetPhase() == api.Phase_PHASE_RUNNING && s.GetHasTrainLoss() {
			*p = Pace{since: now, first: done, begun: true}
		}
		return
	}
	if t := now.Sub(p.since); t >= Least {
		p.speed = float64(done-p.first) / t.Seconds()
	}
}

// Left returns the time to the end, 0 if it is not known.
func (p *Pace) Left(s *api.JobStatus) time.Duration {
	if p.speed <= 0 || s.GetPhase() != api.Phase_PHASE_RUNNING {
		return 0
	}
	steps := float64(s.GetTrainingStepsTotal() - s.GetTrainingSteps())
	return time.Duration(steps / p.speed * float64(time.Second))
}

// ImagesPerSecond returns the mean speed, 0 if it is not known.
func (p *Pace) ImagesPerSecond(meanBatch float64) float64 { return p.speed * meanBatch }
