package compute

import (
	"time"

	"convoy/digest"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/tree"
)

// simulated replaces Node if the recipe says so. It only sleeps: for all nodes
// of a plan together, as long as the recipe says. The gradient is zeros, the
// loss is 0 and no example is correct. This measures what a cluster costs
// besides the arithmetic.
func (c *Computer) simulated(t int, n tree.Node, grad []float32) digest.Sums {
	time.Sleep(c.job.Recipe.Simulated() * time.Duration(n.High-n.Low) / time.Duration(max(c.planned, 1)))
	clear(grad)
	return digest.Sums{Examples: state.Examples(c.job.Sequence, t, n.Low, n.High)}
}
