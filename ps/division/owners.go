package division

import (
	"math"
	"slices"
)

// wholeWeight is about the sum of the owners' weights.
const wholeWeight = 1000

// Load is what a worker has computed in a step, and how fast it can send that.
type Load struct {
	Nodes   int
	Rows    float64         // the size of its rows of factors, relative to that of the sums
	Slower  TransferSeconds // by how many times the best link's time its own link takes longer
	Passive bool            // it cannot own chunks
}

// carried returns what the worker sends and receives as the owner of the part f, in sizes of the
// sums. nodes and rows are those of all workers.
func (s Load) carried(f, nodes, rows, receivers float64) (up, down float64) {
	k := float64(s.Nodes)
	up = k + s.Rows
	if f > 0 {
		up = float64(k*(1-f)) + float64((f+s.Rows)*receivers)
	}
	return up, float64((nodes-k)*f) + 1 - f + rows - s.Rows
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
	var nodes, rows, slower float64
	for _, s := range owners {
		nodes, rows = nodes+float64(s.Nodes), rows+s.Rows
		slower = max(slower, s.Slower.Up, s.Slower.Down)
	}
	parts, r := make([]float64, len(owners)), float64(receivers)
	fill := func(limit float64) (sum float64) { // the largest parts that stay within a limit
		for i, s := range owners {
			if s.Passive {
				continue
			}
			k := float64(s.Nodes)
			parts[i] = min(within(limit/(1+s.Slower.Up), k+float64(s.Rows*r), r-k), within(limit/(1+s.Slower.Down), 1+rows-s.Rows, nodes-k-1))
			sum += parts[i]
		}
		return sum
	}
	low, high := 0.0, float64((nodes+float64((1+rows)*(r+1)))*(1+slower))
	for range 24 {
		if mid := float64((low + high) / 2); fill(mid) >= 1 {
			high = mid
		} else {
			low = mid
		}
	}
	sum, weights := fill(high), make([]uint32, len(owners))
	for i, f := range parts {
		weights[i] = uint32(math.Ceil(wholeWeight * f / sum))
	}
	return weights
}

// within returns the largest f from 0 to 1 with base + slope·f ≤ limit, or 0.
func within(limit, base, slope float64) float64 {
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
	all, parts := 0.0, make([]float64, owners)
	for _, w := range weights {
		all += float64(w)
	}
	for i, w := range weights {
		parts[i] = float64(w) / all
	}
	return parts
}
