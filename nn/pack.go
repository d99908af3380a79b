package nn

import (
	"slices"

	"convoy/internal/numeric/threads"
	"convoy/kernels"
)

// A nodeWeightPacker is an operator that packs weights, together with its node,
// which gives the layer's name and parameter count.
type nodeWeightPacker struct {
	weightPacker
	node *opNode
}

// appendWeightPackers appends to list the operators that must pack weights for
// the current pass, from the nodes [firstNode, endNode) and the chains nested
// in them.
func (c *opChain) appendWeightPackers(list []nodeWeightPacker, firstNode, endNode int, r *runContext) []nodeWeightPacker {
	for i := firstNode; i < endNode; i++ {
		node := c.nodes[i]
		op := node.op
		if node.usesForwardOnlyOp(r) {
			op = node.forwardOnlyOp
		}
		if p, ok := op.(weightPacker); ok && (i == 0 || !c.nodes[i-1].usesForwardOnlyOp(r)) {
			list = append(list, nodeWeightPacker{p, node})
		}
		for _, inner := range node.innerChains {
			list = inner.appendWeightPackers(list, 0, len(inner.nodes), r)
		}
	}
	return list
}

// shareOrPackWeights prepares the weights of operator dst. If dst supports
// sharing, it reuses the packed weights of from, its counterpart in another
// instance of the network. Otherwise dst packs its own weights.
func shareOrPackWeights(dst, from weightPacker, r *runContext) {
	if s, ok := dst.(packedWeightSharer); ok {
		s.sharePackedWeights(from)
	} else {
		dst.prepareWeights(r)
	}
}

// A packedWeightsVersion identifies the version of the frozen parameters, and
// the mode (training or evaluation), for which a frozen node's weights were
// packed. The node packs again only if either changes.
type packedWeightsVersion struct {
	frozenParamsVersion  int
	packedInTrainingMode bool
}

// packNodeWeights packs the weights of the nodes [firstNode, endNode) into the
// kernels' layout. It skips frozen nodes whose packed weights are still valid
// (see HoldFrozen). With an accelerator, it only marks the weights as changed.
func (p *Pass) packNodeWeights(firstNode, endNode int) {
	version, list := packedWeightsVersion{p.frozenPrefix.frozenParamsVersion, p.run.training}, p.activeWeightPackers[:0]
	for i := firstNode; i < endNode; i++ {
		frozen := i < len(p.packedVersionByFrozenNode)
		if frozen && version.frozenParamsVersion > 0 && p.packedVersionByFrozenNode[i] == version {
			continue
		}
		if p.accelerator != nil {
			p.accelerator.invalidateWeights(i)
			p.needsPackingByNode[i] = true
		} else {
			list = p.ops.appendWeightPackers(list, i, i+1, &p.run)
		}
		if frozen {
			p.packedVersionByFrozenNode[i] = version
		}
	}
	p.activeWeightPackers = list
	p.weightPackingJob.packAll(list, &p.run)
}

// packDeferredWeights packs those weights of the nodes [firstNode, endNode) that packNodeWeights has left to
// the accelerator. Call it before the CPU computes in the accelerator's place.
func (p *Pass) packDeferredWeights(firstNode, endNode int) {
	p.activeWeightPackers = p.activeWeightPackers[:0]
	for i := firstNode; i < endNode; i++ {
		if p.needsPackingByNode[i] {
			p.activeWeightPackers, p.needsPackingByNode[i] = p.ops.appendWeightPackers(p.activeWeightPackers, i, i+1, &p.run), false
		}
	}
	p.weightPackingJob.packAll(p.activeWeightPackers, &p.run)
}

// A weightPackingJob packs the weights of many layers in parallel. First all
// threads cooperate on each large layer. Then each thread packs whole small
// layers, because a small layer has too little work to divide.
type weightPackingJob struct {
	smallLayerPackers []nodeWeightPacker
	// threadContexts holds a separate runContext for each thread, so that
	// threads which pack small layers do not share scratch memory.
	threadContexts []runContext
}

// minParamsForParallelPacking is the parameter count that a layer must exceed
// before several threads cooperate on packing its weights. A smaller layer
// would yield too few tasks.
const minParamsForParallelPacking = 1 << 16

func (j *weightPackingJob) packAll(list []nodeWeightPacker, r *runContext) {
	n, total := r.pool.Threads(), 0
	for _, p := range list {
		total += p.node.numParams
	}
	j.smallLayerPackers = j.smallLayerPackers[:0]
	for _, p := range list {
		if p.node.numParams > max(total/(4*n), minParamsForParallelPacking) {
			r.notifyPoolOfPhaseStart(p.node, "packing")
			p.prepareWeights(r)
		} else {
			j.smallLayerPackers = append(j.smallLayerPackers, p)
		}
	}
	slices.SortFunc(j.smallLayerPackers, func(a, b nodeWeightPacker) int { return b.node.numParams - a.node.numParams })
	if len(j.threadContexts) < n {
		j.threadContexts = make([]runContext, n)
	}
	for i := range j.threadContexts {
		j.threadContexts[i].params, j.threadContexts[i].training = r.params, r.training
	}
	pool := (*threads.Pool)(r.pool)
	pool.Begin("small layers", "packing")
	pool.Run(len(j.smallLayerPackers), j)
	for i := range j.threadContexts {
		j.threadContexts[i].params = nil
	}
}

// Do packs the weights of the small layer with index task, using only the
// calling thread. The thread pool calls it.
func (j *weightPackingJob) Do(th *threads.Thread, task int) {
	r := &j.threadContexts[th.Index]
	r.pool = (*kernels.Pool)(th.Alone())
	j.smallLayerPackers[task].prepareWeights(r)
}
