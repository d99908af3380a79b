package compute

import (
	"context"
	"fmt"

	"convoy/internal/data/core"
	"convoy/internal/target"
	"convoy/nn"
)

// initLossTargets loads the table that maps labels to the targets of the loss. If the recipe samples by
// class or weights its classes, initLossTargets also reads the labels of all training examples to count
// the classes.
func (c *Computer) initLossTargets(ctx context.Context) error {
	r, set := c.job.Recipe, c.loader.dataset
	table, err := core.TargetsOf(ctx, set)
	if err != nil {
		return fmt.Errorf("read the targets: %w", err)
	}
	scales := r.OutputScales(set.Manifest.Scales)
	c.predictionWriter.targetTable, c.predictionWriter.decoder = table, target.Decoder{Kind: table.Kind, Scales: scales}
	c.lossTargets = nn.Targets{Sets: table.Sets, Numbers: table.Standardised(scales)}
	if (r.SamplesClasses() || !r.ClassWeights.IsZero()) && r.Simulated() == 0 {
		labels, err := set.Labels(ctx, core.Train)
		if err != nil {
			return fmt.Errorf("count the examples of each class: %w", err)
		}
		labels = labels[:set.Manifest.Labelled()]
		c.loader.orderCache.sampler = core.NewSampler(&set.Manifest, r, labels)
		c.lossTargets.Weights = core.ClassWeights(set.Manifest, labels, r.ClassWeights, c.loader.orderCache.sampler.Balance)
	}
	c.networkPass.SetTargets(c.lossTargets)
	return nil
}
