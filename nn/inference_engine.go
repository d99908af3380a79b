package nn

import (
	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// An inferenceEngine is one plan of an Inference with its buffers. It computes on one pool.
type inferenceEngine struct {
	inference *Inference
	ops       *opChain
	run       runContext

	augmentedImages, imagesNHWC []float32 // a view of some images, and the same as maps
	lateStageInput              []float32 // the input of the late operators, or of a probe
	outputBuffer                []float32
}

func (f *Inference) newEngine(pool *kernels.Pool) *inferenceEngine {
	op, packers := f.net.planInference()
	e := &inferenceEngine{inference: f, ops: op, run: runContext{pool: pool, params: f.params}}
	for i, p := range packers {
		shareOrPackWeights(p, f.weightOwners[i], &e.run)
	}
	return e
}

// planInference returns the operators for the forward pass only, and those among them that prepare
// weights, in the same order in every call. Nothing reads a map after the next operator, so all
// chains of one depth write into the same few buffers, which stay in the cache.
func (n *Net) planInference() (op *opChain, packers []weightPacker) {
	type buffers struct {
		sides    [2][]float32 // for the outputs of operators, in turn
		shortcut []float32
	}
	var depths []*buffers
	op = n.planOps(forInference)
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
			case *auxiliaryOp:
				node.innerChains = nil // only backward runs it
			case weightPacker:
				packers = append(packers, op)
			}
		}
	})
	return op, packers
}

// A inferenceRequest is what a call of a Run asks for: size values for each image, from the output of the
// operators before end.
type inferenceRequest struct {
	images, results               []float32
	endNodeIndex, resultsPerImage int
	wantsFeatures                 bool
}

// computeImageGroup answers a request for images [low, high), which are at most a group.
func (e *inferenceEngine) computeImageGroup(q *inferenceRequest, low, high int) {
	f, size := e.inference, e.inference.net.inShape.Len()
	mean := q.results[low*q.resultsPerImage : high*q.resultsPerImage]
	clear(mean)
	for _, w := range f.views {
		y, ok := e.forwardInStages(w, q.images[low*size:high*size], high-low, q.endNodeIndex)
		if !ok {
			return
		}
		if q.wantsFeatures {
			y = e.toFeatureVectors(y)
		}
		if len(f.views) == 1 {
			copy(mean, y.V)
			return
		}
		for i := range mean {
			mean[i] += float32(w.weightInMean * y.V[i])
		}
	}
}

// forwardInStages runs the operators before end on a view of n images: the early ones on a few images at a
// time, and the late ones on all.
func (e *inferenceEngine) forwardInStages(w augmentedView, images []float32, n, end int) (kernels.Maps, bool) {
	g, size := e.inference.batching, e.inference.net.inShape.Len()
	if n <= g.earlyBatchSize {
		return e.forward(0, end, n, e.prepareInput(w, images, n))
	}
	late := min(g.firstLateNode, end)
	s := e.ops.inputShapeAt(late)
	e.run.numExamples = n
	all := e.run.mapsInBuffer(&e.lateStageInput, s)
	for low := 0; low < n; low += g.earlyBatchSize {
		k := min(g.earlyBatchSize, n-low)
		y, ok := e.forward(0, late, k, e.prepareInput(w, images[low*size:][:k*size], k))
		if !ok {
			return y, false
		}
		copy(all.V[low*s.Len():], y.V[:k*s.Len()])
	}
	return e.forward(late, end, n, all)
}

// inputShapeAt returns the shape between operators i−1 and i.
func (c *opChain) inputShapeAt(i int) Shape {
	if i == len(c.nodes) {
		return c.outShape()
	}
	return c.nodes[i].inShape
}

// prepareInput returns a view of n images as the first operator takes it.
func (e *inferenceEngine) prepareInput(w augmentedView, images []float32, n int) kernels.Maps {
	in := e.inference.net.inShape
	if w.shiftPixels != 0 || w.flip {
		e.augmentedImages = floats.Grown(e.augmentedImages, len(images))
		for i := range n {
			w.transformImage(sliceExample(e.augmentedImages, i, in), sliceExample(images, i, in), in)
		}
		images = e.augmentedImages
	}
	e.run.numExamples = n
	return e.ops.toInputLayout(&e.run, images, &e.imagesNHWC)
}

// forward runs operators [first, end) on n images, unless the run is abandoned.
func (e *inferenceEngine) forward(first, end, n int, x kernels.Maps) (kernels.Maps, bool) {
	e.run.numExamples = n
	return e.ops.forwardRange(first, end, &e.run, x, e.run.mapsInBuffer(&e.outputBuffer, e.ops.outShape()))
}

// toFeatureVectors turns the input of the last layer with weights into vectors.
func (e *inferenceEngine) toFeatureVectors(x kernels.Maps) kernels.Maps {
	r, s := &e.run, e.inference.featureShape
	y := r.mapsInBuffer(&e.outputBuffer, Shape{e.inference.FeatureLen(), 1, 1})
	if e.inference.headIsFullInputConv {
		kernels.MapsToNCHW(r.pool, r.numExamples, s.C, s.numPixels(), x, y.V)
	} else {
		kernels.AvgPoolForward(r.pool, globalPoolGeometry(s), r.numExamples, x, y)
	}
	return y
}
