package protocol

import (
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"convoy/internal/system/logs"
	"convoy/ps/bandwidth"
	"convoy/ps/selection"
	"convoy/ps/wire"
)

const (
	// minBandwidthRescanInterval is how long the results of a bandwidth scan stay valid
	// at least. A shorter time would notice a recovered link sooner, but delay
	// more steps.
	minBandwidthRescanInterval = 40 * time.Second
	// maxProbeTimeFraction is the budget for bandwidth probes: the fraction of
	// a job's running time for which steps may wait for them.
	maxProbeTimeFraction = 0.04
	// maxStepDelayForProbes is how long one step may wait before the leader
	// starts no further bandwidth probes in it, unless a step itself takes
	// longer. The scan then continues at the next step.
	maxStepDelayForProbes = 1500 * time.Millisecond
	// minStepsBetweenBandwidthScans keeps a job with very long steps from scanning the
	// bandwidths at every step.
	minStepsBetweenBandwidthScans = 8
	// maxProbeBudgetOverdraft is how far ahead of its time budget the prober may
	// get, measured as the running time that repays the debt. A scan may start
	// within half of it, so that a new worker need not wait, and may continue
	// within all of it.
	maxProbeBudgetOverdraft = 6 * time.Minute
	// minJobTimeLeftForBandwidthScan is how long a job must still have to run for a
	// bandwidth scan to be worthwhile.
	minJobTimeLeftForBandwidthScan = 5 * time.Second
	// slowStepExtraOverheadFraction defines a slow step: its communication overhead
	// exceeds the usual overhead by this fraction of a usual step. Smaller
	// changes count as noise.
	slowStepExtraOverheadFraction = 0.2
	// lostTimeBeforeBandwidthRescan is how much time consecutive slow steps must have
	// cost before the links are scanned ahead of schedule. It keeps one hiccup
	// from triggering a scan.
	lostTimeBeforeBandwidthRescan = time.Second
	// toleratedLinkDelayFraction keeps a link from counting as slow if it
	// delays a gradient by less than this fraction of a step's compute time.
	// Working around such a link would gain almost nothing.
	toleratedLinkDelayFraction = 0.03
)

// bandwidthProber decides when the leader scans the bandwidths of a job's
// network links, and stores the results. Gradient traffic would distort the
// probes, so the leader delays publishing a finished step while they run. A
// time budget limits those delays.
//
// The scheduler owns the prober, and passes itself to its methods as a
// probedJob.
type bandwidthProber struct {
	out      *wire.Outbox
	workers  Workers
	profiles *WorkerProfiles
	// maxProbeMessageFloats is the size of the largest message in a bandwidth probe, in
	// floats.
	maxProbeMessageFloats int
	links                 linkTable
	probeRunner           bandwidthProbeRunner

	// scan is the bandwidth scan in progress, or nil.
	scan *bandwidth.Scan
	// scanHosts are the names of the hosts in the current bandwidth scan, by
	// the scan's host index.
	scanHosts []string
	// toleratedExtraSecondsPerByte is the extra transfer time per byte up to which a
	// link does not count as slow for this job.
	toleratedExtraSecondsPerByte float64
	// needsIdleLinks is true if the scan's current probes must not overlap with
	// gradient traffic, so that a step has to wait for them.
	needsIdleLinks bool
	// resultsExpireAt is when the last scan's results become too old, so that
	// the links should be scanned again.
	resultsExpireAt time.Duration
	budget          selection.MeasurementBudget

	isDelayingStep     bool
	stepDelayStartedAt time.Duration
	// budgetChargedUntil is the time up to which the current step's delay has
	// been charged to the probe budget.
	budgetChargedUntil time.Duration

	// baselineWorkers are the workers with which baselineCommunicationTime was measured.
	// The baseline restarts when they change.
	baselineWorkers []string
	// baselineCommunicationTime is the usual part of a step's duration that is
	// communication rather than computation.
	baselineCommunicationTime time.Duration
	// accumulatedSlowdown is the time that consecutive slow steps have cost
	// beyond the usual overhead.
	accumulatedSlowdown time.Duration
}

// probedJob is what the bandwidth prober needs of the job whose links it
// measures. The prober gets it as an argument, and does not keep it.
type probedJob interface {
	// canProbe reports whether the bandwidth of a worker's link can be
	// measured, and matters to the job.
	canProbe(worker string) bool
	// probeTarget describes a worker's host as an input of a bandwidth scan.
	probeTarget(worker string) bandwidth.Host
	// lastStepTime returns the duration of the last training step, or 0 before the first one.
	lastStepTime() time.Duration
	// timeLeft estimates how long the job will still run.
	timeLeft() time.Duration
	// linksChanged tells the job that a scan has found other bandwidths than the previous one.
	linksChanged()
}

// unpublishedStep describes a step whose gradient is complete but not yet published.
type unpublishedStep struct {
	// isTrainingWithoutStragglers is true for a training step without stragglers. A straggler's
	// late traffic would distort bandwidth probes.
	isTrainingWithoutStragglers bool
	// leaderSums is true if the gradients of all training stages pass through
	// the leader, so that bandwidth probes must take that path too.
	leaderSums bool
	// computeTime is the longest time that any worker has spent computing the
	// step.
	computeTime time.Duration
	// gradientBytes is the size of the step's gradient as it is sent over the
	// network.
	gradientBytes int
}

// needsFirstProbe reports whether a worker's link can be measured, but no
// bandwidth scan has included it yet.
func (p *bandwidthProber) needsFirstProbe(job probedJob, workerID string) bool {
	_, known := p.links.byHost[p.links.hostOf(workerID)]
	return !known && job.canProbe(workerID)
}

// nextScanAt returns the earliest time at which links whose bandwidth is
// already known are scanned again.
func (p *bandwidthProber) nextScanAt() time.Duration {
	return max(p.resultsExpireAt, p.budget.AvailableAt())
}

// isScanDue reports whether a bandwidth scan should begin, because a link is
// new or the results have expired. It ignores workers that are still loading
// the job, because their downloads would distort the probes.
func (p *bandwidthProber) isScanDue(job probedJob) bool {
	expired := p.out.Now >= p.nextScanAt()
	needsProbe := func(id string) bool { return p.needsFirstProbe(job, id) || expired && job.canProbe(id) }
	for id, w := range p.workers {
		if w.hasLoadedJob() && needsProbe(id) {
			return p.canAffordScan(job)
		}
	}
	return false
}

func (p *bandwidthProber) canAffordScan(job probedJob) bool {
	return p.out.Now+maxProbeBudgetOverdraft/2 >= p.budget.AvailableAt() && (job.lastStepTime() == 0 || job.timeLeft() > minJobTimeLeftForBandwidthScan)
}

// canContinueScan reports whether a bandwidth scan is in progress, and has not
// overdrawn the time budget by more than maxProbeBudgetOverdraft.
func (p *bandwidthProber) canContinueScan() bool {
	return p.scan != nil && p.out.Now+maxProbeBudgetOverdraft >= p.budget.AvailableAt()
}

// isScanPending reports whether a bandwidth scan is due, or is in progress and
// still needs steps to wait for its probes.
func (p *bandwidthProber) isScanPending(job probedJob) bool {
	if p.scan == nil {
		return p.isScanDue(job)
	}
	return p.canContinueScan() && p.needsIdleLinks
}

// probeBeforePublishing starts or continues a bandwidth scan while a finished
// step's gradient is still unpublished, and so the links are idle. It reports
// whether the leader must keep waiting for the probes.
func (p *bandwidthProber) probeBeforePublishing(job probedJob, step unpublishedStep) bool {
	now := p.out.Now
	if !p.isDelayingStep {
		p.stepDelayStartedAt, p.budgetChargedUntil = now, now
	}
	idle := p.scan == nil && !p.isDelayingStep
	expired := len(p.links.byHost) > 0 && now >= p.resultsExpireAt
	if idle && step.isTrainingWithoutStragglers && p.isScanDue(job) {
		p.beginScan(job, step)
	} else if expired && !slices.ContainsFunc(slices.Collect(maps.Keys(p.workers)), job.canProbe) {
		// No link can be probed any more, so no scan would ever replace the
		// expired results.
		p.links.byHost = nil
	}
	p.budget.Spend(now, now-p.budgetChargedUntil, maxProbeTimeFraction)
	p.budgetChargedUntil = now
	if p.canContinueScan() && !p.probeRunner.anyInFlight() && now-p.stepDelayStartedAt < max(maxStepDelayForProbes, job.lastStepTime()) {
		p.advanceScan(job)
	}
	p.isDelayingStep = p.needsIdleLinks && p.probeRunner.anyInFlight()
	return p.isDelayingStep
}

// tick times out overdue bandwidth probes, and continues those probes that run
// beside the training steps.
func (p *bandwidthProber) tick(job probedJob) {
	if p.scan == nil {
		return
	}
	p.probeRunner.tick(job.lastStepTime())
	if !p.needsIdleLinks && !p.probeRunner.anyInFlight() {
		p.advanceScan(job)
	}
}

// beginScan starts a bandwidth scan of the leader's host and each worker host.
// One worker on each host sends and receives the probes.
func (p *bandwidthProber) beginScan(job probedJob, step unpublishedStep) {
	direct := false
	hosts, ids := []bandwidth.Host{bandwidth.LeaderHostIndex: {}}, []string{bandwidth.LeaderHostIndex: ""}
	p.scanHosts = []string{bandwidth.LeaderHostIndex: leaderHostKey}
	for id := range sortedKeys(p.workers) {
		if host := p.links.hostOf(id); p.workers[id].hasLoadedJob() && job.canProbe(id) && !slices.Contains(p.scanHosts, host) {
			target := job.probeTarget(id)
			hosts, ids, p.scanHosts = append(hosts, target), append(ids, id), append(p.scanHosts, host)
			direct = direct || target.Dialable && !step.leaderSums
		}
	}
	p.toleratedExtraSecondsPerByte = toleratedLinkDelayFraction * step.computeTime.Seconds() / float64(max(1, step.gradientBytes))
	p.scan, p.needsIdleLinks = bandwidth.NewScan(hosts, direct), true
	p.probeRunner.setScan(p.scan, ids, p.maxProbeMessageFloats)
}

func slowerDirectionRate(l bandwidth.Link) float64 {
	return min(l.RateForPlanning(bandwidth.Uplink), l.RateForPlanning(bandwidth.Downlink))
}

// advanceScan starts the next probes of the bandwidth scan. If none are left,
// it ends the scan and stores the results.
func (p *bandwidthProber) advanceScan(job probedJob) {
	var probes []bandwidth.Probe
	if probes, p.needsIdleLinks = p.scan.NextProbes(); len(probes) > 0 {
		p.probeRunner.start(probes)
		return
	}
	found := map[string]bandwidth.Link{}
	for i, host := range p.scanHosts {
		link := p.scan.Link(i)
		link.ToleratedExtraSecondsPerByte = p.toleratedExtraSecondsPerByte
		found[host] = link
	}
	p.scan, p.resultsExpireAt, p.accumulatedSlowdown, p.probeRunner.directPeers = nil, p.out.Now+max(minBandwidthRescanInterval, minStepsBetweenBandwidthScans*job.lastStepTime()), 0, nil
	p.storeScanResults(job, found)
}

// storeScanResults records the bandwidths that a scan has found. If they
// resemble the previous ones, it keeps those, so that noise does not change the
// plan or the sizes of the all-reduce's chunks.
func (p *bandwidthProber) storeScanResults(job probedJob, found map[string]bandwidth.Link) {
	for id := range p.workers {
		host, before := p.links.hostOf(id), p.links.linkOf(id)
		if before.IsSlow() {
			found[host] = found[host].WithUnknownRatesFrom(before)
		}
		// Scanning a slow link uses up much of the budget. Allow another scan
		// soon anyway, because a link that has just slowed down may recover.
		if rate := slowerDirectionRate(found[host]); len(p.links.byHost) == 0 || rate > 0 && 2*rate < slowerDirectionRate(before) {
			p.budget.MakeAvailableBy(p.out.Now + minBandwidthRescanInterval)
		}
	}
	if !maps.EqualFunc(found, p.links.byHost, bandwidth.Link.EqualWithinNoise) {
		for id := range sortedKeys(p.workers) {
			if link := found[p.links.hostOf(id)]; link.IsSlow() && !link.EqualWithinNoise(p.links.linkOf(id)) {
				p.out.Log(logs.Event("a link is slow", zap.String("worker", id)), "%s %s, and a fast link %s", id, link.MeasuredRates, link.TypicalFastLinkRates)
			}
		}
		p.links.byHost = found
		job.linksChanged()
	}
	p.profiles.recordLinkBandwidths(p.out.Now, &p.links)
}

// rescanIfStepsSlowedDown compares a typical training step's communication overhead with
// the usual one. If steps have become slower for long enough, a link may have
// degraded, and rescanIfStepsSlowedDown makes a bandwidth scan due.
func (p *bandwidthProber) rescanIfStepsSlowedDown(step selection.StepTiming, workers []string) {
	overhead := step.Total - step.SlowestWorkerCompute
	if !slices.Equal(workers, p.baselineWorkers) {
		p.baselineWorkers, p.baselineCommunicationTime, p.accumulatedSlowdown = workers, overhead, 0
	}
	more := overhead - p.baselineCommunicationTime
	if more.Seconds() < slowStepExtraOverheadFraction*(step.SlowestWorkerCompute+p.baselineCommunicationTime).Seconds() {
		p.baselineCommunicationTime, p.accumulatedSlowdown = p.baselineCommunicationTime+more/8, 0
	} else if p.accumulatedSlowdown += more; p.accumulatedSlowdown >= lostTimeBeforeBandwidthRescan {
		// Credit the lost time to the probe budget, because waiting for the
		// budget would cost more than the scan.
		p.budget.Spend(p.out.Now, -p.accumulatedSlowdown, maxProbeTimeFraction)
		p.baselineCommunicationTime, p.accumulatedSlowdown, p.resultsExpireAt = overhead, 0, 0
	}
}
