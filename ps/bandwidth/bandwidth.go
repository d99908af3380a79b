// Package bandwidth finds the bandwidth of each machine's link, from probes between pairs of machines.
// It only decides; package protocol sends the probes.
//
// A probe shows the slower of two links, and a busy core can make it slower still. So a link has the
// bandwidth of its fastest probe. It counts as slow only if two probes with fast machines were slow, one
// of them a long one. Each Scan measures all links again, so an error does not outlast it.
//
// The gradients cannot serve as probes. In an all-reduce all workers wait for the slowest link, so
// their times blame the wrong machine, and a spare sends none.
package bandwidth

import (
	"cmp"
	"fmt"

	"convoy/cluster/steptime"
)

const (
	// slowLinkRatio is the share of the usual bandwidth below which a link is slow.
	slowLinkRatio = 0.6
	// VerySlowRatio is the share below which busy cores are an unlikely cause, and probes take long.
	VerySlowRatio = 0.125
	// Two measurements of one link differ by at most the factor noise.
	maxNoiseFactor = 1.3
)

// A Direction is seen from the machine that has the link.
type Direction int

// These are the directions.
const (
	Up Direction = iota
	Down
)

var bothDirections = [2]Direction{Up, Down}

// Rates has the bytes per second of each Direction, 0 where they are unknown.
type Rates [2]float64

func (r Rates) String() string {
	switch {
	case r[Down] == 0:
		return "sends " + steptime.Rate(8*r[Up])
	case r[Up] == 0:
		return "receives " + steptime.Rate(8*r[Down])
	}
	return fmt.Sprintf("sends %s and receives %s", steptime.Rate(8*r[Up]), steptime.Rate(8*r[Down]))
}

// A Link is what a Scan has found of one machine.
type Link struct {
	Rates         Rates
	FastLinkRates Rates // of the fast links in that scan
	// ToleratedSecondsPerByte is how many more seconds a byte may take than on a fast link without harm to the job. Small
	// differences between fast links mostly come from busy cores.
	ToleratedSecondsPerByte float64
}

// SlowIn reports whether a direction is clearly slower than that of the fast links.
func (l Link) SlowIn(d Direction) bool {
	rate, fastRate := l.Rates[d], l.FastLinkRates[d]
	harmful := rate < VerySlowRatio*fastRate || 1/rate-1/fastRate > l.ToleratedSecondsPerByte
	return rate > 0 && rate < slowLinkRatio*fastRate && harmful
}

// Slow reports whether either direction is slow.
func (l Link) Slow() bool { return l.SlowIn(Up) || l.SlowIn(Down) }

// Rate returns the bytes per second to plan with. All links that are not slow count as equal.
func (l Link) Rate(d Direction) float64 {
	if l.SlowIn(d) {
		return l.Rates[d]
	}
	return l.FastLinkRates[d]
}

// WithFallback fills in what a scan has not found from an earlier result. The probes of a very slow link may never
// arrive, and an unknown link would count as fast.
func (l Link) WithFallback(earlier Link) Link {
	for _, d := range bothDirections {
		l.Rates[d], l.FastLinkRates[d] = cmp.Or(l.Rates[d], earlier.Rates[d]), cmp.Or(l.FastLinkRates[d], earlier.FastLinkRates[d])
	}
	return l
}

// Resembles reports whether noise explains the difference from another result.
func (l Link) Resembles(o Link) bool {
	for _, d := range bothDirections {
		if l.SlowIn(d) != o.SlowIn(d) || !withinFactor(l.Rate(d), o.Rate(d), maxNoiseFactor) || !withinFactor(l.FastLinkRates[d], o.FastLinkRates[d], maxNoiseFactor) {
			return false
		}
	}
	return true
}

func withinFactor(a, b, factor float64) bool { return a <= factor*b && b <= factor*a }
