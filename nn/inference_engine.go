package nn

import (
	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// An inferenceEngine is one instance of an Inference's operators, with its own
// activation buffers. One thread team uses it at a time. All engines of an
// Inference share the packed weights.
type inferenceEngine struct {
	inference *Inference
	ops       *opChain
	run       runContext

	// augmentedImages holds the input images after a test-time shift or flip.
	// imagesNHWC holds the input images converted to NHWC.
	augmentedImages, imagesNHWC []float32
	// lateLayersInput collects the early layers' outputs for a group of images,
	// as the input of the late layers. Saliency maps also use this buffer, for
	// the occluded feature maps.
	lateLayersInput []float32
	outputBuffer    []float32
}

func (inf *Inference) newEngine(pool *kernels.Pool) *inferenceEngine {
	op, packers := inf.net.buildInferenceOps()
	e := &inferenceEngine{inference: inf, ops: op, run: runContext{pool: pool, params: inf.params}}
	for i, p := range packers {
		shareOrPackWeights(p, inf.opsOwningPackedWeights[i], &e.run)
	}
	return e
}

// buildInferenceOps builds the network's operators for the forward pass only. It
// also returns the operators that pack weights, in the same order in every
// call. In inference, only the next operator reads an output. So all chains of
// one nesting depth write into the same few buffers, which stay in the CPU
// cache.
func (n *Net) buildInferenceOps() (op *opChain, packers []weightPacker) {
	type buffers struct {
		// Consecutive operators write their outputs to these two buffers
		// alternately.
		sides    [2][]float32
		shortcut []float32
	}
	var depths []*buffers
	op = n.buildOptimisedOps(forInference)
	op.walkChains(func(c *opChain) {
		if c.nestingDepth == len(depths) {
			depths = append(depths, &buffers{})
		}
		shared, side := depths[c.nestingDepth], 0
		for i, node := range c.nodes {
			if c.hasOutputBuffer(i) {
				node.outputBuffer, side = &shared.sides[side], side^1
			}
			switch op := node.op.(type) {
			case *residualOp:
				op.shortcutBuffer = &shared.shortcut
			case *auxiliaryClassifierOp:
				// An auxiliary classifier runs only in the backward pass, so inference
				// drops it.
				node.innerChains = nil
			case weightPacker:
				packers = append(packers, op)
			}
		}
	})
	return op, packers
}

// An inferenceRequest describes one call of Run.Scores or Run.Features: run the
// nodes before endNodeIndex on the images, and write resultsPerImage values for
// each image to results.
type inferenceRequest struct {
	images, results               []float32
	endNodeIndex, resultsPerImage int
	wantsEmbeddings               bool
}

// inferImageBatch computes the results for the request's images [low, high),
// averaged over the test-time augmentations. The range holds at most
// maxLateLayersBatchSize images, unless the layers run in devicePass, which is nil for the CPU.
func (e *inferenceEngine) inferImageBatch(devicePass *Pass, q *inferenceRequest, low, high int) {
	f, size := e.inference, e.inference.net.inShape.Len()
	mean := q.results[low*q.resultsPerImage : high*q.resultsPerImage]
	clear(mean)
	for _, view := range f.augmentedViews {
		var y kernels.Maps
		var ok bool
		if images := q.images[low*size : high*size]; devicePass != nil {
			y, ok = e.forwardOnDevice(devicePass, view, images, high-low, q.wantsEmbeddings)
		} else {
			y, ok = e.forwardEarlyAndLateLayers(view, images, high-low, q.endNodeIndex)
		}
		if !ok {
			return
		}
		if q.wantsEmbeddings {
			y = e.toEmbeddings(y)
		}
		if len(f.augmentedViews) == 1 {
			copy(mean, y.V)
			return
		}
		for i := range mean {
			mean[i] += float32(view.averagingWeight * y.V[i])
		}
	}
}

// forwardEarlyAndLateLayers runs the nodes before endNode on one augmented view
// of the images. The early layers take a few images at a time, so that their
// large feature maps stay in the CPU cache. The late layers take all images
// together. The second result is false if the run was cancelled.
func (e *inferenceEngine) forwardEarlyAndLateLayers(view augmentedView, images []float32, numImages, endNode int) (kernels.Maps, bool) {
	g, size := e.inference.batching, e.inference.net.inShape.Len()
	if numImages <= g.earlyLayersBatchSize {
		return e.forward(0, endNode, numImages, e.prepareInput(view, images, numImages))
	}
	late := min(g.firstLateLayerNodeIndex, endNode)
	s := e.ops.inputShapeAt(late)
	e.run.numExamples = numImages
	all := e.run.mapsInBuffer(&e.lateLayersInput, s)
	for low := 0; low < numImages; low += g.earlyLayersBatchSize {
		k := min(g.earlyLayersBatchSize, numImages-low)
		y, ok := e.forward(0, late, k, e.prepareInput(view, images[low*size:][:k*size], k))
		if !ok {
			return y, false
		}
		copy(all.V[low*s.Len():], y.V[:k*s.Len()])
	}
	return e.forward(late, endNode, numImages, all)
}

// inputShapeAt returns the input shape of the node at nodeIndex. For nodeIndex
// == len(c.nodes), it returns the chain's output shape.
func (c *opChain) inputShapeAt(nodeIndex int) Shape {
	if nodeIndex == len(c.nodes) {
		return c.outShape()
	}
	return c.nodes[nodeIndex].inShape
}

// prepareInput applies a test-time shift or flip to n images, and returns them
// in the layout that the network's first operator reads.
func (e *inferenceEngine) prepareInput(view augmentedView, images []float32, n int) kernels.Maps {
	in := e.inference.net.inShape
	if view.diagonalShiftPixels != 0 || view.flipsHorizontally {
		e.augmentedImages = floats.Grown(e.augmentedImages, len(images))
		for i := range n {
			view.transformImage(sliceForExample(e.augmentedImages, i, in), sliceForExample(images, i, in), in)
		}
		images = e.augmentedImages
	}
	e.run.numExamples = n
	return e.ops.toInputLayout(&e.run, images, &e.imagesNHWC)
}

// forward runs the nodes [firstNode, endNode) on the input x of numImages
// images, and returns their output. The second result is false if the run was
// cancelled.
func (e *inferenceEngine) forward(firstNode, endNode, numImages int, x kernels.Maps) (kernels.Maps, bool) {
	e.run.numExamples = numImages
	return e.ops.forwardRange(firstNode, endNode, &e.run, x, e.run.mapsInBuffer(&e.outputBuffer, e.ops.outShape()))
}

// toEmbeddings turns x, the input of the classifier head, into one
// embedding vector per image. It flattens x if the head's kernel covers its
// whole input, and otherwise averages each channel.
func (e *inferenceEngine) toEmbeddings(x kernels.Maps) kernels.Maps {
	r, s := &e.run, e.inference.headInputShape
	y := r.mapsInBuffer(&e.outputBuffer, Shape{e.inference.FeatureLen(), 1, 1})
	if e.inference.headIsFullInputConv {
		kernels.MapsToNCHW(r.pool, r.numExamples, s.C, s.numPixels(), x, y.V)
	} else {
		kernels.AvgPoolForward(r.pool, globalPoolGeometry(s), r.numExamples, x, y)
	}
	return y
}
