package division

import (
	"math"
	"slices"
)

// totalChunkOwnerWeight is the approximate sum of the integer weights of an
// all-reduce's chunk owners. So an owner's fraction of the gradient has a
// resolution of 0.1 %.
const totalChunkOwnerWeight = 1000

// LinkLoad describes how much gradient data one worker produces in a step, and how
// fast the worker's link is. It determines how much of an all-reduce the worker
// should sum.
type LinkLoad struct {
	// PartialGradientCount is the number of partial gradients that the worker computes in a
	// step.
	PartialGradientCount int
	// GradientFactorsToDenseRatio is the size of the worker's gradient factors (the per-example inputs
	// and output gradients of large fully connected layers), divided by the
	// size of the dense gradient.
	GradientFactorsToDenseRatio float64
	// ExtraTransferTimeRatio is the extra transfer time of the worker's link, as a
	// multiple of the fastest link's time. Zero means equally fast, and 1 means
	// that a transfer takes twice as long.
	ExtraTransferTimeRatio LinkTransferSeconds
	// CannotOwnChunks is true if the worker cannot sum chunks in an all-reduce,
	// for example because it accepts no connections.
	CannotOwnChunks bool
}

// relativeTraffic returns how much the worker sends and receives in one
// all-reduce, in multiples of the dense gradient's size, if the worker sums
// ownedFraction of the gradient. totalPartials and totalFactorSize are the
// totals over all workers.
func (l LinkLoad) relativeTraffic(ownedFraction, totalPartials, totalFactorSize, receivers float64) (up, down float64) {
	k := float64(l.PartialGradientCount)
	up = k + l.GradientFactorsToDenseRatio
	if ownedFraction > 0 {
		up = float64(k*(1-ownedFraction)) + float64((ownedFraction+l.GradientFactorsToDenseRatio)*receivers)
	}
	return up, float64((totalPartials-k)*ownedFraction) + 1 - ownedFraction + totalFactorSize - l.GradientFactorsToDenseRatio
}

// ChunkOwnerWeights returns the relative share of the gradient that each chunk owner
// should sum in an all-reduce, so that the busiest link takes the least time.
// It returns nil if all owners have the same load, which means equal shares.
// receiverCount is the number of other processes that receive the gradient. At
// least one owner must be able to own chunks.
//
// Traffic is measured in multiples of the dense gradient's size. An owner of
// the fraction f that computes k of all K partial gradients sends k(1−f) to the
// other owners, and sends f and its own factors to each receiver. It receives
// (K−k)f, and the rest of the summed gradient.
func ChunkOwnerWeights(owners []LinkLoad, receiverCount int) []uint32 {
	if !slices.ContainsFunc(owners, func(s LinkLoad) bool { return s != owners[0] }) {
		return nil
	}
	var allPartials, allFactors, slower float64
	for _, s := range owners {
		allPartials, allFactors = allPartials+float64(s.PartialGradientCount), allFactors+s.GradientFactorsToDenseRatio
		slower = max(slower, s.ExtraTransferTimeRatio.Up, s.ExtraTransferTimeRatio.Down)
	}
	fractions, r := make([]float64, len(owners)), float64(receiverCount)
	// fill gives each chunk owner the largest fraction of the gradient that
	// keeps its transfer time within limit, and returns the sum of the
	// fractions.
	fill := func(limit float64) (sum float64) {
		for i, s := range owners {
			if s.CannotOwnChunks {
				continue
			}
			k := float64(s.PartialGradientCount)
			fractions[i] = min(maxFractionWithinLinearLimit(limit/(1+s.ExtraTransferTimeRatio.Up), k+float64(s.GradientFactorsToDenseRatio*r), r-k), maxFractionWithinLinearLimit(limit/(1+s.ExtraTransferTimeRatio.Down), 1+allFactors-s.GradientFactorsToDenseRatio, allPartials-k-1))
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
		weights[i] = uint32(math.Ceil(totalChunkOwnerWeight * f / sum))
	}
	return weights
}

// maxFractionWithinLinearLimit returns the largest f between 0 and 1 for which base +
// slope·f ≤ limit. It returns 0 if there is none, or if slope is not positive
// and f = 1 exceeds the limit.
func maxFractionWithinLinearLimit(limit, base, slope float64) float64 {
	switch {
	case base+slope <= limit:
		return 1
	case slope <= 0:
		return 0
	}
	return max(0, (limit-base)/slope)
}

// ChunkOwnerFractions converts the weights of an all-reduce's chunk owners to the
// fraction of the gradient that each owner sums. Nil weights mean equal
// fractions for ownerCount owners.
func ChunkOwnerFractions(weights []uint32, ownerCount int) []float64 {
	if weights == nil {
		weights = slices.Repeat([]uint32{1}, ownerCount)
	}
	all, fractions := 0.0, make([]float64, ownerCount)
	for _, w := range weights {
		all += float64(w)
	}
	for i, w := range weights {
		fractions[i] = float64(w) / all
	}
	return fractions
}
