package job

import (
	"fmt"
	"slices"

	"convoy/nn"
)

// fewExamples is the size of a micro-batch below which batch normalisation loses accuracy (Wu
// and He, "Group normalization", 2018, table 2).
const fewExamples = 8

// noisyStatistics returns a warning if batch normalisation would measure too few examples.
func (f File) noisyStatistics() []string {
	network, _ := networkOf(f.Layers) // Check reports the error
	normalises := DefaultsFor(f.Model, Data{}).MicroBatch > 0 || hasBatchNorm(network)
	if !normalises || f.Batch >= fewExamples*f.MicroBatches || !f.measures() {
		return nil
	}
	remedy := fmt.Sprintf("batch: %d", fewExamples*f.MicroBatches)
	if f.Batch >= fewExamples {
		remedy = fmt.Sprintf("micro_batches: %d or %s", MicroBatchesOf(f.Batch, fewExamples), remedy)
	}
	return []string{fmt.Sprintf("batch normalisation measures each micro-batch by itself, and a batch of %d in %d has fewer than %d examples in each, which costs accuracy: set %s",
		f.Batch, f.MicroBatches, fewExamples, remedy)}
}

// hasBatchNorm searches listed layers and their blocks.
func hasBatchNorm(network nn.Chain) bool {
	return slices.ContainsFunc(network, func(l nn.Layer) bool {
		_, found := l.(nn.BatchNorm)
		return found || slices.ContainsFunc(nn.SpecOf(l).Attributes, func(a nn.Attribute) bool {
			inner, nested := a.Value.(*nn.Chain)
			return nested && hasBatchNorm(*inner)
		})
	})
}
