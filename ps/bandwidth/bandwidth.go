// Package bandwidth estimates the bandwidth of each machine's network link from
// probes between pairs of machines. It only chooses the probes and interprets
// their results; package protocol sends them.
//
// A probe measures the slower of two links, and a busy CPU can make the result
// slower still. So a link is credited with the bandwidth of its fastest probe.
// A link counts as slow only if two probes with fast machines were slow, one of
// them a long probe. Each [Scan] measures all links again, so a wrong result
// lasts only until the next scan.
//
// Gradient traffic cannot serve as probes. In an all-reduce all workers wait
// for the slowest link, so their timings blame the wrong machine, and a spare
// worker sends no gradients.
//
// Start reading at scan.go, where a Scan schedules the probes. Its result for
// each machine is a [Link] (bandwidth.go). probesize.go decides how much data a
// probe sends. The tests are in ps/bandwidth_test.go:
//
//	go test ./ps -run 'Scan|BusyCores|ClosedHost|CongestedLink'
package bandwidth

import (
	"cmp"
	"fmt"

	"convoy/internal/cluster/steptime"
)

const (
	// slowLinkBandwidthRatio is the fraction of the fast links' bandwidth below
	// which a network link counts as slow.
	slowLinkBandwidthRatio = 0.6
	// VerySlowLinkBandwidthRatio is the fraction of the fast links' bandwidth below which a
	// link counts as very slow. Busy CPUs are unlikely to explain such a low
	// result, and probing such a link takes a long time.
	VerySlowLinkBandwidthRatio = 0.125
	// maxNoiseRateRatio is the largest ratio between two bandwidth measurements
	// of one link that still counts as measurement noise.
	maxNoiseRateRatio = 1.3
)

// A Direction is the direction of traffic on a machine's network link, as seen
// from that machine.
type Direction int

const (
	// Uplink is the direction of the traffic that a machine sends.
	Uplink Direction = iota
	// Downlink is the direction of the traffic that a machine receives.
	Downlink
)

var bothDirections = [2]Direction{Uplink, Downlink}

// BandwidthByDirection holds a link's bandwidth in bytes per second, indexed by Direction.
// Zero means that the bandwidth is unknown.
type BandwidthByDirection [2]float64

func (r BandwidthByDirection) String() string {
	switch {
	case r[Downlink] == 0:
		return "sends " + steptime.FormatBandwidth(8*r[Uplink])
	case r[Uplink] == 0:
		return "receives " + steptime.FormatBandwidth(8*r[Downlink])
	}
	return fmt.Sprintf("sends %s and receives %s", steptime.FormatBandwidth(8*r[Uplink]), steptime.FormatBandwidth(8*r[Downlink]))
}

// A Link is the result of a bandwidth scan for one machine's network link.
type Link struct {
	MeasuredRates BandwidthByDirection
	// TypicalFastLinkRates is the typical bandwidth of the fast links in the same
	// scan, with which this link is compared.
	TypicalFastLinkRates BandwidthByDirection
	// ToleratedExtraSecondsPerByte is how many seconds longer a byte may take on
	// this link than on a fast link without slowing the job down. A link within
	// this tolerance does not count as slow, because small differences between
	// fast links mostly come from busy CPUs.
	ToleratedExtraSecondsPerByte float64
}

// IsSlowIn reports whether the link's bandwidth in the direction d is clearly
// lower than that of the fast links, by enough to slow the job down.
func (l Link) IsSlowIn(d Direction) bool {
	rate, fastRate := l.MeasuredRates[d], l.TypicalFastLinkRates[d]
	harmful := rate < VerySlowLinkBandwidthRatio*fastRate || 1/rate-1/fastRate > l.ToleratedExtraSecondsPerByte
	return rate > 0 && rate < slowLinkBandwidthRatio*fastRate && harmful
}

// IsSlow reports whether the link is clearly slower than the fast links in either
// direction.
func (l Link) IsSlow() bool { return l.IsSlowIn(Uplink) || l.IsSlowIn(Downlink) }

// RateForPlanning returns the bandwidth, in bytes per second, that planning should assume
// for the link in the direction d. That is the measured bandwidth for a slow
// link, and the common bandwidth of the fast links for any other link.
func (l Link) RateForPlanning(d Direction) float64 {
	if l.IsSlowIn(d) {
		return l.MeasuredRates[d]
	}
	return l.TypicalFastLinkRates[d]
}

// WithUnknownRatesFrom returns the link with its unknown bandwidths filled in from an
// earlier scan's result. The probes of a very slow link may never arrive, and a
// link with unknown bandwidth would count as fast.
func (l Link) WithUnknownRatesFrom(earlier Link) Link {
	for _, d := range bothDirections {
		l.MeasuredRates[d], l.TypicalFastLinkRates[d] = cmp.Or(l.MeasuredRates[d], earlier.MeasuredRates[d]), cmp.Or(l.TypicalFastLinkRates[d], earlier.TypicalFastLinkRates[d])
	}
	return l
}

// EqualWithinNoise reports whether the scan results l and o differ only by measurement
// noise.
func (l Link) EqualWithinNoise(o Link) bool {
	for _, d := range bothDirections {
		if l.IsSlowIn(d) != o.IsSlowIn(d) || !withinFactor(l.RateForPlanning(d), o.RateForPlanning(d), maxNoiseRateRatio) || !withinFactor(l.TypicalFastLinkRates[d], o.TypicalFastLinkRates[d], maxNoiseRateRatio) {
			return false
		}
	}
	return true
}

func withinFactor(a, b, factor float64) bool { return a <= factor*b && b <= factor*a }
