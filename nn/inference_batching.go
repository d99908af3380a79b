package nn

// An inferenceBatching holds the batch sizes that inference uses for a
// network's early and late layers. They affect only speed, not results.
//
// The early layers have large feature maps and few weights. So they take few
// images at a time, and the feature maps stay in the CPU cache. The late layers
// have small feature maps and many weights. So they take a group of images
// together, which shares the cost of reading the weights.
type inferenceBatching struct {
	// earlyLayersBatchSize is the number of images that inference runs through
	// the network's early layers at a time.
	earlyLayersBatchSize int
	// firstLateLayerNodeIndex is the index of the first node whose weights are
	// larger than both its feature maps and half of an L2 cache. From this node
	// on, inference uses the batch size of the late layers.
	firstLateLayerNodeIndex int
	// maxLateLayersBatchSize is the maximum number of images that inference
	// runs through the network's late layers at a time.
	maxLateLayersBatchSize int
	// minImagesPerThreadTeam is the minimum number of images for which inference
	// forms a separate thread team. With fewer images, it is faster to divide
	// each layer among the threads, so that each thread reads only its part of
	// the weights.
	minImagesPerThreadTeam int
}

const (
	// maxEarlyLayersActivationFloats limits the largest feature maps of one
	// inference batch in the early layers, in floats. It is half of an L2 cache.
	maxEarlyLayersActivationFloats = 128 << 10
	// minLateLayersBatchSize is the lower bound of the batch size that inference
	// chooses for the late layers, so that several images share each read of
	// the weights.
	minLateLayersBatchSize = 8
	// maxEarlyLayersBatchSize limits the inference batch size in the early
	// layers, for networks whose feature maps are so small that more images
	// would fit into the CPU cache.
	maxEarlyLayersBatchSize = 64
	// maxParamsFittingCPUCache is the number of parameters above which a network's
	// weights fit into no CPU cache, and must be read from main memory.
	maxParamsFittingCPUCache = 16 << 20
	// memoryBoundMACsPerParam is the number of multiply-adds per parameter below
	// which a network is memory-bound if its weights exceed the CPU cache:
	// reading a weight then takes longer than computing with it.
	memoryBoundMACsPerParam = 64
	// imagesPerSIMDBatch is the number of images that the kernels compute at a
	// time when they put one image in each SIMD lane.
	imagesPerSIMDBatch = 16
)

// newInferenceBatching divides the network's operators c into early and late
// layers, and chooses an inference batch size for each part.
func newInferenceBatching(c *opChain, numParams int) inferenceBatching {
	g, largest := inferenceBatching{firstLateLayerNodeIndex: len(c.nodes), minImagesPerThreadTeam: 2}, 1
	for i, node := range c.nodes {
		end := numParams
		if i+1 < len(c.nodes) {
			end = c.nodes[i+1].paramOffset
		}
		if end-node.paramOffset > max(node.inShape.Len()+node.outShape.Len(), maxEarlyLayersActivationFloats) {
			g.firstLateLayerNodeIndex = i
			break
		}
		largest = max(largest, node.inShape.Len(), node.outShape.Len())
	}
	macs := 0
	for _, node := range c.nodes {
		macs += node.forwardMACs
	}
	if numParams > maxParamsFittingCPUCache && macs < memoryBoundMACsPerParam*numParams {
		g.minImagesPerThreadTeam = minLateLayersBatchSize
	}
	g.earlyLayersBatchSize = min(max(maxEarlyLayersActivationFloats/largest, 1), maxEarlyLayersBatchSize)
	if _, ok := c.nodes[0].op.(*imagePerLaneConvsOp); ok {
		g.earlyLayersBatchSize = (g.earlyLayersBatchSize + imagesPerSIMDBatch - 1) / imagesPerSIMDBatch * imagesPerSIMDBatch
	}
	g.maxLateLayersBatchSize = max(g.earlyLayersBatchSize, minLateLayersBatchSize)
	return g
}
