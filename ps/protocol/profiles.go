package protocol

import (
	"maps"
	"time"

	"convoy/ps/bandwidth"
)

const (
	// profilesLast is how long the allocator uses a measurement.
	profilesLast = 10 * time.Minute
	// A speed that has changed by less than the factor sameSpeed stays as it is.
	sameSpeed = 1.1
	// A job's fastest worker has slowed down if some worker was once slowedBy times as fast.
	slowedBy = 1.5
)

// Profiles has what a replica's jobs have measured of their workers, for the allocator and for later
// jobs. Its zero value is ready for use.
type Profiles struct {
	workers map[string]*profile
	links   map[string]bandwidth.Link // of the last scan, by host
	linksAt time.Duration
}

type profile struct {
	speed, bandwidth     float64 // see allocator.Worker
	speedAt, bandwidthAt time.Duration
}

func (p *Profiles) entry(id string) *profile {
	if p.workers == nil || len(p.workers) > 2*maxWorkers {
		p.workers = map[string]*profile{}
	}
	if p.workers[id] == nil {
		p.workers[id] = &profile{}
	}
	return p.workers[id]
}

// speed returns how fast a worker computes. Until that is measured, its threads stand for it.
func (p *Profiles) speed(now time.Duration, id string, w *Worker) float64 {
	if p.timed(now, id) {
		return p.workers[id].speed
	}
	return float64(max(1, w.Heartbeat.Threads))
}

func (p *Profiles) timed(now time.Duration, id string) bool {
	known := p.workers[id]
	return known != nil && known.speed > 0 && now-known.speedAt < profilesLast
}

// bandwidth returns the bytes per second of a worker's link, or 0.
func (p *Profiles) bandwidth(now time.Duration, id string) float64 {
	if known := p.workers[id]; known != nil && now-known.bandwidthAt < profilesLast {
		return known.bandwidth
	}
	return 0
}

// stageSpeeds has the speeds of all workers that have computed one stage of a job, also of former ones.
// So a job with one worker at a time can compare them.
type stageSpeeds struct {
	byWorker map[string]speed
	highest  float64 // of their profiles' speeds when they came
	record   float64 // the most examples a second so far
}

// setSpeeds takes the speeds of one job's workers. Jobs differ, so only their ratios count: the
// fastest worker gets the highest speed that any of them had.
func (p *Profiles) setSpeeds(now time.Duration, workers Workers, stage *stageSpeeds) {
	if stage.byWorker == nil {
		stage.byWorker = map[string]speed{}
	}
	for id, w := range workers {
		if w.speed.train == 0 {
			continue
		}
		if _, seen := stage.byWorker[id]; !seen {
			stage.highest = max(stage.highest, p.speed(now, id, w))
		}
		stage.byWorker[id] = w.speed
	}
	maps.DeleteFunc(stage.byWorker, func(_ string, s speed) bool { return now-s.at > profilesLast })
	fastest := 0.0
	for _, s := range stage.byWorker {
		fastest = max(fastest, 1/s.train)
	}
	if stage.record = max(stage.record, fastest); stage.record > slowedBy*fastest {
		fastest = stage.record
	}
	for id, s := range stage.byWorker {
		known, speed := p.entry(id), stage.highest/(fastest*s.train)
		if s.at < known.speedAt { // another job has measured it since
			continue
		}
		known.speedAt = s.at
		if speed > sameSpeed*known.speed || known.speed > sameSpeed*speed {
			known.speed = speed
		}
	}
}

func (p *Profiles) setLinks(now time.Duration, l *links) {
	p.links, p.linksAt = l.byHost, now
	for id := range l.workers {
		if rate := slowerRate(l.of(id)); rate > 0 {
			known := p.entry(id)
			known.bandwidth, known.bandwidthAt = rate, now
		}
	}
}

// recentLinks returns the links with which a job begins, until it has scanned them.
func (p *Profiles) recentLinks(now time.Duration) map[string]bandwidth.Link {
	if now-p.linksAt > linksLast {
		return nil
	}
	return maps.Clone(p.links)
}
