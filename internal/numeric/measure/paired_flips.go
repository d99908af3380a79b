package measure

import (
	"maps"
	"slices"
)

// A distribution gives the probabilities of a sum of gains that have random signs.
type distribution struct {
	lowest int       // the sum of p[0]
	p      []float64 // of lowest, lowest + 2, and so on
}

// negligible is the probability below which the tails are cut off. The work then grows with the
// standard deviation and not with the range, so the test stays exact for millions of examples.
const negligible = 1e-150

// signFlips returns the distribution of the total gain if each group's gain is as likely to have the
// other sign. The groups with gains of one size add a binomial distribution.
func signFlips(groups []PairedGroup) distribution {
	counts := map[int]int{}
	for _, g := range groups {
		if g.Gain != 0 {
			counts[max(g.Gain, -g.Gain)]++
		}
	}
	d := distribution{p: []float64{1}}
	for _, size := range slices.Sorted(maps.Keys(counts)) {
		signs := binomial(counts[size])
		sum := distribution{d.lowest + size*signs.lowest, make([]float64, len(d.p)+size*(len(signs.p)-1))}
		for k, weight := range signs.p {
			shifted := sum.p[k*size:][:len(d.p)]
			for i, p := range d.p {
				shifted[i] += float64(weight * p)
			}
		}
		d = sum.trimmed()
	}
	return d
}

// binomial returns the distribution of the sum of n random signs.
func binomial(n int) distribution {
	p := make([]float64, n+1)
	total, weight := 0.0, 1.0
	for k := n / 2; k >= 0 && weight >= negligible; k-- {
		p[k], p[n-k] = weight, weight
		weight = weight * float64(k) / float64(n-k+1)
	}
	for _, weight := range p {
		total += weight
	}
	for k := range p {
		p[k] /= total
	}
	return distribution{-n, p}.trimmed()
}

func (d distribution) trimmed() distribution {
	cut := slices.IndexFunc(d.p, func(p float64) bool { return p >= negligible })
	return distribution{d.lowest + 2*cut, d.p[cut : len(d.p)-cut]}
}

// twoSided returns the probability of a sum that is at least this far from 0.
func (d distribution) twoSided(distance int) float64 {
	tail := 0.0
	for i := 0; i < len(d.p) && d.lowest+2*i <= -distance; i++ {
		tail += d.p[i]
	}
	return min(1, 2*tail)
}

// criticalSum returns the distance from 0 that lies between the significant sums and the others.
func (d distribution) criticalSum() int {
	tail, i := d.p[0], 0
	for 2*tail <= SignificanceLevel {
		i++
		tail += d.p[i]
	}
	return 1 - (d.lowest + 2*i)
}
