package compute

import (
	"convoy/cluster/state"
	"convoy/digest"
	"convoy/internal/numeric/tree"
	"convoy/nn"
	"convoy/optim"
)

// computeRound implements ComputeBlock for a round of local SGD. Each micro-batch of block n is a model
// replica. The replicas' weight changes are summed into dst along the fixed summation tree, and rounded to
// bfloat16 like gradients if the job asks for that. depth is the number of rightChildBuffers in use.
func (c *Computer) computeRound(params []float32, t int, n tree.Node, dst []float32, depth int) (sums digest.Sums) {
	isEmpty := func(n tree.Node) bool { return state.ExampleCount(c.job.StepSequence, t, n.Low, n.High) == 0 }
	if isEmpty(n) || c.isAbandoned() {
		return sums
	}
	var second []float32
	switch left, right := n.Children(); {
	case n.Leaf():
		sums = c.runLocalSteps(params, t, n.Low, dst)
	case isEmpty(left):
		sums = c.computeRound(params, t, right, dst, depth)
	case isEmpty(right):
		sums = c.computeRound(params, t, left, dst, depth)
	default:
		sums, second = c.computeRound(params, t, left, dst, depth), c.rightChildBuffer(depth, len(dst))
		sums = addSums(sums, c.computeRound(params, t, right, second, depth+1))
	}
	bfloat16 := c.job.Recipe.BFloat16() && n.High-n.Low >= c.job.Recipe.Unit()
	c.parallelForLeaves(len(dst), func(leaf int) {
		part := digest.LeafAt(dst, leaf)
		if second != nil {
			tree.Add(part, digest.LeafAt(second, leaf))
		}
		if bfloat16 {
			c.gradientForm.RoundBF16(part, leaf*digest.LeafFloats)
		}
	})
	return sums
}

// runLocalSteps runs the local SGD steps of replica m, and writes the replica's total weight change to dst.
// The replica's batches must be the next ones in the schedule. During the steps, dst holds the gradient.
func (c *Computer) runLocalSteps(params []float32, t, m int, dst []float32) (sums digest.Sums) {
	seq, r := c.job.StepSequence, c.localReplicaAt(params, t)
	begin, _ := seq.Positions(t, 0)
	r.Begin(params)
	for k := 0; k < seq.Batches(t) && !c.isAbandoned(); k++ {
		low, high := seq.LocalPositions(t, m, k)
		if low == high {
			continue
		}
		c.microBatchBounds = append(c.microBatchBounds[:0], 0, high-low)
		b := nn.Batch{Cuts: c.microBatchBounds, Seed: c.job.Recipe.Seed, Step: seq.Overall(t), First: low - begin, Form: c.gradientForm}
		c.takeNextInputs(&b)
		c.replaceImagesWithFeatures(params, &b)
		sums = addSums(sums, digest.Sums(c.pass.Gradient(r.Params(), b, dst)))
		r.Step(dst, high-low, c.job.Recipe.LocalRate(t, k))
	}
	r.Change(dst, params, sums.Examples)
	return sums
}

// localReplicaAt returns the model replica and inner optimizer for round t of local SGD. It creates them on
// the first call in each training stage.
func (c *Computer) localReplicaAt(params []float32, t int) *optim.Replica {
	if c.localReplica == nil {
		layout, err := c.job.Recipe.StageAt(t).Layout(c.paramLayout)
		if err != nil {
			panic("compute: " + err.Error()) // unreachable, because initStages has rejected such a stage
		}
		c.localReplica = optim.NewReplica(c.job.Recipe, layout, params, c.loader.pool)
	}
	return c.localReplica
}

// yieldLocalStepBatches yields one loader batch for each local SGD step of each replica in block n. It
// returns false if yield has returned false.
func (dl *dataLoader) yieldLocalStepBatches(t int, n tree.Node, yield func(loaderBatch) bool) bool {
	first, _ := dl.blockPositions(t, n)
	for m := n.Low; m < n.High; m++ {
		for k := range dl.sequence.Batches(t) {
			if low, high := dl.sequence.LocalPositions(t, m, k); low < high && !yield(loaderBatch{t, n, low - first, high - first}) {
				return false
			}
		}
	}
	return true
}

func (c *Computer) isAbandoned() bool {
	select {
	case <-c.abandonCh:
		return true
	default:
		return false
	}
}
