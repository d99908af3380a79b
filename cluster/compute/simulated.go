package compute

import (
	"time"

	"convoy/cluster/state"
	"convoy/digest"
	"convoy/internal/numeric/tree"
)

// simulated replaces Node if the recipe says so. It only sleeps: for the largest
// even share, as long as the recipe says, and in a round that long for
// each local step. The gradient is zeros, the loss is 0 and no example is
// correct. This measures what a cluster costs besides the arithmetic.
func (c *Computer) simulated(t int, n tree.Node, grad []float32) digest.Sums {
	each := c.job.Recipe.Simulated() * time.Duration(n.High-n.Low) / time.Duration(max(c.scheduled, 1))
	for k, until := 0, time.Now(); k < max(1, c.job.Sequence.Batches(t)) && !c.abandoned(); k++ {
		until = until.Add(each)
		time.Sleep(time.Until(until)) // like a layer, it cannot be abandoned
	}
	clear(grad)
	return digest.Sums{Examples: state.Examples(c.job.Sequence, t, n.Low, n.High)}
}

// SimulateFor makes a simulated sleep the time of the given micro-batches, so that a smaller share
// takes less. With 0 it is the time of any plan.
func (c *Computer) SimulateFor(microBatches int) { c.evenShare = microBatches }
