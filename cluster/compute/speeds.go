package compute

import (
	"context"
	"time"

	"convoy/cluster/state"
	"convoy/data/core"
	"convoy/digest"
	"convoy/internal/numeric/tree"
	"convoy/internal/system/failpoint"
	"convoy/job"
	"convoy/nn"
)

// This file simulates a machine with failpoint.Speeds, so that many fit on a few cores. Examples
// are fetched, features are shared, and the layers behind them are computed as always. Only
// preparing an image and passing it through the network is replaced by a sleep.

// sleeps reports whether whole steps are simulated instead: see simulated.
func (c *Computer) sleeps() bool { return c.job.Recipe.Simulated() > 0 && !c.feed.onlyFetches }

// simulateSpeeds makes the feed fetch examples without preparing them. It reads all labels now,
// because the layers behind the features need them, and reading one example would decode its photo.
func (f *feed) simulateSpeeds(ctx context.Context) error {
	f.onlyFetches = true
	f.labels = map[string][]int32{}
	for _, split := range []string{core.Train, core.Val, core.Test} {
		labels, err := f.set.Labels(ctx, split)
		if err != nil {
			return err
		}
		f.labels[split] = labels
	}
	return nil
}

// fetch waits for an example, and returns its label.
func (f *feed) fetch(split string, index int) int32 {
	if f.loader != nil {
		f.loader.Record(split, index, nil)
	}
	return f.labels[split][index]
}

// fetchInputs replaces core.Preparation's Train and Evaluate. It writes the same labels, but no images.
func (f *feed) fetchInputs(step job.Step, indices []int, labels []int32) {
	for k, index := range indices {
		labels[k] = f.fetch(splitOf(step), index)
		if f.recipe.Taught() && !step.Evaluation { // see core.NumberExamples
			labels[k] = int32(index)
		}
	}
}

// forwardAtSpeed replaces nn.Viewer.Features. The features are zeros.
func (c *Computer) forwardAtSpeed(views nn.Views, b nn.Batch, cuts []nn.Cut, see func(cut, example, view int, values []float32)) {
	b.Ready(b.First, b.First+len(b.Labels))
	c.sleepFor(len(b.Labels)*views.Len(), failpoint.Speeds().Forward)
	for at, cut := range cuts {
		zeros := make([]float32, cut.Shape.Len())
		for k := range len(b.Labels) * views.Len() {
			see(at, k/views.Len(), k%views.Len(), zeros)
		}
	}
}

// sleepFor simulates a pass of some images that releases no gradient early.
func (c *Computer) sleepFor(images int, each time.Duration) {
	defer c.simulation.clock.start(nil)()
	c.simulation.clock.sleep(each * time.Duration(images))
}

// passAtSpeed replaces nn.Pass.Gradient.
func (c *Computer) passAtSpeed(_ []float32, b nn.Batch, grad []float32) nn.Sums {
	examples := len(b.Labels)
	if examples > 0 {
		b.Ready(b.First, b.First+examples)
	}
	defer c.simulation.clock.start(grad)()
	c.sleepThroughPass(failpoint.Speeds().Training*time.Duration(examples), examples, b.Final)
	return nn.Sums{Examples: examples}
}

// atSpeed replaces Node for a step without frozen layers. The gradient is zeros.
func (c *Computer) atSpeed(t int, n tree.Node, grad []float32, final func(from int)) digest.Sums {
	r, each := c.job.Recipe, failpoint.Speeds().Training
	switch {
	case c.job.Sequence.At(t).Evaluation:
		each = failpoint.Speeds().Forward * time.Duration(r.Views(t).Len())
	case r.Local():
	case r.BFloat16():
		return c.rounded(c.passAtSpeed, nil, t, n, grad, final)
	default:
		b := c.batch(t, n)
		b.Final = final
		return digest.Sums(c.passAtSpeed(nil, b, grad))
	}
	examples := state.ExampleCount(c.job.Sequence, t, n.Low, n.High)
	for left := examples; left > 0 && !c.abandoned(); {
		p := c.feed.take()
		c.feed.ready(p, 0, len(p.labels))
		c.sleepFor(len(p.labels), each)
		left -= len(p.labels)
	}
	clear(grad)
	return digest.Sums{Examples: examples}
}
