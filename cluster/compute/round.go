package compute

import (
	"convoy/cluster/state"
	"convoy/digest"
	"convoy/internal/numeric/tree"
	"convoy/nn"
	"convoy/optim"
)

// round does the work of Node if the recipe has local steps. Each micro-batch of n is a replica, and
// their changes are added in the tree, and rounded for the wire as gradients are. depth is the number
// of right halves in use.
func (c *Computer) round(params []float32, t int, n tree.Node, dst []float32, depth int) (sums digest.Sums) {
	empty := func(n tree.Node) bool { return state.ExampleCount(c.job.Sequence, t, n.Low, n.High) == 0 }
	if empty(n) || c.abandoned() {
		return sums
	}
	var second []float32
	switch left, right := n.Children(); {
	case n.Leaf():
		sums = c.localSteps(params, t, n.Low, dst)
	case empty(left):
		sums = c.round(params, t, right, dst, depth)
	case empty(right):
		sums = c.round(params, t, left, dst, depth)
	default:
		sums, second = c.round(params, t, left, dst, depth), c.halfOf(depth, len(dst))
		sums = added(sums, c.round(params, t, right, second, depth+1))
	}
	bfloat16 := c.job.Recipe.BFloat16() && n.High-n.Low >= c.job.Recipe.Unit()
	c.leaves(len(dst), func(leaf int) {
		part := digest.LeafAt(dst, leaf)
		if second != nil {
			tree.Add(part, digest.LeafAt(second, leaf))
		}
		if bfloat16 {
			c.form.RoundBF16(part, leaf*digest.LeafFloats)
		}
	})
	return sums
}

// localSteps takes the steps of replica m, whose blocks are the schedule's next, and writes its change to
// dst. Until then dst holds the gradient of each step.
func (c *Computer) localSteps(params []float32, t, m int, dst []float32) (sums digest.Sums) {
	seq, r := c.job.Sequence, c.replicaAt(params, t)
	begin, _ := seq.Positions(t, 0)
	r.Begin(params)
	for k := 0; k < seq.Batches(t) && !c.abandoned(); k++ {
		low, high := seq.LocalPositions(t, m, k)
		if low == high {
			continue
		}
		c.cuts = append(c.cuts[:0], 0, high-low)
		b := nn.Batch{Cuts: c.cuts, Seed: c.job.Recipe.Seed, Step: seq.Overall(t), First: low - begin, Form: c.form}
		c.next(&b)
		c.toFeatures(params, &b)
		sums = added(sums, digest.Sums(c.pass.Gradient(r.Params(), b, dst)))
		r.Step(dst, high-low, c.job.Recipe.LocalRate(t, k))
	}
	r.Change(dst, params, sums.Examples)
	return sums
}

// replicaAt returns the replica for the stage of round t.
func (c *Computer) replicaAt(params []float32, t int) *optim.Replica {
	if c.replica == nil {
		layout, err := c.job.Recipe.StageAt(t).Layout(c.layout)
		if err != nil {
			panic("compute: " + err.Error()) // prepareStages refuses it
		}
		c.replica = optim.NewReplica(c.job.Recipe, layout, params, c.feed.pool)
	}
	return c.replica
}

// roundBlocks yields a block for each local step of a node's replicas, until yield returns false.
func (f *feed) roundBlocks(t int, n tree.Node, yield func(block) bool) bool {
	first, _ := f.positions(t, n)
	for m := n.Low; m < n.High; m++ {
		for k := range f.sequence.Batches(t) {
			if low, high := f.sequence.LocalPositions(t, m, k); low < high && !yield(block{t, n, low - first, high - first}) {
				return false
			}
		}
	}
	return true
}

func (c *Computer) abandoned() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}
