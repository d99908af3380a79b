package compute

import (
	"context"
	"time"

	"convoy/digest"
	"convoy/internal/cluster/state"
	"convoy/internal/data/core"
	"convoy/internal/numeric/tree"
	"convoy/internal/system/failpoint"
	"convoy/job"
	"convoy/nn"
)

// This file simulates a host with the per-image times of failpoint.Speeds, so that many hosts fit on a few
// cores. Examples are still fetched, features are still exchanged, and the layers behind frozen layers are
// still computed. A sleep replaces only the decoding of an image and its pass through the network.

// simulatesWithoutLoadingData reports whether the Computer only sleeps for each step, without fetching
// any example.
func (c *Computer) simulatesWithoutLoadingData() bool {
	return c.job.Recipe.Simulated() > 0 && !c.loader.skipDecodingForSimulation
}

// disableDecodingForSimulation makes the data loader fetch examples without decoding them. It reads all
// labels in advance, because the trainable layers need them, and reading a single example would decode
// its photo.
func (dl *dataLoader) disableDecodingForSimulation(ctx context.Context) error {
	dl.skipDecodingForSimulation = true
	dl.labelsBySplit = map[string][]int32{}
	for _, split := range []string{core.Train, core.Val, core.Test, core.DrawsSplit} {
		labels, err := dl.dataset.Labels(ctx, split)
		if err != nil {
			return err
		}
		dl.labelsBySplit[split] = labels
	}
	return nil
}

// awaitExampleAndGetLabel waits until a streamed example has arrived, and returns its label without decoding
// the image.
func (dl *dataLoader) awaitExampleAndGetLabel(split string, index int) int32 {
	if dl.prefetcher != nil {
		dl.prefetcher.Record(split, index, nil)
	}
	return dl.labelsBySplit[split][index]
}

// fetchWithoutDecoding replaces the preparation of examples on a simulated host. It writes the same labels as
// core.Preparation would, but no images.
func (dl *dataLoader) fetchWithoutDecoding(step job.Step, indices []int, labels []int32) {
	split, first := dl.storedExamplesOf(step)
	for k, index := range indices {
		labels[k] = dl.awaitExampleAndGetLabel(split, first+index)
		if dl.recipe.Taught() && !step.Evaluation { // with a teacher, the example's index replaces its label (see core.NumberExamples)
			labels[k] = int32(index)
		}
	}
}

// simulateFrozenForward sleeps in place of a forward pass through the frozen layers (nn.Viewer.Features).
// The features that it reports are all zero.
func (c *Computer) simulateFrozenForward(views nn.Views, b nn.Batch, cuts []nn.Cut, visit func(cut, example, view int, values []float32)) {
	b.Ready(b.First, b.First+len(b.Labels))
	c.simulateComputeForImages(len(b.Labels)*views.Len(), failpoint.Speeds().Forward)
	for cutIndex, cut := range cuts {
		zeros := make([]float32, cut.Shape.Len())
		for k := range len(b.Labels) * views.Len() {
			visit(cutIndex, k/views.Len(), k%views.Len(), zeros)
		}
	}
}

// simulateComputeForImages simulates a pass over a number of images. It reports no part of a gradient early.
func (c *Computer) simulateComputeForImages(imageCount int, timePerImage time.Duration) {
	defer c.simulation.clock.startComputation(nil)()
	c.simulation.clock.sleep(timePerImage * time.Duration(imageCount))
}

// simulateGradient sleeps in place of nn.Pass.Gradient, for the simulated training time of each example. The
// gradient is zero.
func (c *Computer) simulateGradient(_ []float32, b nn.Batch, grad []float32) nn.Sums {
	examples := len(b.Labels)
	if examples > 0 {
		b.Ready(b.First, b.First+examples)
	}
	defer c.simulation.clock.startComputation(grad)()
	c.simulateTrainingPass(failpoint.Speeds().Training*time.Duration(examples), examples, b.Final)
	return nn.Sums{Examples: examples}
}

// simulateBlockPerImage replaces ComputeBlock on a simulated host if the step has no frozen layers. It fetches
// the block's examples, and sleeps for a fixed time per image. The gradient is zero.
func (c *Computer) simulateBlockPerImage(t int, block tree.Node, grad []float32, onFinal func(from int)) digest.Sums {
	r, timePerImage := c.job.Recipe, failpoint.Speeds().Training
	switch {
	case c.job.StepSequence.At(t).Evaluation:
		timePerImage = failpoint.Speeds().Forward * time.Duration(r.Views(t).Len())
	case r.Local():
	case r.BFloat16():
		return c.computeBlockBF16(c.simulateGradient, nil, t, block, grad, onFinal)
	default:
		b := c.takeTrainingBatch(t, block)
		b.Final = onFinal
		return digest.Sums(c.simulateGradient(nil, b, grad))
	}
	examples := state.ExampleCount(c.job.StepSequence, t, block.Low, block.High)
	for remaining := examples; remaining > 0 && !c.isCancelled(); {
		p := c.loader.takeBatch()
		c.loader.ensurePrepared(p, 0, len(p.labels))
		c.simulateComputeForImages(len(p.labels), timePerImage)
		remaining -= len(p.labels)
	}
	clear(grad)
	return digest.Sums{Examples: examples}
}
