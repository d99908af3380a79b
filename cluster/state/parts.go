package state

import (
	"bytes"
	"fmt"
	"slices"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/gradient"
	"convoy/internal/numeric/floats"
)

// parts joins a gradient from ranges of any length, which many workers send. Ranges may
// overlap, because another plan cuts elsewhere. An element is written only once.
type parts struct {
	buffer  *floats.Buffer
	missing []gradient.Span // in order
}

func newParts(n int) *parts {
	return &parts{buffer: floats.GetBuffer(n), missing: []gradient.Span{{First: 0, End: n}}}
}

// gap returns the index of the first missing range that ends after an element.
func (p *parts) gap(element int) int {
	i, _ := slices.BinarySearchFunc(p.missing, element+1, func(s gradient.Span, end int) int { return s.End - end })
	return i
}

// has reports whether elements [first, end) have arrived.
func (p *parts) has(first, end int) bool {
	i := p.gap(first)
	return i == len(p.missing) || p.missing[i].First >= end
}

// add copies the elements from first on that are missing, and reports whether any were.
func (p *parts) add(first int, data []float32) (fresh bool) {
	end := first + len(data)
	for ; !p.has(first, end); fresh = true {
		i := p.gap(first)
		s := p.missing[i]
		low, high := max(first, s.First), min(end, s.End)
		copy(p.buffer.Floats[low:high], data[low-first:])
		rest := slices.DeleteFunc([]gradient.Span{{First: s.First, End: low}, {First: high, End: s.End}},
			func(s gradient.Span) bool { return s.First == s.End })
		p.missing = slices.Replace(p.missing, i, i+1, rest...)
	}
	return fresh
}

// AddPart adds a part of a gradient from a worker, or returns why it is rejected.
func (k *TrainState) AddPart(p *api.Part, data []float32) error {
	if err := k.useless(p.RecipeHash, p.Step); err != nil {
		return err
	}
	t := int(p.Step)
	n := k.GradientLen(t)
	switch {
	case t == k.step && !bytes.Equal(p.Chain, k.chain[:]):
		return bus.WrongChain
	case len(data) == 0 || p.First > uint64(n) || len(data) > n-int(p.First):
		return fmt.Errorf("%d floats at %d of gradient %d, which has %d", len(data), p.First, t, n)
	}
	in := k.at(t)
	if in.parts == nil {
		in.parts = newParts(n)
	}
	if !in.parts.add(int(p.First), data) {
		return bus.Duplicate
	}
	if t == k.step {
		k.optimizer.Arrived(k.vector(in.parts.buffer.Floats), in.parts.has)
	}
	return nil
}

// HasParts reports whether workers have sent any part of the gradient of step t.
func (k *TrainState) HasParts() bool {
	in := k.incoming[k.step]
	return in != nil && in.parts != nil
}

// AwaitsParts reports whether some parts of the gradient of step t are here, and others are not.
func (k *TrainState) AwaitsParts() bool {
	return k.HasParts() && len(k.incoming[k.step].parts.missing) > 0
}

// AddSum makes all parts of the gradient of step t from the sum over all its micro-batches.
func (k *TrainState) AddSum(sum []float32) {
	mean := floats.GetBuffer(len(sum))
	k.MeanPart(mean.Floats, 0, func(dst []float32, first int) { copy(dst, sum[first:]) }) // the leader finds out whether it is finite
	k.at(k.step).parts = &parts{buffer: mean}
}

// TakeParts returns the gradient of step t without a row if workers have sent all its parts,
// else nil. The keeper forgets them.
func (k *TrainState) TakeParts() *Gradient {
	if !k.HasParts() || k.AwaitsParts() {
		return nil
	}
	b := k.incoming[k.step].parts.buffer
	k.DropParts()
	return &Gradient{Data: b.Floats, Buffer: b}
}

// DropParts forgets the parts of the gradient of step t.
func (k *TrainState) DropParts() {
	if k.HasParts() {
		k.incoming[k.step].parts = nil
	}
}
