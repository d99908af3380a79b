package bandwidth

import "slices"

const (
	// maxHostsForAllPairs is the largest number of hosts for which a scan
	// probes every pair of hosts. The number of pairs grows quadratically, so
	// larger scans probe only neighbours in a ring.
	maxHostsForAllPairs = 9
	// minProbePartners is the number of following hosts in the ring to which
	// each host sends a probe, in a scan that is too large to probe all pairs.
	minProbePartners = 2
	// maxLongProbesPerLink limits the long probes that one scan spends on each
	// direction of a link that seems slow. It also limits how often a scan
	// repeats an implausibly fast probe.
	maxLongProbesPerLink = 3
	// maxFailuresBeforeBusFallback is the number of failed probes, without any success,
	// after which a host is probed only over the message bus. The host gets
	// that second chance because its link may have been congested, and
	// congestion ends while training waits for the scan. After twice as many
	// failures the scan gives up on the host.
	maxFailuresBeforeBusFallback = 2
	// maxRateRatioOfAgreeingProbes is the largest ratio between the bandwidths of two
	// probes at which the probes still confirm each other.
	maxRateRatioOfAgreeingProbes = 1.1
)

// LeaderHostIndex is the index of the leader's machine among the hosts of a Scan.
const LeaderHostIndex = 0

// A Host describes one machine whose network link a Scan measures.
type Host struct {
	// Dialable is true if other machines can open direct connections to this
	// host.
	Dialable bool
	// PreviousScanResult is the host's result from the previous scan. If that result
	// was slow, one long probe with the same bandwidth is enough to confirm it.
	PreviousScanResult Link
	// ProbeInBackground is true if the host's link was very slow in the previous scan and
	// carries no gradients. Such a host is probed last, while training
	// continues.
	ProbeInBackground bool
}

// A Probe is one bandwidth measurement of the network path from one host to
// another.
type Probe struct {
	// SenderAndReceiverHosts holds the indexes of the probe's two hosts: the sender first, and
	// then the receiver. So a Direction selects the host whose link the probe
	// uses in that direction.
	SenderAndReceiverHosts [2]int
	// IsLongProbe is true for a probe that sends traffic for a longer time, to decide
	// whether a suspect link is really slow.
	IsLongProbe bool
}

// A probeResult is a completed probe with the bandwidth that it has measured.
type probeResult struct {
	Probe
	bytesPerSecond float64
}

// A Scan measures the network links of a set of hosts once. The caller
// repeatedly asks for the next probes, runs them, and records each result or
// failure, until no probes remain. A Scan does no I/O and is not safe for
// concurrent use.
type Scan struct {
	hosts                   []Host
	allowsDirectConnections bool
	pendingProbes           []Probe
	// resultsByHost holds the completed probes, indexed by host and Direction.
	// Each probe appears twice: under its sender and under its receiver.
	resultsByHost [][2][]probeResult
	// longProbeCounts counts the long probes that were started to test each
	// link, indexed by host and Direction.
	longProbeCounts [][2]int
	// failureCountByHost counts the failed probes in which each host was the
	// sender or the receiver.
	failureCountByHost []int
	// outlierRetryCount counts the probes that the scan has repeated because
	// their result was implausibly fast.
	outlierRetryCount int
	fastLinkRates     BandwidthByDirection
}

// NewScan starts a bandwidth scan of the given hosts. If allowsDirect is false,
// all gradients pass through the leader, so the scan probes only paths to and
// from the leader's host.
func NewScan(hosts []Host, allowsDirect bool) *Scan {
	s := &Scan{hosts: hosts, allowsDirectConnections: allowsDirect, resultsByHost: make([][2][]probeResult, len(hosts)), longProbeCounts: make([][2]int, len(hosts))}
	s.failureCountByHost = make([]int, len(hosts))
	var ring []int
	for i, h := range hosts {
		if !h.ProbeInBackground {
			ring = append(ring, i)
		}
	}
	partners := minProbePartners
	if len(ring) <= maxHostsForAllPairs {
		partners = max(partners, len(ring)/2)
	}
	for shift := 1; shift < len(ring); shift++ {
		for i, from := range ring {
			if to := ring[(i+shift)%len(ring)]; s.canProbe(from, to) && (!allowsDirect || shift <= partners) {
				s.pendingProbes = append(s.pendingProbes, Probe{SenderAndReceiverHosts: [2]int{from, to}})
			}
		}
	}
	return s
}

func (s *Scan) canProbe(hostA, hostB int) bool {
	if max(s.failuresWithoutSuccess(hostA), s.failuresWithoutSuccess(hostB)) >= 2*maxFailuresBeforeBusFallback {
		return false
	}
	involvesLeader := hostA == LeaderHostIndex || hostB == LeaderHostIndex
	return hostA != hostB && (involvesLeader || s.UsesDirectConnection(Probe{SenderAndReceiverHosts: [2]int{hostA, hostB}}))
}

// UsesDirectConnection reports whether the probe p uses a direct connection between its
// hosts. Otherwise one of the hosts is the leader's, and the probe travels over
// the message bus.
func (s *Scan) UsesDirectConnection(p Probe) bool {
	a, b := p.SenderAndReceiverHosts[Uplink], p.SenderAndReceiverHosts[Downlink]
	canConnect := s.allowsDirectConnections && (s.hosts[a].Dialable || s.hosts[b].Dialable)
	return canConnect && max(s.failuresWithoutSuccess(a), s.failuresWithoutSuccess(b)) < maxFailuresBeforeBusFallback
}

// RecordResult records the bandwidth that the probe p has measured.
func (s *Scan) RecordResult(p Probe, bytesPerSecond float64) {
	for d, host := range p.SenderAndReceiverHosts {
		s.resultsByHost[host][d] = append(s.resultsByHost[host][d], probeResult{p, bytesPerSecond})
	}
}

// RecordFailure records that none of the messages of the probe p have arrived.
func (s *Scan) RecordFailure(p Probe) {
	s.failureCountByHost[p.SenderAndReceiverHosts[Uplink]]++
	s.failureCountByHost[p.SenderAndReceiverHosts[Downlink]]++
}

// failuresWithoutSuccess returns the number of failed probes of a worker's
// host. It returns 0 if any probe of that host has succeeded, and for the
// leader's host.
func (s *Scan) failuresWithoutSuccess(host int) int {
	if host == LeaderHostIndex || s.bestRate(host, Uplink)+s.bestRate(host, Downlink) > 0 {
		return 0
	}
	return s.failureCountByHost[host]
}

// concurrentProbes is a set of bandwidth probes that can run at the same time,
// because no two of them use the same link in the same direction.
type concurrentProbes struct {
	probes    []Probe
	linkInUse [][2]bool
}

func (c *concurrentProbes) tryAdd(p Probe) bool {
	from, to := &c.linkInUse[p.SenderAndReceiverHosts[Uplink]][Uplink], &c.linkInUse[p.SenderAndReceiverHosts[Downlink]][Downlink]
	if *from || *to {
		return false
	}
	*from, *to = true, true
	c.probes = append(c.probes, p)
	return true
}

// NextProbes returns the bandwidth probes to run concurrently next. Call it only
// after all earlier probes have ended. If needsQuietNetwork is true, no
// gradients may be sent while the probes run. The scan is complete when no
// probes are returned.
func (s *Scan) NextProbes() (probes []Probe, needsQuietNetwork bool) {
	s.fastLinkRates = BandwidthByDirection{s.medianFastRate(Uplink), s.medianFastRate(Downlink)}
	batch := concurrentProbes{linkInUse: make([][2]bool, len(s.hosts))}
	s.pendingProbes = slices.DeleteFunc(s.pendingProbes, func(p Probe) bool {
		from, to := p.SenderAndReceiverHosts[Uplink], p.SenderAndReceiverHosts[Downlink]
		seemsSlow := len(s.slowResultsWithFastPeer(from, Uplink)) > 0 || len(s.slowResultsWithFastPeer(to, Downlink)) > 0
		return seemsSlow || !s.canProbe(from, to) || batch.tryAdd(p)
	})
	if p, shouldRepeat := s.findFastOutlier(); shouldRepeat && len(batch.probes) == 0 {
		s.outlierRetryCount++
		for d, host := range p.SenderAndReceiverHosts {
			s.resultsByHost[host][d] = slices.DeleteFunc(s.resultsByHost[host][d], func(x probeResult) bool { return x.Probe == p })
		}
		return []Probe{{p.SenderAndReceiverHosts, true}}, true
	}
	if len(batch.probes) == 0 {
		s.addLongProbes(&batch, false)
	}
	if len(batch.probes) > 0 {
		return batch.probes, true
	}
	s.addLongProbes(&batch, true)
	return batch.probes, false
}

// findFastOutlier returns the fastest probe so far, and whether the scan should
// repeat that probe as a long one. A repeat is needed if no long probe has
// confirmed the fast bandwidth, and most other probes look slow in comparison.
func (s *Scan) findFastOutlier() (p Probe, repeat bool) {
	var fastest probeResult
	fastMinusSlowCount := 0
	for _, samples := range s.resultsByHost {
		for _, x := range samples[Uplink] {
			switch {
			case x.bytesPerSecond < slowLinkBandwidthRatio*min(s.fastLinkRates[Uplink], s.fastLinkRates[Downlink]):
				fastMinusSlowCount--
			case x.IsLongProbe:
				return p, false
			default:
				fastMinusSlowCount++
			}
			if x.bytesPerSecond > fastest.bytesPerSecond {
				fastest = x
			}
		}
	}
	return fastest.Probe, fastMinusSlowCount < 0 && s.outlierRetryCount < maxLongProbesPerLink
}

// addLongProbes adds a long probe to batch for each link that is neither known
// to be fast nor proven slow. Each probe pairs the link with a fast host.
// background selects the hosts that are probed while training continues,
// instead of the other hosts.
func (s *Scan) addLongProbes(batch *concurrentProbes, background bool) {
	for host, h := range s.hosts {
		for _, d := range bothDirections {
			if h.ProbeInBackground != background || s.longProbeCounts[host][d] == maxLongProbesPerLink || s.isKnownFastOrSlow(host, d) {
				continue
			}
			for i := range s.hosts {
				p, partner := Probe{IsLongProbe: true}, (host+1+s.longProbeCounts[host][d]+i)%len(s.hosts)
				p.SenderAndReceiverHosts[d], p.SenderAndReceiverHosts[1-d] = host, partner
				if s.canProbe(host, partner) && s.bestRate(partner, 1-d) >= s.fastLinkThresholdRate(host, d) && batch.tryAdd(p) {
					s.longProbeCounts[host][d]++
					break
				}
			}
		}
	}
}

// bestRate returns the highest bandwidth, in bytes per second, that any probe
// has measured for a host's link in the direction d. It returns 0 if no probe
// has succeeded.
func (s *Scan) bestRate(host int, d Direction) (fastest float64) {
	for _, x := range s.resultsByHost[host][d] {
		fastest = max(fastest, x.bytesPerSecond)
	}
	return fastest
}

// medianFastRate returns the median bandwidth of the fast probes in the
// direction d: those that reach slowLinkBandwidthRatio of the fastest probe.
// The median keeps a single probe that is too fast from making the other links
// look slow.
func (s *Scan) medianFastRate(d Direction) float64 {
	var rates []float64
	for host, samples := range s.resultsByHost {
		for _, x := range samples[d] {
			if host != LeaderHostIndex || s.allowsDirectConnections {
				rates = append(rates, x.bytesPerSecond)
			}
		}
	}
	if len(rates) == 0 {
		return 0
	}
	slices.Sort(rates)
	first, _ := slices.BinarySearch(rates, slowLinkBandwidthRatio*rates[len(rates)-1])
	return rates[(first+len(rates)-1)/2]
}

// fastLinkRatesSeenFrom returns the bandwidths of the fast links, with which a host's
// link is compared. The two directions are swapped for the leader's host,
// because the leader receives what the workers send.
func (s *Scan) fastLinkRatesSeenFrom(host int) BandwidthByDirection {
	if host == LeaderHostIndex {
		return BandwidthByDirection{s.fastLinkRates[Downlink], s.fastLinkRates[Uplink]}
	}
	return s.fastLinkRates
}

func (s *Scan) fastLinkThresholdRate(host int, d Direction) float64 {
	return slowLinkBandwidthRatio * s.fastLinkRatesSeenFrom(host)[d]
}

func (s *Scan) isFast(host int, d Direction) bool {
	rate := s.bestRate(host, d)
	return rate > 0 && rate >= s.fastLinkThresholdRate(host, d)
}

// slowResultsWithFastPeer returns the evidence that a host's link is slow in
// the direction d: the link's probes whose other host is known to be fast. It
// returns nothing if any probe has shown the link to be fast.
func (s *Scan) slowResultsWithFastPeer(host int, d Direction) (found []probeResult) {
	for _, x := range s.resultsByHost[host][d] {
		if !s.isFast(host, d) && s.bestRate(x.SenderAndReceiverHosts[1-d], 1-d) >= s.fastLinkThresholdRate(host, d) {
			found = append(found, x)
		}
	}
	return found
}

// isKnownFastOrSlow reports whether a host's link is known to be fast, or proven
// slow, in the direction d. The probes of a slow link agree with each other,
// whereas those of a machine with busy CPUs scatter. So a link with scattered
// results stays unclassified until it has used up its long probes.
func (s *Scan) isKnownFastOrSlow(host int, d Direction) bool {
	slowResults, rate := s.slowResultsWithFastPeer(host, d), s.bestRate(host, d)
	if !slices.ContainsFunc(slowResults, func(x probeResult) bool { return x.IsLongProbe }) {
		return s.isFast(host, d)
	}
	if doubtful := rate > VerySlowLinkBandwidthRatio*s.fastLinkRatesSeenFrom(host)[d]; doubtful && s.longProbeCounts[host][d] < maxLongProbesPerLink {
		slowResults = slices.DeleteFunc(slowResults, func(x probeResult) bool { return maxRateRatioOfAgreeingProbes*x.bytesPerSecond < rate })
	}
	previous := s.hosts[host].PreviousScanResult
	return len(slowResults) >= 2 || previous.IsSlowIn(d) && withinFactor(previous.MeasuredRates[d], rate, maxRateRatioOfAgreeingProbes)
}

// Link returns the measured bandwidths of a host's network link. Call it once
// the scan is complete. A direction that the scan could not classify has the
// bandwidth 0.
func (s *Scan) Link(host int) Link {
	l := Link{TypicalFastLinkRates: s.fastLinkRatesSeenFrom(host)}
	for _, d := range bothDirections {
		if s.isKnownFastOrSlow(host, d) {
			l.MeasuredRates[d] = s.bestRate(host, d)
		}
	}
	return l
}
