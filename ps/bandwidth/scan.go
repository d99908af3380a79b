package bandwidth

import "slices"

const (
	// Each host first sends to the next few hosts. Up to maxHostsForAllPairs hosts, every pair then has a probe.
	maxHostsForAllPairs, minProbePartners = 9, 2
	// maxLongProbes limits the long probes of a link that seems slow.
	maxLongProbes = 3
	// After maxDirectFailures, a host is probed only over the bus. Its link may have been congested, which
	// ends while the steps wait.
	maxDirectFailures = 2
	// Two probes agree if they differ by at most the factor probeAgreementFactor.
	probeAgreementFactor = 1.1
)

// LeaderHost is the index of the leader's machine among the hosts of a Scan.
const LeaderHost = 0

// A Host is a machine.
type Host struct {
	Dialable     bool // others can dial it
	PreviousLink Link // of the last scan, which one long probe can confirm
	// Idle says that its link was very slow and carries no gradients. Its probes come last, and need
	// no quiet network.
	Idle bool
}

// A Probe measures the path between two hosts.
type Probe struct {
	Hosts [2]int // the sender uses its link Up, and the receiver Down
	Long  bool   // it decides whether a link is slow
}

type probeResult struct {
	Probe
	bytesPerSecond float64
}

// A Scan measures the links of some hosts once.
type Scan struct {
	hosts            []Host
	allowsDirect     bool
	pendingProbes    []Probe
	resultsByHost    [][2][]probeResult // by host and direction
	longProbeCounts  [][2]int           // likewise: the long probes that were begun for it
	failuresByHost   []int              // by host: the probes that have failed
	repeatedOutliers int                // outliers
	fastLinkRates    Rates
}

// NewScan begins a scan. If direct is false, all gradients pass the leader, and so do all probes.
func NewScan(hosts []Host, allowsDirect bool) *Scan {
	s := &Scan{hosts: hosts, allowsDirect: allowsDirect, resultsByHost: make([][2][]probeResult, len(hosts)), longProbeCounts: make([][2]int, len(hosts))}
	s.failuresByHost = make([]int, len(hosts))
	var ring []int
	for i, h := range hosts {
		if !h.Idle {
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
				s.pendingProbes = append(s.pendingProbes, Probe{Hosts: [2]int{from, to}})
			}
		}
	}
	return s
}

func (s *Scan) canProbe(a, b int) bool {
	if max(s.failuresWithoutSuccess(a), s.failuresWithoutSuccess(b)) >= 2*maxDirectFailures {
		return false
	}
	return a != b && (a == LeaderHost || b == LeaderHost || s.Direct(Probe{Hosts: [2]int{a, b}}))
}

// Direct reports whether a probe takes a direct connection. Otherwise one of its hosts is the leader's, and
// it takes the bus.
func (s *Scan) Direct(p Probe) bool {
	a, b := p.Hosts[Up], p.Hosts[Down]
	return s.allowsDirect && (s.hosts[a].Dialable || s.hosts[b].Dialable) && max(s.failuresWithoutSuccess(a), s.failuresWithoutSuccess(b)) < maxDirectFailures
}

// Add takes the result of a probe in bytes per second.
func (s *Scan) Add(p Probe, rate float64) {
	for d, host := range p.Hosts {
		s.resultsByHost[host][d] = append(s.resultsByHost[host][d], probeResult{p, rate})
	}
}

// Fail notes that nothing of a probe has arrived.
func (s *Scan) Fail(p Probe) {
	s.failuresByHost[p.Hosts[Up]]++
	s.failuresByHost[p.Hosts[Down]]++
}

// failuresWithoutSuccess returns how many probes of a worker's host have failed, or 0 if one has succeeded.
func (s *Scan) failuresWithoutSuccess(host int) int {
	if host == LeaderHost || s.bestRate(host, Up)+s.bestRate(host, Down) > 0 {
		return 0
	}
	return s.failuresByHost[host]
}

// A concurrentProbes has probes that can run at the same time, because no two use a link in the same direction.
type concurrentProbes struct {
	probes    []Probe
	linkInUse [][2]bool
}

func (c *concurrentProbes) tryAdd(p Probe) bool {
	from, to := &c.linkInUse[p.Hosts[Up]][Up], &c.linkInUse[p.Hosts[Down]][Down]
	if *from || *to {
		return false
	}
	*from, *to = true, true
	c.probes = append(c.probes, p)
	return true
}

// Next returns the probes to run together, once all earlier ones have ended. quiet says that no gradients
// may travel meanwhile. The scan is complete if there are none.
func (s *Scan) Next() (probes []Probe, quiet bool) {
	s.fastLinkRates = Rates{s.medianFastRate(Up), s.medianFastRate(Down)}
	batch := concurrentProbes{linkInUse: make([][2]bool, len(s.hosts))}
	s.pendingProbes = slices.DeleteFunc(s.pendingProbes, func(p Probe) bool {
		from, to := p.Hosts[Up], p.Hosts[Down]
		seemsSlow := len(s.slowResultsWithFastPeer(from, Up)) > 0 || len(s.slowResultsWithFastPeer(to, Down)) > 0
		return seemsSlow || !s.canProbe(from, to) || batch.tryAdd(p)
	})
	if p, doubted := s.findFastOutlier(); doubted && len(batch.probes) == 0 {
		s.repeatedOutliers++
		for d, host := range p.Hosts {
			s.resultsByHost[host][d] = slices.DeleteFunc(s.resultsByHost[host][d], func(x probeResult) bool { return x.Probe == p })
		}
		return []Probe{{p.Hosts, true}}, true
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

// findFastOutlier returns the fastest probe, and whether it should be repeated: it was short, and makes most
// others seem slow.
func (s *Scan) findFastOutlier() (p Probe, repeat bool) {
	var fastest probeResult
	balance := 0
	for _, samples := range s.resultsByHost {
		for _, x := range samples[Up] {
			switch {
			case x.bytesPerSecond < slowLinkRatio*min(s.fastLinkRates[Up], s.fastLinkRates[Down]):
				balance--
			case x.Long:
				return p, false
			default:
				balance++
			}
			if x.bytesPerSecond > fastest.bytesPerSecond {
				fastest = x
			}
		}
	}
	return fastest.Probe, balance < 0 && s.repeatedOutliers < maxLongProbes
}

// addLongProbes adds long probes for the links that are neither fast nor proven slow, each with a fast partner.
func (s *Scan) addLongProbes(batch *concurrentProbes, background bool) {
	for host, h := range s.hosts {
		for _, d := range bothDirections {
			if h.Idle != background || s.longProbeCounts[host][d] == maxLongProbes || s.isClassified(host, d) {
				continue
			}
			for i := range s.hosts {
				p, partner := Probe{Long: true}, (host+1+s.longProbeCounts[host][d]+i)%len(s.hosts)
				p.Hosts[d], p.Hosts[1-d] = host, partner
				if s.canProbe(host, partner) && s.bestRate(partner, 1-d) >= s.minFastRate(host, d) && batch.tryAdd(p) {
					s.longProbeCounts[host][d]++
					break
				}
			}
		}
	}
}

// bestRate returns the fastest probe of a link.
func (s *Scan) bestRate(host int, d Direction) (fastest float64) {
	for _, x := range s.resultsByHost[host][d] {
		fastest = max(fastest, x.bytesPerSecond)
	}
	return fastest
}

// medianFastRate returns the median of the workers' fast probes. One probe that is too fast does not make the
// other links seem slow.
func (s *Scan) medianFastRate(d Direction) float64 {
	var rates []float64
	for host, samples := range s.resultsByHost {
		for _, x := range samples[d] {
			if host != LeaderHost || s.allowsDirect {
				rates = append(rates, x.bytesPerSecond)
			}
		}
	}
	if len(rates) == 0 {
		return 0
	}
	slices.Sort(rates)
	first, _ := slices.BinarySearch(rates, slowLinkRatio*rates[len(rates)-1])
	return rates[(first+len(rates)-1)/2]
}

// referenceRates returns the rates with which a host is compared. The leader receives what workers send.
func (s *Scan) referenceRates(host int) Rates {
	if host == LeaderHost {
		return Rates{s.fastLinkRates[Down], s.fastLinkRates[Up]}
	}
	return s.fastLinkRates
}

func (s *Scan) minFastRate(host int, d Direction) float64 {
	return slowLinkRatio * s.referenceRates(host)[d]
}

func (s *Scan) isFast(host int, d Direction) bool {
	rate := s.bestRate(host, d)
	return rate > 0 && rate >= s.minFastRate(host, d)
}

// slowResultsWithFastPeer returns the probes that were slow although the other host is fast.
func (s *Scan) slowResultsWithFastPeer(host int, d Direction) (found []probeResult) {
	for _, x := range s.resultsByHost[host][d] {
		if !s.isFast(host, d) && s.bestRate(x.Hosts[1-d], 1-d) >= s.minFastRate(host, d) {
			found = append(found, x)
		}
	}
	return found
}

// isClassified reports whether a link is fast, or proven slow. The probes of a slow link agree, and those of a
// busy machine scatter, so that gets more chances.
func (s *Scan) isClassified(host int, d Direction) bool {
	slowResults, rate := s.slowResultsWithFastPeer(host, d), s.bestRate(host, d)
	if !slices.ContainsFunc(slowResults, func(x probeResult) bool { return x.Long }) {
		return s.isFast(host, d)
	}
	if doubtful := rate > VerySlowRatio*s.referenceRates(host)[d]; doubtful && s.longProbeCounts[host][d] < maxLongProbes {
		slowResults = slices.DeleteFunc(slowResults, func(x probeResult) bool { return probeAgreementFactor*x.bytesPerSecond < rate })
	}
	previous := s.hosts[host].PreviousLink
	return len(slowResults) >= 2 || previous.SlowIn(d) && withinFactor(previous.Rates[d], rate, probeAgreementFactor)
}

// Link returns the result for a host, once the scan is complete.
func (s *Scan) Link(host int) Link {
	l := Link{FastLinkRates: s.referenceRates(host)}
	for _, d := range bothDirections {
		if s.isClassified(host, d) {
			l.Rates[d] = s.bestRate(host, d)
		}
	}
	return l
}
