package nn

// A inferenceBatching says how many images go through which operators together. It changes no bits.
//
// In the first layers the maps are large and the weights few, so images take them one by one, and
// their maps stay in the cache. In the last layers it is the other way round, so a group of images
// shares each reading of the weights.
type inferenceBatching struct {
	earlyBatchSize   int // images that go through the early operators together
	firstLateNode    int // the first late operator
	maxLateBatchSize int // images that go through the late operators together, at most
	// minImagesPerTeam is how many images each team of threads needs at least. With
	// fewer, it is faster if each thread reads only its part of the weights.
	minImagesPerTeam int
}

const (
	maxEarlyActivationFloats            = 128 << 10 // of the largest maps of the early images: half a second-level cache
	minLateBatchSize, maxEarlyBatchSize = 8, 64
	// Reading more weights than any cache holds takes longer than memoryBoundMACsPerParam multiply-adds with each.
	maxCacheableParams, memoryBoundMACsPerParam = 16 << 20, 64
	imagesPerSIMDBatch                          = 16 // that the lanes compute at a time
)

// newInferenceBatching returns the grouping for a network's chain and its number of parameters.
func newInferenceBatching(c *opChain, params int) inferenceBatching {
	g, largest := inferenceBatching{firstLateNode: len(c.nodes), minImagesPerTeam: 2}, 1
	for i, node := range c.nodes {
		end := params
		if i+1 < len(c.nodes) {
			end = c.nodes[i+1].paramOffset
		}
		if end-node.paramOffset > max(node.inShape.Len()+node.outShape.Len(), maxEarlyActivationFloats) {
			g.firstLateNode = i
			break
		}
		largest = max(largest, node.inShape.Len(), node.outShape.Len())
	}
	macs := 0
	for _, node := range c.nodes {
		macs += node.forwardMACs
	}
	if params > maxCacheableParams && macs < memoryBoundMACsPerParam*params {
		g.minImagesPerTeam = minLateBatchSize
	}
	g.earlyBatchSize = min(max(maxEarlyActivationFloats/largest, 1), maxEarlyBatchSize)
	if _, ok := c.nodes[0].op.(*simdLanesOp); ok {
		g.earlyBatchSize = (g.earlyBatchSize + imagesPerSIMDBatch - 1) / imagesPerSIMDBatch * imagesPerSIMDBatch
	}
	g.maxLateBatchSize = max(g.earlyBatchSize, minLateBatchSize)
	return g
}
