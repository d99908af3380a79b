package job

import (
	"fmt"
	"slices"

	"convoy/gradient"
	"convoy/internal/notice"
	"convoy/nn"
)

// fewExamples is the size of a micro-batch below which batch normalisation loses accuracy (Wu
// and He, "Group normalization", 2018, table 2).
const fewExamples = 8

// noisyStatistics returns a caution if batch normalisation would measure too few examples.
func (f File) noisyStatistics() notice.List {
	network, _ := networkOf(f.Layers) // Check reports the error
	normalises := DefaultsFor(f.Model, Data{}).MicroBatch > 0 || hasBatchNorm(network)
	asWritten := f.fromScript() && f.MicroBatches == 1
	if !normalises || asWritten || f.Batch >= fewExamples*f.MicroBatches || !f.measures() {
		return nil
	}
	remedy := fmt.Sprintf("batch: %d", fewExamples*f.MicroBatches)
	if f.Batch >= fewExamples {
		remedy = fmt.Sprintf("micro_batches: %d or %s", MicroBatchesOf(f.Batch, fewExamples), remedy)
	}
	return notice.List{notice.Cautionf("small_micro_batches", "batch normalisation measures each micro-batch by itself, and a batch of %d in %d has fewer than %d examples in each, which costs accuracy",
		f.Batch, f.MicroBatches, fewExamples).
		Advise("set %s", remedy)}
}

// tooFewExamples is the size of a micro-batch below which a single step in each epoch does harm.
// Their variance can be near 0, and the gradient is divided by its root.
const tooFewExamples = 4

// Cautions says if the last batch harms batch normalisation. layout is that of the recipe's network.
func (r Recipe) Cautions(layout []gradient.Tensor) notice.List {
	s := r.Sequence()
	if !s.lastIsTiny() || !r.measures(layout) {
		return nil
	}
	last := s.Trained() - s.firstOfBatch(s.BatchesPerEpoch()-1)
	return notice.List{notice.Cautionf("small_last_batch", "the last batch of each epoch has %d of %d examples, so batch normalisation measures as few as %d at a time, which costs accuracy",
		last, r.Batch, s.leastInLast()).
		Advise("set share_last: true, which gives another model")}
}

// lastIsTiny reports whether an epoch's last step has micro-batches of too few examples, at most
// half as many as the other steps, and LastBatch.Share would give them more.
func (s Sequence) lastIsTiny() bool {
	if s.Last.Pack { // only a batch that is tiny itself is left, and the job has asked to keep that
		return false
	}
	least, usual := s.leastInLast(), s.Batch/s.MicroBatches
	s.Last.Share = true
	return least < tooFewExamples && usual >= max(tooFewExamples, 2*least) && s.leastInLast() > least
}

// leastInLast returns the examples in the smallest micro-batch of an epoch's last step that has any.
func (s Sequence) leastInLast() int {
	least, last := s.Batch, s.TrainingPerEpoch()-1
	for m := range s.MicroBatches {
		if low, high := s.Positions(last, m); low < high {
			least = min(least, max(1, (high-low)/s.Batches(last)))
		}
	}
	return least
}

// measures reports whether a normalisation measures micro-batches in any stage.
func (r Recipe) measures(layout []gradient.Tensor) bool {
	if len(r.Stages) == 0 {
		return slices.ContainsFunc(layout, gradient.Tensor.OfBatches)
	}
	return slices.ContainsFunc(r.Stages, func(s Stage) bool {
		during, _ := s.Layout(layout) // building the stage's network reports the error
		return slices.ContainsFunc(during, gradient.Tensor.OfBatches)
	})
}

// hasBatchNorm searches listed layers and their blocks.
func hasBatchNorm(network nn.Chain) bool {
	return slices.ContainsFunc(network, func(l nn.Layer) bool {
		spec := nn.SpecOf(l)
		return spec.Type == "batchnorm" || slices.ContainsFunc(spec.Attributes, func(a nn.Attribute) bool {
			inner, nested := a.Value.(*nn.Chain)
			return nested && hasBatchNorm(*inner)
		})
	})
}
