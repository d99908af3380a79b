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
func forwardAtSpeed(views nn.Views, b nn.Batch, cuts []nn.Cut, see func(cut, example, view int, values []float32)) {
	b.Ready(b.First, b.First+len(b.Labels))
	time.Sleep(failpoint.Speeds().Forward * time.Duration(len(b.Labels)*views.Len()))
	for at, cut := range cuts {
		zeros := make([]float32, cut.Shape.Len())
		for k := range len(b.Labels) * views.Len() {
			see(at, k/views.Len(), k%views.Len(), zeros)
		}
	}
}

// atSpeed replaces Node for a step without frozen layers. The gradient is zeros.
func (c *Computer) atSpeed(t int, n tree.Node, grad []float32) digest.Sums {
	examples, each := state.Examples(c.job.Sequence, t, n.Low, n.High), failpoint.Speeds().Training
	if c.job.Sequence.At(t).Evaluation {
		each = failpoint.Speeds().Forward * time.Duration(c.job.Recipe.Views(t).Len())
	}
	for left := examples; left > 0 && !c.abandoned(); {
		p := c.feed.take()
		c.feed.ready(p, 0, len(p.labels))
		time.Sleep(each * time.Duration(len(p.labels)))
		left -= len(p.labels)
	}
	clear(grad)
	return digest.Sums{Examples: examples}
}
