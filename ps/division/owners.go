package division

import (
	"math"
	"slices"
)

// totalOwnerWeight is about the sum of the owners' weights.
const totalOwnerWeight = 1000

// Load is what a worker has computed in a step, and how fast it can send that.
type Load struct {
	Nodes           int
	Rows            float64         // the size of its rows of factors, relative to that of the sums
	ExtraTimeRatio  TransferSeconds // by how many times the best link's time its own link takes longer
	CannotOwnChunks bool            // it cannot own chunks
}

// traffic returns what the worker sends and receives as the owner of the part f, in sizes of the
// sums. nodes and rows are those of all workers.
func (l Load) traffic(f, allPartials, allFactors, receivers float64) (up, down float64) {
	k := float64(l.Nodes)
	up = k + l.Rows
	if f > 0 {
		up = float64(k*(1-f)) + float64((f+l.Rows)*receivers)
	}
	return up, float64((allPartials-k)*f) + 1 - f + allFactors - l.Rows
}

// OwnerWeights returns how much of the sums each owner should add so that the busiest link takes
// least time, or nil if equal parts do. receivers are the other processes that get the gradient. One
// owner at least must not be passive.
//
// In sizes of the sums, an owner of the part f with k of all K nodes sends k(1−f) to the other
// owners, and f and its rows to each receiver. It receives (K−k)f, and the rest of the gradient.
func OwnerWeights(owners []Load, receivers int) []uint32 {
	if !slices.ContainsFunc(owners, func(s Load) bool { return s != owners[0] }) {
		return nil
	}
	var allPartials, allFactors, slower float64
	for _, s := range owners {
		allPartials, allFactors = allPartials+float64(s.Nodes), allFactors+s.Rows
		slower = max(slower, s.ExtraTimeRatio.Up, s.ExtraTimeRatio.Down)
	}
	fractions, r := make([]float64, len(owners)), float64(receivers)
	fill := func(limit float64) (sum float64) { // the largest parts that stay within a limit
		for i, s := range owners {
			if s.CannotOwnChunks {
				continue
			}
			k := float64(s.Nodes)
			fractions[i] = min(maxFractionWithin(limit/(1+s.ExtraTimeRatio.Up), k+float64(s.Rows*r), r-k), maxFractionWithin(limit/(1+s.ExtraTimeRatio.Down), 1+allFactors-s.Rows, allPartials-k-1))
			sum += fractions[i]
		}
		return sum
	}
	low, high := 0.0, float64((allPartials+float64((1+allFactors)*(r+1)))*(1+slower))
	for range 24 {
		if mid := float64((low + high) / 2); fill(mid) >= 1 {
			high = mid
		} else {
			low = mid
		}
	}
	sum, weights := fill(high), make([]uint32, len(owners))
	for i, f := range fractions {
		weights[i] = uint32(math.Ceil(totalOwnerWeight * f / sum))
	}
	return weights
}

// maxFractionWithin returns the largest f from 0 to 1 with base + slope·f ≤ limit, or 0.
func maxFractionWithin(limit, base, slope float64) float64 {
	switch {
	case base+slope <= limit:
		return 1
	case slope <= 0:
		return 0
	}
	return max(0, (limit-base)/slope)
}

// OwnerFractions returns the part of the sums that each of some owners adds. weights may be nil.
func OwnerFractions(weights []uint32, owners int) []float64 {
	if weights == nil {
		weights = slices.Repeat([]uint32{1}, owners)
	}
	all, fractions := 0.0, make([]float64, owners)
	for _, w := range weights {
		all += float64(w)
	}
	for i, w := range weights {
		fractions[i] = float64(w) / all
	}
	return fractions
}
