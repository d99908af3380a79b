package nn

import (
	"cmp"
	"slices"
)

// allRewrites turn the plain operators into those that run. Each goes through the whole network
// before the next one begins. A new one has a file plan_NAME.go and a line here.
//
// Those that decide bits come first, so that they fire in the same places whichever of the others
// are switched off.
var allRewrites = []*graphRewrite{
	&useSIMDLanes,
	&fullInputConvToLinear,
	&moveAvgPoolBeforeConv,
	&foldBatchNormIntoConv,
	&quantiseConvToInt16,
	&foldPadIntoConv,
	&fuseReLU,
	&fuseActivation,
	&fuseResidualAdd,
	&skipStochasticDepth,
	&fuseReLUGradIntoPool,
	&shareDenseBlockStats,
	&fuseNeighboursIntoConv,
	&fuseStemConvPool,
	&fuseConvEpilogue,
	&fuseInvertedResidual,
	&fuseConvPool,
	&elideDenseBlockInputCopy,
	&compactInferenceWeights,
}

// A graphRewrite fuses operators, or chooses a faster way to compute them.
type graphRewrite struct {
	name, description string // for `model summary --plan`
	modes             planMode
	// changesRounding says that the results round differently without it. Such a rewrite is part of
	// job.ArithmeticVersion, and must fire alike in evaluations and in inference.
	changesRounding bool
	// apply is called for each link, from first to last, and for a chain before those inside it.
	apply func(s rewriteSite)
}

// A planMode is what a network is planned for.
type planMode int

const (
	forTraining             planMode = 1 << iota // a Pass, which also evaluates
	forInference                                 // an Inference
	forTrainingAndInference = forTraining | forInference
)

// planOps returns the network's operators, with buffers of their own.
func (n *Net) planOps(p planMode) *opChain {
	c, err := n.model.buildChain(newOpBuilder(n.options, n.frozenNames), n.inShape)
	if err != nil {
		panic("nn: a network that was built does not bind: " + err.Error())
	}
	n.applyRewrites(c, p)
	return c
}

// applyRewrites applies the network's rewrites to a chain of plain operators, and lays out its buffers.
func (n *Net) applyRewrites(bound *opChain, p planMode) {
	for _, r := range n.rewrites {
		if r.modes&p == 0 {
			continue
		}
		bound.walkChains(func(c *opChain) {
			for i := 0; i < len(c.nodes); i++ {
				r.apply(rewriteSite{c, i, n, p, r})
			}
		})
	}
	bound.planBuffers()
}

// A rewriteSite is where a rewrite looks for its pattern: the links of a chain from i on.
type rewriteSite struct {
	*opChain
	nodeIndex int
	net       *Net
	mode      planMode
	rewrite   *graphRewrite
}

// nodeAt returns link k of the site. Behind the chain's end that is an empty one.
func (s rewriteSite) nodeAt(k int) opNode {
	if s.nodeIndex+k >= len(s.nodes) {
		return opNode{}
	}
	return *s.nodes[s.nodeIndex+k]
}

// matchOpPair returns the first two operators of a site, if they have the given types.
func matchOpPair[A, B any](s rewriteSite) (A, B, bool) {
	a, first := s.nodeAt(0).op.(A)
	b, second := s.nodeAt(1).op.(B)
	return a, b, first && second
}

// wouldFuseHeadLayer reports whether the first n links include or follow the network's last layer with
// weights. Its input is the features of an Inference, so it must stay apart.
func (s rewriteSite) wouldFuseHeadLayer(n int) bool {
	return s.nestingDepth == 0 && s.nodeIndex+n > s.lastWeightedNode()
}

// recordRewrite records that the rewrite has changed the first n links.
func (s rewriteSite) recordRewrite(n int) {
	for _, node := range s.nodes[s.nodeIndex:][:n] {
		node.appliedRewrites = append(node.appliedRewrites, s.rewrite)
	}
}

// fuseNodes replaces the first n links by one, which op computes.
func (s rewriteSite) fuseNodes(n int, op operator) {
	node := s.nodes[s.nodeIndex]
	for _, next := range s.nodes[s.nodeIndex+1:][:n-1] {
		for _, info := range next.layerInfos {
			info.Algorithm = cmp.Or(info.Algorithm, algorithmFused) // a convolution keeps its own
		}
		node.layerInfos, node.innerChains, node.appliedRewrites = append(node.layerInfos, next.layerInfos...), append(node.innerChains, next.innerChains...), append(node.appliedRewrites, next.appliedRewrites...)
		node.requiresGrad, node.usesRNG, node.hasWeights = node.requiresGrad || next.requiresGrad, node.usesRNG || next.usesRNG, node.hasWeights || next.hasWeights
		node.updatesRunningStats = node.updatesRunningStats || next.updatesRunningStats
		node.outShape, node.forwardMACs, node.numParams = next.outShape, node.forwardMACs+next.forwardMACs, node.numParams+next.numParams
	}
	node.op, s.nodes = op, slices.Delete(s.nodes, s.nodeIndex+1, s.nodeIndex+n)
	s.recordRewrite(1)
}
