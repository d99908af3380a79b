package compute

import (
	"time"

	"convoy/cluster/state"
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

// fetch waits for examples in place of preparing them.
func (f *feed) fetch(step job.Step, indices []int) {
	for _, i := range indices {
		if f.loader != nil {
			f.loader.Record(splitOf(step), i, nil)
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
