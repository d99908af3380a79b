package compute

import (
	"convoy/digest"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/tree"
	"convoy/nn"
	"convoy/optim"
)

// computeLocalSGDRound implements ComputeBlock for a round of local SGD. Each
// micro-batch of the block is a model replica. The replicas' weight changes are
// summed into dst along the fixed reduction tree, and rounded to bfloat16 like
// gradients if the job asks for that. depth is the number of
// rightSubtreeGradientBuffers in use.
func (c *Computer) computeLocalSGDRound(params []float32, t int, block tree.Node, dst []float32, depth int) (sums digest.Sums) {
	isEmpty := func(block tree.Node) bool {
		return state.ExampleCount(c.job.StepSequence, t, block.Low, block.High) == 0
	}
	if isEmpty(block) || c.isCancelled() {
		return sums
	}
	var second []float32
	switch left, right := block.Children(); {
	case block.Leaf():
		sums = c.runLocalSteps(params, t, block.Low, dst)
	case isEmpty(left):
		sums = c.computeLocalSGDRound(params, t, right, dst, depth)
	case isEmpty(right):
		sums = c.computeLocalSGDRound(params, t, left, dst, depth)
	default:
		sums, second = c.computeLocalSGDRound(params, t, left, dst, depth), c.rightSubtreeGradientBuffer(depth, len(dst))
		sums = addLossAndCounts(sums, c.computeLocalSGDRound(params, t, right, second, depth+1))
	}
	bfloat16 := c.job.Recipe.BFloat16() && block.High-block.Low >= c.job.Recipe.Unit()
	c.parallelForVectorSegments(len(dst), func(leaf int) {
		part := digest.LeafAt(dst, leaf)
		if second != nil {
			tree.Add(part, digest.LeafAt(second, leaf))
		}
		if bfloat16 {
			c.gradientLayout.RoundBF16(part, leaf*digest.LeafFloats)
		}
	})
	return sums
}

// runLocalSteps runs one model replica's inner steps in round t of local SGD,
// and writes the replica's total weight change to dst. The replica's batches
// must be the next ones in the data loader's schedule. During the steps, dst
// holds the gradient.
func (c *Computer) runLocalSteps(params []float32, t, replica int, dst []float32) (sums digest.Sums) {
	seq, r := c.job.StepSequence, c.localSGDReplicaForRound(params, t)
	begin, _ := seq.Positions(t, 0)
	r.Begin(params)
	for k := 0; k < seq.Batches(t) && !c.isCancelled(); k++ {
		low, high := seq.LocalPositions(t, replica, k)
		if low == high {
			continue
		}
		c.microBatchBounds = append(c.microBatchBounds[:0], 0, high-low)
		b := nn.Batch{Cuts: c.microBatchBounds, Seed: c.job.Recipe.Seed, Step: seq.Overall(t), First: low - begin, Form: c.gradientLayout}
		c.fillBatchFromLoader(&b)
		c.replaceImagesWithFeatures(params, &b)
		sums = addLossAndCounts(sums, digest.Sums(c.networkPass.Gradient(r.Params(), b, dst)))
		r.Step(dst, high-low, c.job.Recipe.LocalRate(t, k))
	}
	r.Change(dst, params, sums.Examples)
	return sums
}

// localSGDReplicaForRound returns the model replica and inner optimizer for round t of local SGD. It creates them on
// the first call in each training stage.
func (c *Computer) localSGDReplicaForRound(params []float32, t int) *optim.Replica {
	if c.localSGDReplica == nil {
		layout, err := c.job.Recipe.StageAt(t).Layout(c.paramLayout)
		if err != nil {
			// unreachable, because initStages has already rejected any training
			// stage whose parameter layout is invalid
			panic("compute: " + err.Error())
		}
		c.localSGDReplica = optim.NewReplica(c.job.Recipe, layout, params, c.loader.pool)
	}
	return c.localSGDReplica
}

// yieldLocalStepBatches yields one loader batch for each inner step of local
// SGD, for each model replica in the block. It returns false if yield has
// returned false.
func (dl *dataLoader) yieldLocalStepBatches(t int, block tree.Node, yield func(loaderBatchRange) bool) bool {
	first, _ := dl.exampleRangeOfBlock(t, block)
	for m := block.Low; m < block.High; m++ {
		for k := range dl.stepSequence.Batches(t) {
			if low, high := dl.stepSequence.LocalPositions(t, m, k); low < high && !yield(loaderBatchRange{t, block, low - first, high - first}) {
				return false
			}
		}
	}
	return true
}

func (c *Computer) isCancelled() bool {
	select {
	case <-c.cancelCh:
		return true
	default:
		return false
	}
}
