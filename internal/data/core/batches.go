package core

import (
	"iter"

	"convoy/nn"
)

// microBatches is the number of micro-batches in the batches of Epoch and
// Tests. It is the default of job files.
const microBatches = 8

// Epoch yields the training examples in batches of size, in the order of a job
// without a window. Epochs count from 0, and the last batch may be smaller.
// Examples are prepared when a Pass computes with the batch, on the Pass's
// goroutines. The next batch reuses the same memory.
//
// For a multi-label set, build the network with nn.BinaryCrossEntropy, and give
// Manifest.LabelSets to nn.Pass.SetTargets.
func (p *Preparation) Epoch(s *Set, epoch, size int) iter.Seq[nn.Batch] {
	order, examples := NewOrder(s.Manifest, 0, p.seed, epoch), TrainingIn(s, epoch)
	return func(yield func(nn.Batch) bool) {
		steps := (s.Train.Len() + size - 1) / size
		p.batches(s.Train.Len(), size, epoch*steps, p.Mixes(), order.At, yield, func(position int, indices []int, b nn.Batch) {
			p.Train(examples, epoch, indices, b.Images, b.Labels)
			if p.Mixes() {
				p.Mix(examples, &order, epoch, position, b.Images, b.Labels, b.Second)
			}
		})
	}
}

// Tests yields the test examples in batches, in their order. Memory and
// preparation are as in Epoch.
func (p *Preparation) Tests(s *Set, size int) iter.Seq[nn.Batch] {
	return func(yield func(nn.Batch) bool) {
		p.batches(s.Test.Len(), size, 0, false, func(i int) int { return i }, yield, func(_ int, indices []int, b nn.Batch) {
			p.Evaluate(s.Test, indices, b.Images, b.Labels)
		})
	}
}

// batches yields n examples in batches of size. step is the number of the first
// batch. prepare fills some examples of a batch, the first of which is at position among the n.
func (p *Preparation) batches(n, size, step int, mixed bool, at func(i int) int, yield func(nn.Batch) bool, prepare func(position int, indices []int, b nn.Batch)) {
	indices, cuts := make([]int, size), make([]int, microBatches+1)
	whole := nn.Batch{Images: make([]float32, size*p.Len()), Labels: make([]int32, size), Cuts: cuts, Seed: p.seed}
	if mixed {
		whole.Second = make([]nn.SecondLabel, size)
	}
	for first := 0; first < n; first, step = first+size, step+1 {
		count := min(size, n-first)
		for i := range count {
			indices[i] = at(first + i)
		}
		for m := range cuts {
			cuts[m] = m * count / microBatches
		}
		b := whole.Slice(0, count)
		b.Step, b.Ready = step, func(low, high int) { prepare(first+low, indices[low:high], whole.Slice(low, high)) }
		if !yield(b) {
			return
		}
	}
}
