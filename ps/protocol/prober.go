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
	// The links are scanned again after linksLast and linksLastSteps. Steps wait for that for at most probeShare of the
	// time, and for holdEach at once.
	linksLast, probeShare, holdEach = 40 * time.Second, 0.04, 1500 * time.Millisecond
	linksLastSteps                  = 8
	// A scan for a new worker may overdraw the budget by half of overdraft, and one that has begun by all of it.
	overdraft = 6 * time.Minute
	// A job that ends within shortJob is not worth a scan.
	shortJob = 5 * time.Second
	// Steps are slower if they take slowerBy of the usual step more for other things than arithmetic.
	// The links are scanned once that has cost minLoss.
	slowerBy, minLoss = 0.2, time.Second
	// A link is not slow if it delays a gradient by less than the share harmless of a step's arithmetic.
	harmless = 0.03
)

// prober decides when the leader scans the bandwidths of the job's links. Gradients would disturb the
// probes, so a finished step waits for them.
type prober struct {
	out           *wire.Outbox
	workers       Workers
	profiles      *Profiles
	messageFloats int // the size of a probe's largest message
	links         links
	bursts        bursts

	scan      *bandwidth.Scan // under way, or nil
	hosts     []string        // of the scan
	tolerated float64         // see bandwidth.Link
	quiet     bool            // its next probes need a step to wait
	expiresAt time.Duration   // of the last scan's results
	budget    selection.Budget

	holding   bool
	heldSince time.Duration
	chargedAt time.Duration // until then the budget has paid for the wait

	measured []string      // for which overhead was measured
	overhead time.Duration // the usual part of a step that is not arithmetic
	loss     time.Duration // by consecutive slower steps
}

// probedJob is what the prober needs of the job whose links it measures. The prober gets it as an
// argument.
type probedJob interface {
	// canProbe reports whether a worker's link can be measured, and is worth measuring.
	canProbe(worker string) bool
	// probeTarget describes a worker's host for a scan.
	probeTarget(worker string) bandwidth.Host
	// lastStepTime returns the duration of the last training step, or 0 before the first one.
	lastStepTime() time.Duration
	// timeLeft estimates how long the job still runs.
	timeLeft() time.Duration
	// linksChanged tells the job that a scan has found other bandwidths than the previous one.
	linksChanged()
}

// finishedStep describes a step whose gradient is complete but not yet published.
type finishedStep struct {
	typical       bool          // it is a training step without stragglers, which would disturb the probes
	leaderSums    bool          // all gradients pass through the leader, so probes must take that path too
	computeTime   time.Duration // the longest time that a worker has computed for the step
	gradientBytes int           // the size of the step's gradient on the wire
}

// lacks reports whether no scan has included a worker's link yet.
func (p *prober) lacks(job probedJob, id string) bool {
	_, known := p.links.byHost[p.links.host(id)]
	return !known && job.canProbe(id)
}

// nextScanAt returns the earliest time at which links that are already known are scanned again.
func (p *prober) nextScanAt() time.Duration { return max(p.expiresAt, p.budget.AvailableAt()) }

// due reports whether a scan should begin. A worker that still loads the job has no quiet link.
func (p *prober) due(job probedJob) bool {
	expired := p.out.Now >= p.nextScanAt()
	needsProbe := func(id string) bool { return p.lacks(job, id) || expired && job.canProbe(id) }
	for id, w := range p.workers {
		if w.loaded() && needsProbe(id) {
			return p.affordable(job)
		}
	}
	return false
}

func (p *prober) affordable(job probedJob) bool {
	return p.out.Now+overdraft/2 >= p.budget.AvailableAt() && (job.lastStepTime() == 0 || job.timeLeft() > shortJob)
}

// continues reports whether a scan is under way, and has not overdrawn the budget by much.
func (p *prober) continues() bool {
	return p.scan != nil && p.out.Now+overdraft >= p.budget.AvailableAt()
}

// unsettled reports whether the links are about to be measured.
func (p *prober) unsettled(job probedJob) bool {
	if p.scan == nil {
		return p.due(job)
	}
	return p.continues() && p.quiet
}

// holds reports whether the finished step must wait for probes.
func (p *prober) holds(job probedJob, step finishedStep) bool {
	now := p.out.Now
	if !p.holding {
		p.heldSince, p.chargedAt = now, now
	}
	idle := p.scan == nil && !p.holding
	expired := len(p.links.byHost) > 0 && now >= p.expiresAt
	if idle && step.typical && p.due(job) {
		p.begin(job, step)
	} else if expired && !slices.ContainsFunc(slices.Collect(maps.Keys(p.workers)), job.canProbe) {
		p.links.byHost = nil // no scan would replace them
	}
	p.budget.Spend(now, now-p.chargedAt, probeShare)
	p.chargedAt = now
	if p.continues() && !p.bursts.running() && now-p.heldSince < max(holdEach, job.lastStepTime()) {
		p.next(job)
	}
	p.holding = p.quiet && p.bursts.running()
	return p.holding
}

// tick continues the probes for which no step waits.
func (p *prober) tick(job probedJob) {
	if p.scan == nil {
		return
	}
	p.bursts.tick(job.lastStepTime())
	if !p.quiet && !p.bursts.running() {
		p.next(job)
	}
}

// begin starts a scan, with one worker of each machine.
func (p *prober) begin(job probedJob, step finishedStep) {
	direct := false
	hosts, ids := []bandwidth.Host{bandwidth.LeaderHost: {}}, []string{bandwidth.LeaderHost: ""}
	p.hosts = []string{bandwidth.LeaderHost: leadersHost}
	for id := range sorted(p.workers) {
		if host := p.links.host(id); p.workers[id].loaded() && job.canProbe(id) && !slices.Contains(p.hosts, host) {
			target := job.probeTarget(id)
			hosts, ids, p.hosts = append(hosts, target), append(ids, id), append(p.hosts, host)
			direct = direct || target.Dialable && !step.leaderSums
		}
	}
	p.tolerated = harmless * step.computeTime.Seconds() / float64(max(1, step.gradientBytes))
	p.scan, p.quiet = bandwidth.NewScan(hosts, direct), true
	p.bursts.use(p.scan, ids, p.messageFloats)
}

func slowerRate(l bandwidth.Link) float64 { return min(l.Rate(bandwidth.Up), l.Rate(bandwidth.Down)) }

// next starts the scan's next probes, or ends it.
func (p *prober) next(job probedJob) {
	var probes []bandwidth.Probe
	if probes, p.quiet = p.scan.Next(); len(probes) > 0 {
		p.bursts.start(probes)
		return
	}
	found := map[string]bandwidth.Link{}
	for i, host := range p.hosts {
		link := p.scan.Link(i)
		link.ToleratedSecondsPerByte = p.tolerated
		found[host] = link
	}
	p.scan, p.expiresAt, p.loss, p.bursts.peers = nil, p.out.Now+max(linksLast, linksLastSteps*job.lastStepTime()), 0, nil
	p.store(job, found)
}

// store takes a scan's results. If they resemble the last ones, those stay, and so do the chunks' sizes.
func (p *prober) store(job probedJob, found map[string]bandwidth.Link) {
	for id := range p.workers {
		host, before := p.links.host(id), p.links.of(id)
		if before.Slow() {
			found[host] = found[host].WithFallback(before)
		}
		// Slow links are expensive to scan, and one that has just slowed down may soon recover.
		if rate := slowerRate(found[host]); len(p.links.byHost) == 0 || rate > 0 && 2*rate < slowerRate(before) {
			p.budget.MakeAvailableBy(p.out.Now + linksLast)
		}
	}
	if !maps.EqualFunc(found, p.links.byHost, bandwidth.Link.Resembles) {
		for id := range sorted(p.workers) {
			if link := found[p.links.host(id)]; link.Slow() && !link.Resembles(p.links.of(id)) {
				p.out.Log(logs.Event("a link is slow", zap.String("worker", id)), "%s %s, and a fast link %s", id, link.Rates, link.FastLinkRates)
			}
		}
		p.links.byHost = found
		job.linksChanged()
	}
	p.profiles.setLinks(p.out.Now, &p.links)
}

// stepped takes a typical training step, and notices if a link may have become slow.
func (p *prober) stepped(step selection.StepTiming, workers []string) {
	overhead := step.Total - step.Compute
	if !slices.Equal(workers, p.measured) {
		p.measured, p.overhead, p.loss = workers, overhead, 0
	}
	more := overhead - p.overhead
	if more.Seconds() < slowerBy*(step.Compute+p.overhead).Seconds() {
		p.overhead, p.loss = p.overhead+more/8, 0
	} else if p.loss += more; p.loss >= minLoss {
		p.budget.Spend(p.out.Now, -p.loss, probeShare) // waiting for the budget would cost more
		p.overhead, p.loss, p.expiresAt = overhead, 0, 0
	}
}
