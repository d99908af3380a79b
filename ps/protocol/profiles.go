package protocol

import (
	"maps"
	"time"

	"convoy/ps/bandwidth"
)

const (
	// workerProfileTTL is how long the allocator trusts a measured speed or
	// bandwidth of a worker. The load on a machine changes, so an older
	// measurement counts as unknown.
	workerProfileTTL = 10 * time.Minute
	// minSpeedRatioToUpdateProfile is the factor by which a worker's measured speed must
	// change before its profile is updated. It keeps measurement noise from
	// moving workers between jobs.
	minSpeedRatioToUpdateProfile = 1.1
	// allWorkersSlowdownRatio detects that all of a job's workers have slowed down:
	// some worker was once faster than the fastest current one by more than
	// this factor. Speeds are then rated against that earlier peak.
	allWorkersSlowdownRatio = 1.5
	// minKnownSlowdown is how much slower than a job's workers a new worker must have
	// been in other jobs to get a smaller first share. Speeds from different jobs are
	// too rough for smaller differences.
	minKnownSlowdown = 3
)

// WorkerProfiles stores the worker speeds and link bandwidths that the jobs on one
// replica have measured. The allocator and later jobs read them. The replica's
// event loop owns it, and its zero value is ready for use.
type WorkerProfiles struct {
	byWorker map[string]*workerProfile
	// linkByHost has the results of the most recent bandwidth scan of any job,
	// by host name.
	linkByHost      map[string]bandwidth.Link
	linksMeasuredAt time.Duration
}

// workerProfile is one worker's measured speed and bandwidth, each with the
// time of its measurement.
type workerProfile struct {
	// relativeSpeed is the worker's compute speed in comparison with other
	// workers, on a scale where one thread of an unmeasured worker counts as 1.
	relativeSpeed       float64
	linkBytesPerSecond  float64
	speedMeasuredAt     time.Duration
	bandwidthMeasuredAt time.Duration
	// bestRelativeSpeed is the highest value that relativeSpeed has had.
	bestRelativeSpeed float64
	// failedRetries counts the retries in a row that have found the worker still slow.
	failedRetries int
}

func (p *WorkerProfiles) findOrAddProfile(workerID string) *workerProfile {
	if p.byWorker == nil || len(p.byWorker) > 2*maxTrackedWorkers {
		p.byWorker = map[string]*workerProfile{}
	}
	if p.byWorker[workerID] == nil {
		p.byWorker[workerID] = &workerProfile{}
	}
	return p.byWorker[workerID]
}

// relativeSpeed returns how fast a worker computes in comparison with other
// workers. Without a recent measurement, the worker's number of threads serves
// as an estimate.
func (p *WorkerProfiles) relativeSpeed(now time.Duration, workerID string, w *Worker) float64 {
	if p.hasMeasuredSpeed(now, workerID) {
		return p.byWorker[workerID].relativeSpeed
	}
	return float64(max(1, w.Heartbeat.Threads))
}

// potentialSpeed returns the relative speed that a worker may have if nothing slows it down.
func (p *WorkerProfiles) potentialSpeed(workerID string, w *Worker) float64 {
	return max(p.findOrAddProfile(workerID).bestRelativeSpeed, float64(max(1, w.Heartbeat.Threads)))
}

// knownSlowdown returns how many times as long a worker computes as another one. It
// returns 1 unless recent measurements show the worker to be much slower.
func (p *WorkerProfiles) knownSlowdown(now time.Duration, workerID, otherID string) float64 {
	if !p.hasMeasuredSpeed(now, workerID) || !p.hasMeasuredSpeed(now, otherID) {
		return 1
	}
	if ratio := p.byWorker[otherID].relativeSpeed / p.byWorker[workerID].relativeSpeed; ratio > minKnownSlowdown {
		return ratio
	}
	return 1
}

// forgetSpeed discards a worker's speed, because a hang has distorted it.
func (p *WorkerProfiles) forgetSpeed(workerID string) { p.findOrAddProfile(workerID).relativeSpeed = 0 }

func (p *WorkerProfiles) hasMeasuredSpeed(now time.Duration, workerID string) bool {
	known := p.byWorker[workerID]
	return known != nil && known.relativeSpeed > 0 && now-known.speedMeasuredAt < workerProfileTTL
}

// linkBytesPerSecond returns the bandwidth of a worker's network link, or 0
// without a recent measurement.
func (p *WorkerProfiles) linkBytesPerSecond(now time.Duration, workerID string) float64 {
	if known := p.byWorker[workerID]; known != nil && now-known.bandwidthMeasuredAt < workerProfileTTL {
		return known.linkBytesPerSecond
	}
	return 0
}

// stageWorkerSpeeds has the speeds of all workers that have computed the current
// training stage of a job, including workers that have left it. So even a job
// that uses one worker at a time can compare workers.
type stageWorkerSpeeds struct {
	byWorker map[string]workerSpeed
	// maxRelativeSpeedAtJoin is the highest relative speed that any of these workers
	// had in its profile when it joined the stage. It sets the scale for their
	// new speeds.
	maxRelativeSpeedAtJoin float64
	// peakExamplesPerSecond is the highest throughput that any worker has
	// reached in this stage.
	peakExamplesPerSecond float64
}

// updateRelativeSpeeds updates the workers' profiles with the speeds measured in one job.
// Throughputs of different jobs are not comparable, so only the ratios between
// this job's workers are used: the fastest worker gets the highest relative
// speed that any of them had before.
func (p *WorkerProfiles) updateRelativeSpeeds(now time.Duration, workers Workers, stage *stageWorkerSpeeds) {
	if stage.byWorker == nil {
		stage.byWorker = map[string]workerSpeed{}
	}
	for id, w := range workers {
		if w.speed.trainSecondsPerExample == 0 {
			continue
		}
		before, seen := stage.byWorker[id]
		// A worker that returns from another job brings that job's scale along, and the
		// former peak is dropped. Otherwise two jobs could keep exchanging equal workers,
		// each rating the other's higher.
		hasReturned := seen && p.findOrAddProfile(id).speedMeasuredAt > before.measuredAt
		if hasReturned {
			stage.peakExamplesPerSecond = 0
		}
		if !seen || hasReturned {
			stage.maxRelativeSpeedAtJoin = max(stage.maxRelativeSpeedAtJoin, p.relativeSpeed(now, id, w))
		}
		stage.byWorker[id] = w.speed
	}
	maps.DeleteFunc(stage.byWorker, func(_ string, s workerSpeed) bool { return now-s.measuredAt > workerProfileTTL })
	fastest := 0.0
	for _, s := range stage.byWorker {
		fastest = max(fastest, 1/s.trainSecondsPerExample)
	}
	if stage.peakExamplesPerSecond = max(stage.peakExamplesPerSecond, fastest); stage.peakExamplesPerSecond > allWorkersSlowdownRatio*fastest {
		fastest = stage.peakExamplesPerSecond
	}
	for id, s := range stage.byWorker {
		known, speed := p.findOrAddProfile(id), stage.maxRelativeSpeedAtJoin/(fastest*s.trainSecondsPerExample)
		if s.measuredAt < known.speedMeasuredAt { // Another job has measured this worker more recently.
			continue
		}
		known.speedMeasuredAt = s.measuredAt
		if speed > minSpeedRatioToUpdateProfile*known.relativeSpeed || known.relativeSpeed > minSpeedRatioToUpdateProfile*speed {
			known.relativeSpeed, known.bestRelativeSpeed = speed, max(known.bestRelativeSpeed, speed)
		}
	}
}

func (p *WorkerProfiles) recordLinkBandwidths(now time.Duration, l *linkTable) {
	p.linkByHost, p.linksMeasuredAt = l.byHost, now
	for id := range l.workers {
		if rate := slowerDirectionRate(l.linkOf(id)); rate > 0 {
			known := p.findOrAddProfile(id)
			known.linkBytesPerSecond, known.bandwidthMeasuredAt = rate, now
		}
	}
}

// recentLinks returns a copy of the last bandwidth scan's results, or nil if
// they have expired. A new job uses them until it has done its own scan.
func (p *WorkerProfiles) recentLinks(now time.Duration) map[string]bandwidth.Link {
	if now-p.linksMeasuredAt > minBandwidthRescanInterval {
		return nil
	}
	return maps.Clone(p.linkByHost)
}
