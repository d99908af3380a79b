package protocol

import (
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"convoy/cluster/steptime"
	"convoy/gradient"
	"convoy/internal/system/logs"
	"convoy/ps/bandwidth"
	"convoy/ps/division"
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
	m        *Machine
	schedule *scheduler
	bursts   bursts

	scan      *bandwidth.Scan // under way, or nil
	hosts     []string        // of the scan
	tolerated float64         // see bandwidth.Link
	quiet     bool            // its next probes need a step to wait
	expiresAt time.Duration   // of the last scan's results
	budget    selection.Budget

	holding   bool
	heldSince time.Duration
	chargedAt time.Duration // until then the budget has paid for the wait

	workers  []string      // for which overhead was measured
	overhead time.Duration // the usual part of a step that is not arithmetic
	loss     time.Duration // by consecutive slower steps
}

func (p *prober) messageFloats() int { return min(p.m.cfg.ChunkFloats, wire.BurstMessageFloats) }

// covers reports whether a worker has a link to measure, and a release that times bursts.
func (p *prober) covers(id string) bool {
	s := p.schedule
	return s.workers[id].Heartbeat.TimesBursts && !s.links.local(id) && s.reach.port(id) != division.Partitioned && s.isFit(id) &&
		p.m.keeper.Forms().Any(func(f *gradient.Form) bool { return f.Len(p.m.job.Recipe.Batch) >= p.messageFloats()/16 })
}

// lacks reports whether no scan has included a worker's link yet.
func (p *prober) lacks(id string) bool {
	_, known := p.schedule.links.byHost[p.schedule.links.host(id)]
	return !known && p.covers(id)
}

// due reports whether a scan should begin. A worker that still loads the job has no quiet link.
func (p *prober) due() bool {
	now := p.m.out.Now
	for id, w := range p.m.workers {
		if w.loaded() && (p.lacks(id) || now >= max(p.expiresAt, p.budget.AvailableAt()) && p.covers(id)) {
			return p.affordable()
		}
	}
	return false
}

func (p *prober) affordable() bool {
	return p.m.out.Now+overdraft/2 >= p.budget.AvailableAt() && (p.schedule.lastStep == 0 || p.schedule.timeLeft() > shortJob)
}

// continues reports whether a scan is under way, and has not overdrawn the budget by much.
func (p *prober) continues() bool {
	return p.scan != nil && p.m.out.Now+overdraft >= p.budget.AvailableAt()
}

// unsettled reports whether the links are about to be measured.
func (p *prober) unsettled() bool { return p.continues() && p.quiet || p.scan == nil && p.due() }

// holds reports whether the finished step must wait for probes.
func (p *prober) holds() bool {
	s, now := p.schedule, p.m.out.Now
	if !p.holding {
		p.heldSince, p.chargedAt = now, now
	}
	usual := s.lastStep > 0 && !s.evaluates() && len(s.step.helped) == 0 // a straggler would disturb the probes
	if p.scan == nil && !p.holding && usual && p.due() {
		p.begin()
	} else if len(s.links.byHost) > 0 && now >= p.expiresAt && !slices.ContainsFunc(slices.Collect(maps.Keys(s.workers)), p.covers) {
		s.links.byHost = nil // no scan would replace them
	}
	p.budget.Spend(now, now-p.chargedAt, probeShare)
	p.chargedAt = now
	if p.continues() && !p.bursts.running() && now-p.heldSince < max(holdEach, s.lastStep) {
		p.next()
	}
	if p.holding = p.quiet && p.bursts.running(); p.holding {
		s.step.held = true
	}
	return p.holding
}

// tick continues the probes for which no step waits.
func (p *prober) tick() {
	if p.scan == nil {
		return
	}
	p.bursts.tick(p.schedule.lastStep)
	if !p.quiet && !p.bursts.running() {
		p.next()
	}
}

// begin starts a scan, with one worker of each machine.
func (p *prober) begin() {
	s, direct := p.schedule, false
	hosts, ids := []bandwidth.Host{bandwidth.LeaderHost: {}}, []string{bandwidth.LeaderHost: ""}
	p.hosts = []string{bandwidth.LeaderHost: leadersHost}
	for id := range sorted(s.workers) {
		if host := s.links.host(id); s.workers[id].loaded() && p.covers(id) && !slices.Contains(p.hosts, host) {
			link, open := s.links.of(id), s.reach.port(id) == division.Dialable
			idle := s.standsBy(id) && slowerRate(link) < bandwidth.VerySlowRatio*link.FastLinkRates[bandwidth.Up]
			hosts, ids, p.hosts = append(hosts, bandwidth.Host{Dialable: open, Idle: idle, PreviousLink: link}), append(ids, id), append(p.hosts, host)
			direct = direct || open && !s.leaderSums
		}
	}
	recipe := &p.m.job.Recipe
	bytes := steptime.FloatBytes(recipe.BFloat16()) * s.collect.form.Len(recipe.Batch)
	p.tolerated = harmless * s.step.arithmetic.Seconds() / float64(max(1, bytes))
	p.scan, p.quiet = bandwidth.NewScan(hosts, direct), true
	p.bursts.use(p.scan, ids, p.messageFloats())
}

func slowerRate(l bandwidth.Link) float64 { return min(l.Rate(bandwidth.Up), l.Rate(bandwidth.Down)) }

// next starts the scan's next probes, or ends it.
func (p *prober) next() {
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
	p.scan, p.expiresAt, p.loss, p.bursts.peers = nil, p.m.out.Now+max(linksLast, linksLastSteps*p.schedule.lastStep), 0, nil
	p.store(found)
}

// store takes a scan's results. If they resemble the last ones, those stay, and so do the chunks' sizes.
func (p *prober) store(found map[string]bandwidth.Link) {
	s := p.schedule
	for id := range s.workers {
		host, before := s.links.host(id), s.links.of(id)
		if before.Slow() {
			found[host] = found[host].WithFallback(before)
		}
		// Slow links are expensive to scan, and one that has just slowed down may soon recover.
		if rate := slowerRate(found[host]); len(s.links.byHost) == 0 || rate > 0 && 2*rate < slowerRate(before) {
			p.budget.MakeAvailableBy(s.out.Now + linksLast)
		}
	}
	if !maps.EqualFunc(found, s.links.byHost, bandwidth.Link.Resembles) {
		for id := range sorted(s.workers) {
			if link := found[s.links.host(id)]; link.Slow() && !link.Resembles(s.links.of(id)) {
				s.out.Log(logs.Event("a link is slow", zap.String("worker", id)), "%s %s, and a fast link %s", id, link.Rates, link.FastLinkRates)
			}
		}
		s.links.byHost, s.plan.retuned = found, 0
	}
	s.profiles.setLinks(s.out.Now, &s.links)
}

// stepped takes a typical training step, and notices if a link may have become slow.
func (p *prober) stepped(step selection.StepTiming) {
	overhead := step.Total - step.Compute
	if workers := p.schedule.plan.workers; !slices.Equal(workers, p.workers) {
		p.workers, p.overhead, p.loss = workers, overhead, 0
	}
	more := overhead - p.overhead
	if more.Seconds() < slowerBy*(step.Compute+p.overhead).Seconds() {
		p.overhead, p.loss = p.overhead+more/8, 0
	} else if p.loss += more; p.loss >= minLoss {
		p.budget.Spend(p.m.out.Now, -p.loss, probeShare) // waiting for the budget would cost more
		p.overhead, p.loss, p.expiresAt = overhead, 0, 0
	}
}
