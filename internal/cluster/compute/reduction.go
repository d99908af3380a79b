package compute

import (
	"context"
	"fmt"

	"convoy/internal/data/core"
	"convoy/job"
	"convoy/models"
)

// lossScaleOf returns the nn.Batch.Scale of batch p. It depends on the complete step, so all workers compute
// the same value.
func (c *Computer) lossScaleOf(p *preparedBatch) float64 {
	if p.step.Evaluation {
		return 1
	}
	var labelOf func(int) int32
	if c.labelsForWeightedLoss != nil {
		first := c.job.StepSequence.First(p.step.Index)
		split, firstStored := c.loader.storedExamplesOf(p.step)
		labels := c.labelsForWeightedLoss[split][firstStored:]
		labelOf = func(i int) int32 { return labels[p.epochOrder.At(first+i)] }
	}
	return models.LossScale(c.job.Recipe.Criterion, p.step.Examples, labelOf)
}

// loadLabelsForWeightedLoss reads the labels of all training examples if the loss is a weighted mean. That
// mean divides by the class weights of all examples in a step, including those of other workers.
func (c *Computer) loadLabelsForWeightedLoss(ctx context.Context) (err error) {
	r := c.job.Recipe
	if r.Criterion.Reduction != job.ReductionWeighted || len(r.Criterion.Weight) == 0 || r.Simulated() > 0 {
		return nil
	}
	c.labelsForWeightedLoss = map[string][]int32{}
	for _, split := range []string{core.Train, core.DrawsSplit} {
		if c.labelsForWeightedLoss[split], err = c.loader.dataset.Labels(ctx, split); err != nil {
			return fmt.Errorf("read the labels: %w", err)
		}
	}
	return nil
}
