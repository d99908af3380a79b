package state

import (
	"bytes"
	"fmt"
	"slices"

	"convoy/api"
	"convoy/gradient"
	"convoy/internal/cluster/bus"
	"convoy/internal/numeric/floats"
)

// A rangeAssembler reassembles a gradient from ranges of any length, which many
// workers send in an all-reduce. Ranges may overlap, because a restarted
// all-reduce may use other chunk boundaries. Each element is written only once.
// The TrainState owns the rangeAssembler.
type rangeAssembler struct {
	buffer *floats.Buffer
	// missingRanges lists the ranges of gradient elements that have not arrived
	// yet, in ascending order.
	missingRanges []gradient.Span
}

func newRangeAssembler(floatCount int) *rangeAssembler {
	return &rangeAssembler{buffer: floats.GetBuffer(floatCount), missingRanges: []gradient.Span{{First: 0, End: floatCount}}}
}

// firstGapIndexAtOrAfter returns the index of the first missing range of the gradient
// that contains the given element or lies after it.
func (a *rangeAssembler) firstGapIndexAtOrAfter(element int) int {
	i, _ := slices.BinarySearchFunc(a.missingRanges, element+1, func(s gradient.Span, end int) int { return s.End - end })
	return i
}

// hasRange reports whether the gradient's elements [first, end) have all
// arrived.
func (a *rangeAssembler) hasRange(first, end int) bool {
	i := a.firstGapIndexAtOrAfter(first)
	return i == len(a.missingRanges) || a.missingRanges[i].First >= end
}

// addRange copies data into the gradient at the given offset, skipping the elements
// that have already arrived. It reports whether any element was new.
func (a *rangeAssembler) addRange(offset int, data []float32) (isNew bool) {
	end := offset + len(data)
	for ; !a.hasRange(offset, end); isNew = true {
		i := a.firstGapIndexAtOrAfter(offset)
		s := a.missingRanges[i]
		low, high := max(offset, s.First), min(end, s.End)
		copy(a.buffer.Floats[low:high], data[low-offset:])
		rest := slices.DeleteFunc([]gradient.Span{{First: s.First, End: low}, {First: high, End: s.End}},
			func(s gradient.Span) bool { return s.First == s.End })
		a.missingRanges = slices.Replace(a.missingRanges, i, i+1, rest...)
	}
	return isNew
}

// AddReducedChunk buffers a range of the averaged gradient that a worker has broadcast
// in an all-reduce, or returns the reason to reject it. A range that arrives
// twice changes nothing, and returns bus.DuplicateOrUnneeded.
func (ts *TrainState) AddReducedChunk(p *api.Part, data []float32) error {
	if err := ts.checkRecipeAndStep(p.RecipeHash, p.Step); err != nil {
		return err
	}
	t := int(p.Step)
	n := ts.GradientLen(t)
	switch {
	case t == ts.step && !bytes.Equal(p.Chain, ts.chainHash[:]):
		return bus.WrongChainHash
	case len(data) == 0 || p.First > uint64(n) || len(data) > n-int(p.First):
		return fmt.Errorf("%d floats at %d of gradient %d, which has %d", len(data), p.First, t, n)
	}
	in := ts.getOrCreateIncomingGradient(t)
	if in.allReduceChunks == nil {
		in.allReduceChunks = newRangeAssembler(n)
	}
	if !in.allReduceChunks.addRange(int(p.First), data) {
		return bus.DuplicateOrUnneeded
	}
	if t == ts.step {
		ts.optimizer.Arrived(ts.gradientVector(in.allReduceChunks.buffer.Floats), in.allReduceChunks.hasRange)
	}
	return nil
}

// HasReducedChunks reports whether any all-reduce chunk of the current step's gradient
// has arrived.
func (ts *TrainState) HasReducedChunks() bool {
	in := ts.incomingByStep[ts.step]
	return in != nil && in.allReduceChunks != nil
}

// HasIncompleteReducedGradient reports whether some all-reduce chunks of the current step's
// gradient have arrived, and others are still missing.
func (ts *TrainState) HasIncompleteReducedGradient() bool {
	return ts.HasReducedChunks() && len(ts.incomingByStep[ts.step].allReduceChunks.missingRanges) > 0
}

// SetGradientFromBatchSum buffers the current step's complete gradient, which it computes by
// averaging the sum over all micro-batches. A worker that computes the entire
// batch calls it instead of receiving the gradient.
func (ts *TrainState) SetGradientFromBatchSum(sum []float32) {
	mean := floats.GetBuffer(len(sum))
	// The result of the check for NaN and Inf is ignored, because the
	// leader checks the gradient.
	ts.AverageGradientRange(mean.Floats, 0, func(dst []float32, first int) { copy(dst, sum[first:]) })
	ts.getOrCreateIncomingGradient(ts.step).allReduceChunks = &rangeAssembler{buffer: mean}
}

// TakeReducedGradient returns the current step's gradient if all its all-reduce chunks
// have arrived, and removes it from the buffer. Otherwise it returns nil. The
// returned gradient has no ledger row yet.
func (ts *TrainState) TakeReducedGradient() *Gradient {
	if !ts.HasReducedChunks() || ts.HasIncompleteReducedGradient() {
		return nil
	}
	b := ts.incomingByStep[ts.step].allReduceChunks.buffer
	ts.DropReducedChunks()
	return &Gradient{Data: b.Floats, Buffer: b}
}

// DropReducedChunks discards the all-reduce chunks that have arrived for the current
// step's gradient.
func (ts *TrainState) DropReducedChunks() {
	if ts.HasReducedChunks() {
		ts.incomingByStep[ts.step].allReduceChunks = nil
	}
}
