package nn

import (
	"cmp"
	"slices"
)

// allRewrites lists the graph rewrites that turn a network's unfused operators
// into the operators that run. Each rewrite visits the whole network before the
// next rewrite begins. A new rewrite needs a file plan_NAME.go and an entry
// here.
//
// The rewrites that change rounding come first, so that they match at the same
// nodes even if other rewrites are disabled.
var allRewrites = []*graphRewrite{
	&vectoriseConvsAcrossImages,
	&fullInputConvToLinear,
	&moveAvgPoolBeforeConv,
	&foldBatchNormIntoConv,
	&quantiseConvToInt16,
	&foldPadIntoConv,
	&fuseReLU,
	&fuseActivation,
	&fuseResidualAdd,
	&skipStochasticDepthInEval,
	&fuseReLUGradIntoPool,
	&shareDenseBlockBatchNormStats,
	&fuseNormsAndGatesIntoConv,
	&fuseStemConvPool,
	&fuseConvEpilogue,
	&fuseInvertedResidual,
	&fuseConvMaxPool,
	&elideDenseBlockInputCopy,
	&packWeightsForSmallBatches,
}

// A graphRewrite is an optimisation pass over a network's operators. It fuses
// operators, or chooses a faster way to compute them.
type graphRewrite struct {
	// name and description are printed by `model summary --plan` for each graph
	// rewrite that was applied.
	name, description string
	modes             planMode
	// changesRounding is true if the graph rewrite changes floating-point
	// results. Such a rewrite is covered by job.ArithmeticVersion, and must
	// apply to the same layers in evaluation and in inference.
	changesRounding bool
	// apply rewrites the operators at site s if they match the rewrite's
	// pattern. It is called for each node from first to last, and for an outer
	// chain before its nested chains.
	apply func(s rewriteSite)
}

// A planMode is a bit set that says whether a network's operators are optimised
// for training, for inference, or, in a graph rewrite, for both.
type planMode int

const (
	// forTraining selects the operators of a Pass, which both trains and
	// evaluates.
	forTraining planMode = 1 << iota
	// forInference selects the operators of an Inference, which runs only the
	// forward pass with fixed parameters.
	forInference
	forTrainingAndInference = forTraining | forInference
)

// buildOptimisedOps builds a new instance of the network's operators, and applies the
// graph rewrites for the given mode. The instance shares no buffers with other
// instances.
func (n *Net) buildOptimisedOps(mode planMode) *opChain {
	c, err := n.layers.buildChain(newOpBuilder(n.options, n.frozenLayerNames), n.inShape)
	if err != nil {
		panic("nn: a network that was built does not bind: " + err.Error())
	}
	n.applyRewrites(c, mode)
	return c
}

// applyRewrites applies the network's graph rewrites for the given mode to a
// chain of unfused operators, and then plans the chain's buffers.
func (n *Net) applyRewrites(chain *opChain, mode planMode) {
	for _, r := range n.enabledGraphRewrites {
		if r.modes&mode == 0 {
			continue
		}
		chain.walkChains(func(c *opChain) {
			for i := 0; i < len(c.nodes); i++ {
				r.apply(rewriteSite{c, i, n, mode, r})
			}
		})
	}
	chain.planBuffers()
}

// A rewriteSite is the position at which a graph rewrite tries to match its
// pattern: the nodes of an operator chain, from nodeIndex on.
type rewriteSite struct {
	*opChain
	nodeIndex int
	net       *Net
	mode      planMode
	rewrite   *graphRewrite
}

// nodeAt returns a copy of the node that lies offset positions after the start
// of the rewrite site. Past the end of the chain it returns a zero node, which
// matches no pattern.
func (s rewriteSite) nodeAt(offset int) opNode {
	if s.nodeIndex+offset >= len(s.nodes) {
		return opNode{}
	}
	return *s.nodes[s.nodeIndex+offset]
}

// matchOpPair returns the first two operators at a rewrite site, and reports
// whether they have the types A and B.
func matchOpPair[A, B any](s rewriteSite) (A, B, bool) {
	a, first := s.nodeAt(0).op.(A)
	b, second := s.nodeAt(1).op.(B)
	return a, b, first && second
}

// wouldFuseHeadLayer reports whether the site's first numNodes nodes include or
// follow the classifier head, the network's last layer with weights. The head
// must stay a separate node, because inference returns its input as the
// embedding.
func (s rewriteSite) wouldFuseHeadLayer(numNodes int) bool {
	return s.nestingDepth == 0 && s.nodeIndex+numNodes > s.lastNodeWithWeights()
}

// recordRewrite notes on the site's first numNodes nodes that the current graph
// rewrite has changed them, for `model summary --plan`.
func (s rewriteSite) recordRewrite(numNodes int) {
	for _, node := range s.nodes[s.nodeIndex:][:numNodes] {
		node.appliedRewrites = append(node.appliedRewrites, s.rewrite)
	}
}

// fuseNodes replaces the site's first numNodes nodes with a single node whose
// operator is op. The new node combines the old nodes' layers, parameters and
// costs.
func (s rewriteSite) fuseNodes(numNodes int, op operator) {
	node := s.nodes[s.nodeIndex]
	for _, next := range s.nodes[s.nodeIndex+1:][:numNodes-1] {
		for _, info := range next.layerSummaries {
			// A layer that already names an algorithm, such as a convolution, keeps
			// that name in the model summary.
			info.Algorithm = cmp.Or(info.Algorithm, algorithmFused)
		}
		node.layerSummaries, node.innerChains, node.appliedRewrites = append(node.layerSummaries, next.layerSummaries...), append(node.innerChains, next.innerChains...), append(node.appliedRewrites, next.appliedRewrites...)
		node.requiresGrad, node.usesRNG, node.hasWeightTensor = node.requiresGrad || next.requiresGrad, node.usesRNG || next.usesRNG, node.hasWeightTensor || next.hasWeightTensor
		node.updatesRunningStats = node.updatesRunningStats || next.updatesRunningStats
		node.outShape, node.forwardMACs, node.numParams = next.outShape, node.forwardMACs+next.forwardMACs, node.numParams+next.numParams
	}
	node.op, s.nodes = op, slices.Delete(s.nodes, s.nodeIndex+1, s.nodeIndex+numNodes)
	s.recordRewrite(1)
}
