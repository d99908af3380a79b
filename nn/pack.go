package nn

import (
	"slices"

	"convoy/internal/numeric/threads"
	"convoy/kernels"
)

// A nodePacker is a packer with its link.
type nodePacker struct {
	weightPacker
	node *opNode
}

// appendPackers appends those that links [first, end) and the chains inside them use in a pass.
func (c *opChain) appendPackers(list []nodePacker, first, end int, r *runContext) []nodePacker {
	for i := first; i < end; i++ {
		node := c.nodes[i]
		op := node.op
		if node.usesForwardOnlyOp(r) {
			op = node.forwardOnlyOp
		}
		if p, ok := op.(weightPacker); ok && (i == 0 || !c.nodes[i-1].usesForwardOnlyOp(r)) {
			list = append(list, nodePacker{p, node})
		}
		for _, inner := range node.innerChains {
			list = inner.appendPackers(list, 0, len(inner.nodes), r)
		}
	}
	return list
}

// shareOrPackWeights prepares a packer with what the same one of another plan has packed, if it can use that.
func shareOrPackWeights(dst, from weightPacker, r *runContext) {
	if s, ok := dst.(packedWeightSharer); ok {
		s.sharePackedWeights(from)
	} else {
		dst.packWeights(r)
	}
}

// A packedWeightsVersion says when and for what weights were packed.
type packedWeightsVersion struct {
	holdFrozenCalls   int
	packedForTraining bool
}

// packNodeWeights packs the weights of links [first, end), except those that are held.
func (p *Pass) packNodeWeights(first, end int) {
	now, list := packedWeightsVersion{p.frozenPrefix.holdFrozenCalls, p.run.training}, p.packers[:0]
	for i := first; i < end; i++ {
		frozen := i < len(p.frozenPackVersions)
		if frozen && now.holdFrozenCalls > 0 && p.frozenPackVersions[i] == now {
			continue
		}
		list = p.ops.appendPackers(list, i, i+1, &p.run)
		if frozen {
			p.frozenPackVersions[i] = now
		}
	}
	p.packers = list
	p.packingJob.packAll(list, &p.run)
}

// A weightPackingJob packs many layers. All threads share each of the large ones. Then each thread takes
// whole small ones, which would have too few tasks.
type weightPackingJob struct {
	smallLayers    []nodePacker
	threadContexts []runContext // for each thread
}

// minParamsForParallelPacking is how many parameters a layer has at least if several threads pack it.
const minParamsForParallelPacking = 1 << 16

func (j *weightPackingJob) packAll(list []nodePacker, r *runContext) {
	n, total := r.pool.Threads(), 0
	for _, p := range list {
		total += p.node.numParams
	}
	j.smallLayers = j.smallLayers[:0]
	for _, p := range list {
		if p.node.numParams > max(total/(4*n), minParamsForParallelPacking) {
			r.beginPhase(p.node, "packing")
			p.packWeights(r)
		} else {
			j.smallLayers = append(j.smallLayers, p)
		}
	}
	slices.SortFunc(j.smallLayers, func(a, b nodePacker) int { return b.node.numParams - a.node.numParams })
	if len(j.threadContexts) < n {
		j.threadContexts = make([]runContext, n)
	}
	for i := range j.threadContexts {
		j.threadContexts[i].params, j.threadContexts[i].training = r.params, r.training
	}
	pool := (*threads.Pool)(r.pool)
	pool.Begin("small layers", "packing")
	pool.Run(len(j.smallLayers), j)
	for i := range j.threadContexts {
		j.threadContexts[i].params = nil
	}
}

// Do packs a small layer.
func (j *weightPackingJob) Do(th *threads.Thread, task int) {
	r := &j.threadContexts[th.Index]
	r.pool = (*kernels.Pool)(th.Alone())
	j.smallLayers[task].packWeights(r)
}
