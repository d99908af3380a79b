package bandwidth

import "slices"

const (
	// Each host first sends to the next few hosts. Up to smallCluster hosts, every pair then has a probe.
	smallCluster, fewPartners = 9, 2
	// maxChecks limits the long probes of a link that seems slow.
	maxChecks = 3
	// After maxFailures, a host is probed only over the bus. Its link may have been congested, which
	// ends while the steps wait.
	maxFailures = 2
	// Two probes agree if they differ by at most the factor agreeWithin.
	agreeWithin = 1.1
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

type sample struct {
	Probe
	rate float64
}

// A Scan measures the links of some hosts once.
type Scan struct {
	hosts    []Host
	direct   bool
	queue    []Probe
	samples  [][2][]sample // by host and direction
	checks   [][2]int      // likewise: the long probes that were begun for it
	failed   []int         // by host: the probes that have failed
	repeated int           // outliers
	usual    Rates
}

// NewScan begins a scan. If direct is false, all gradients pass the leader, and so do all probes.
func NewScan(hosts []Host, direct bool) *Scan {
	s := &Scan{hosts: hosts, direct: direct, samples: make([][2][]sample, len(hosts)), checks: make([][2]int, len(hosts))}
	s.failed = make([]int, len(hosts))
	var ring []int
	for i, h := range hosts {
		if !h.Idle {
			ring = append(ring, i)
		}
	}
	partners := fewPartners
	if len(ring) <= smallCluster {
		partners = max(partners, len(ring)/2)
	}
	for shift := 1; shift < len(ring); shift++ {
		for i, from := range ring {
			if to := ring[(i+shift)%len(ring)]; s.connects(from, to) && (!direct || shift <= partners) {
				s.queue = append(s.queue, Probe{Hosts: [2]int{from, to}})
			}
		}
	}
	return s
}

func (s *Scan) connects(a, b int) bool {
	if max(s.failures(a), s.failures(b)) >= 2*maxFailures {
		return false
	}
	return a != b && (a == LeaderHost || b == LeaderHost || s.Direct(Probe{Hosts: [2]int{a, b}}))
}

// Direct reports whether a probe takes a direct connection. Otherwise one of its hosts is the leader's, and
// it takes the bus.
func (s *Scan) Direct(p Probe) bool {
	a, b := p.Hosts[Up], p.Hosts[Down]
	return s.direct && (s.hosts[a].Dialable || s.hosts[b].Dialable) && max(s.failures(a), s.failures(b)) < maxFailures
}

// Add takes the result of a probe in bytes per second.
func (s *Scan) Add(p Probe, rate float64) {
	for d, host := range p.Hosts {
		s.samples[host][d] = append(s.samples[host][d], sample{p, rate})
	}
}

// Fail notes that nothing of a probe has arrived.
func (s *Scan) Fail(p Probe) {
	s.failed[p.Hosts[Up]]++
	s.failed[p.Hosts[Down]]++
}

// failures returns how many probes of a worker's host have failed, or 0 if one has succeeded.
func (s *Scan) failures(host int) int {
	if host == LeaderHost || s.rate(host, Up)+s.rate(host, Down) > 0 {
		return 0
	}
	return s.failed[host]
}

// A wave has probes that can run at the same time, because no two use a link in the same direction.
type wave struct {
	probes []Probe
	used   [][2]bool
}

func (w *wave) add(p Probe) bool {
	from, to := &w.used[p.Hosts[Up]][Up], &w.used[p.Hosts[Down]][Down]
	if *from || *to {
		return false
	}
	*from, *to = true, true
	w.probes = append(w.probes, p)
	return true
}

// Next returns the probes to run together, once all earlier ones have ended. quiet says that no gradients
// may travel meanwhile. The scan is complete if there are none.
func (s *Scan) Next() (probes []Probe, quiet bool) {
	s.usual = Rates{s.usualRate(Up), s.usualRate(Down)}
	w := wave{used: make([][2]bool, len(s.hosts))}
	s.queue = slices.DeleteFunc(s.queue, func(p Probe) bool {
		from, to := p.Hosts[Up], p.Hosts[Down]
		seemsSlow := len(s.evidence(from, Up)) > 0 || len(s.evidence(to, Down)) > 0
		return seemsSlow || !s.connects(from, to) || w.add(p)
	})
	if p, doubted := s.outlier(); doubted && len(w.probes) == 0 {
		s.repeated++
		for d, host := range p.Hosts {
			s.samples[host][d] = slices.DeleteFunc(s.samples[host][d], func(x sample) bool { return x.Probe == p })
		}
		return []Probe{{p.Hosts, true}}, true
	}
	if len(w.probes) == 0 {
		s.check(&w, false)
	}
	if len(w.probes) > 0 {
		return w.probes, true
	}
	s.check(&w, true)
	return w.probes, false
}

// outlier returns the fastest probe, and whether it should be repeated: it was short, and makes most
// others seem slow.
func (s *Scan) outlier() (p Probe, doubted bool) {
	var fastest sample
	balance := 0
	for _, samples := range s.samples {
		for _, x := range samples[Up] {
			switch {
			case x.rate < slowBelow*min(s.usual[Up], s.usual[Down]):
				balance--
			case x.Long:
				return p, false
			default:
				balance++
			}
			if x.rate > fastest.rate {
				fastest = x
			}
		}
	}
	return fastest.Probe, balance < 0 && s.repeated < maxChecks
}

// check adds long probes for the links that are neither fast nor proven slow, each with a fast partner.
func (s *Scan) check(w *wave, idle bool) {
	for host, h := range s.hosts {
		for _, d := range directions {
			if h.Idle != idle || s.checks[host][d] == maxChecks || s.decided(host, d) {
				continue
			}
			for i := range s.hosts {
				p, partner := Probe{Long: true}, (host+1+s.checks[host][d]+i)%len(s.hosts)
				p.Hosts[d], p.Hosts[1-d] = host, partner
				if s.connects(host, partner) && s.rate(partner, 1-d) >= s.fastFrom(host, d) && w.add(p) {
					s.checks[host][d]++
					break
				}
			}
		}
	}
}

// rate returns the fastest probe of a link.
func (s *Scan) rate(host int, d Direction) (fastest float64) {
	for _, x := range s.samples[host][d] {
		fastest = max(fastest, x.rate)
	}
	return fastest
}

// usualRate returns the median of the workers' fast probes. One probe that is too fast does not make the
// other links seem slow.
func (s *Scan) usualRate(d Direction) float64 {
	var rates []float64
	for host, samples := range s.samples {
		for _, x := range samples[d] {
			if host != LeaderHost || s.direct {
				rates = append(rates, x.rate)
			}
		}
	}
	if len(rates) == 0 {
		return 0
	}
	slices.Sort(rates)
	first, _ := slices.BinarySearch(rates, slowBelow*rates[len(rates)-1])
	return rates[(first+len(rates)-1)/2]
}

// usualFor returns the rates with which a host is compared. The leader receives what workers send.
func (s *Scan) usualFor(host int) Rates {
	if host == LeaderHost {
		return Rates{s.usual[Down], s.usual[Up]}
	}
	return s.usual
}

func (s *Scan) fastFrom(host int, d Direction) float64 { return slowBelow * s.usualFor(host)[d] }

func (s *Scan) fast(host int, d Direction) bool {
	rate := s.rate(host, d)
	return rate > 0 && rate >= s.fastFrom(host, d)
}

// evidence returns the probes that were slow although the other host is fast.
func (s *Scan) evidence(host int, d Direction) (found []sample) {
	for _, x := range s.samples[host][d] {
		if !s.fast(host, d) && s.rate(x.Hosts[1-d], 1-d) >= s.fastFrom(host, d) {
			found = append(found, x)
		}
	}
	return found
}

// decided reports whether a link is fast, or proven slow. The probes of a slow link agree, and those of a
// busy machine scatter, so that gets more chances.
func (s *Scan) decided(host int, d Direction) bool {
	against, rate := s.evidence(host, d), s.rate(host, d)
	if !slices.ContainsFunc(against, func(x sample) bool { return x.Long }) {
		return s.fast(host, d)
	}
	if doubtful := rate > VerySlowRatio*s.usualFor(host)[d]; doubtful && s.checks[host][d] < maxChecks {
		against = slices.DeleteFunc(against, func(x sample) bool { return agreeWithin*x.rate < rate })
	}
	before := s.hosts[host].PreviousLink
	return len(against) >= 2 || before.SlowIn(d) && near(before.Rates[d], rate, agreeWithin)
}

// Link returns the result for a host, once the scan is complete.
func (s *Scan) Link(host int) Link {
	l := Link{FastLinkRates: s.usualFor(host)}
	for _, d := range directions {
		if s.decided(host, d) {
			l.Rates[d] = s.rate(host, d)
		}
	}
	return l
}
