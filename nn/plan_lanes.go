package nn

import "convoy/kernels"

// vectoriseConvsAcrossImages is the graph rewrite that fuses a network's first
// narrow convolutions into one operator, which computes one image in each SIMD
// lane. It takes each convolution that satisfies kernels.LaneStage.Fits, with
// its activation and 2×2 pooling, and with a second activation after a
// Subsample. It also takes a Flatten after the last convolution. The fused
// operator reads NCHW images and computes no input gradient, so it can only be
// the first operator of the whole network.
var vectoriseConvsAcrossImages = graphRewrite{
	name: "lanes", modes: forTrainingAndInference, changesRounding: true,
	description: "the first narrow convolutions compute 16 images at a time, one in each lane of the vectors",
	apply: func(s rewriteSite) {
		if o := s.net.options; s.nodeIndex > 0 || s.nestingDepth > 0 || o.Direct || o.Freezable || len(s.net.frozenLayerNames) > 0 {
			return
		}
		op, taken := &imagePerLaneConvsOp{}, 0
		var stages []kernels.LaneStage
		var convs []*Info
		for stage, params, n := matchLaneStage(s.nodes); n > 0; stage, params, n = matchLaneStage(s.nodes[taken:]) {
			stages, op.convs, convs = append(stages, stage), append(op.convs, params), append(convs, s.nodes[taken].layerInfos[0])
			taken += n
		}
		if taken == 0 {
			return
		}
		if _, flattens := s.nodeAt(taken).op.(flattenOp); flattens {
			taken++
		}
		n := len(stages)
		op.plan, op.shape, convs[0].Stages = kernels.NewLanes(stages), s.nodes[taken-1].outShape, stages
		op.stageWeights, op.stageBiases, op.stageWeightGrads, op.stageBiasGrads = make([][]float32, n), make([][]float32, n), make([][]float32, n), make([][]float32, n)
		s.fuseNodes(taken, op)
		for _, info := range convs {
			info.Conv, info.Algorithm = nil, "lanes"
		}
	},
}

// matchLaneStage matches the first nodes against one stage of the
// image-per-lane kernels: a convolution with a bias, and its activation and
// pooling. It returns the stage, its parameters and the number of matched
// nodes. numNodes is 0 if the nodes form no stage that those kernels support.
func matchLaneStage(nodes []*opNode) (s kernels.LaneStage, p convParams, numNodes int) {
	for _, node := range nodes {
		if c, ok := node.op.(*convOp); ok && numNodes == 0 && !c.geometry.NoBias {
			s.Conv, p = c.geometry, c.convParams
		} else if numNodes == 0 || !tryAddToLaneStage(&s, node.firstLayer) {
			break
		}
		if sub, ok := node.op.(*subsampleOp); ok {
			// The kernels expect the Subsample layer's scale and shift directly
			// after the convolution's bias, in one slice.
			p.bias.end = sub.shift.end
		}
		numNodes++
	}
	if !s.Fits() {
		return s, p, 0
	}
	return s, p, numNodes
}

// laneActivations maps a layer's type name to the corresponding activation of
// the image-per-lane convolution kernels. Those kernels support no other
// activations.
var laneActivations = map[string]kernels.Activation{
	"relu": kernels.ReLU, "sigmoid": kernels.Sigmoid, "tanh": kernels.Tanh, "scaled_tanh": kernels.ScaledTanh,
}

// tryAddToLaneStage fuses the activation or pooling layer l into s, a
// convolution stage of the image-per-lane kernels. It returns false if the
// stage cannot compute l at this position.
func tryAddToLaneStage(s *kernels.LaneStage, l Layer) bool {
	activation, activates := laneActivations[l.typeName()]
	switch pooling := lanePoolingOf(l); {
	case activates && s.Pooling == kernels.Unpooled && s.Activation == kernels.Identity:
		s.Activation = activation
	case activates && s.Pooling == kernels.Subsampled && s.After == kernels.Identity:
		s.After = activation
	case pooling != kernels.Unpooled && s.Pooling == kernels.Unpooled:
		s.Pooling = pooling
	default:
		return false
	}
	return true
}

// lanePoolingOf returns the kind of pooling with which the image-per-lane
// kernels compute layer l. It returns kernels.Unpooled unless l is a supported
// 2×2 pooling with stride 2.
func lanePoolingOf(l Layer) kernels.Pooling {
	switch l {
	case MaxPool{Kernel: 2}, MaxPool{Kernel: 2, Stride: 2}:
		return kernels.MaxPooled
	case AvgPool{Kernel: 2}, AvgPool{Kernel: 2, Stride: 2}:
		return kernels.AveragePooled
	}
	if sub, ok := l.(Subsample); ok && !sub.Max {
		return kernels.Subsampled
	}
	return kernels.Unpooled
}

// imagePerLaneConvsOp computes a network's first narrow convolutions, with
// their activations and poolings, as one fused operator. It vectorises across
// the batch: each SIMD lane computes a different image.
type imagePerLaneConvsOp struct {
	plan *kernels.Lanes
	// shape is the output shape of the last fused layer.
	shape Shape
	convs []convParams

	// These slices hold the weights, the biases and their gradients in the
	// current pass, with one element for each fused convolution.
	stageWeights, stageBiases, stageWeightGrads, stageBiasGrads [][]float32
	// outputNCHW and gradOutputNCHW hold the operator's output and output
	// gradient in the kernels' NCHW layout, if that differs from NHWC.
	outputNCHW, gradOutputNCHW []float32
}

func (o *imagePerLaneConvsOp) outShape() Shape  { return o.shape }
func (o *imagePerLaneConvsOp) traits() opTraits { return opTraits{takesNCHWInput: true} }

func (o *imagePerLaneConvsOp) memoryBytes(microBatchOffsets []int) (packedBytes, activationBytes int) {
	n := microBatchOffsets[len(microBatchOffsets)-1]
	activationBytes = o.plan.Bytes(n)
	if o.needsLayoutConversion() {
		activationBytes += 2 * bytesPerFloat * n * o.shape.Len()
	}
	for i := range o.convs {
		packedBytes += o.convs[i].sparseTable.memoryBytes()
	}
	return packedBytes, activationBytes
}

// needsLayoutConversion reports whether the kernels' NCHW output must be
// converted to NHWC for the next operator. With one channel or one pixel, both
// layouts are the same.
func (o *imagePerLaneConvsOp) needsLayoutConversion() bool {
	return o.shape.C > 1 && o.shape.numPixels() > 1
}

func (o *imagePerLaneConvsOp) packWeights(r *runContext) {
	for i := range o.convs {
		o.stageWeights[i], o.stageBiases[i] = o.convs[i].denseWeights(r.params), o.convs[i].bias.slice(r.params)
	}
	o.plan.Pack(o.stageWeights, r.training)
}

func (o *imagePerLaneConvsOp) sharePackedWeights(from weightPacker) {
	o.plan.Share(from.(*imagePerLaneConvsOp).plan)
	copy(o.stageBiases, from.(*imagePerLaneConvsOp).stageBiases)
}

func (o *imagePerLaneConvsOp) forward(r *runContext, x, y kernels.Maps) {
	cuts := r.effectiveMicroBatchOffsets()
	if !o.needsLayoutConversion() {
		o.plan.Forward(r.pool, cuts, x.V, o.stageBiases, y.V)
		return
	}
	planes := r.mapsInBuffer(&o.outputNCHW, o.shape)
	o.plan.Forward(r.pool, cuts, x.V, o.stageBiases, planes.V)
	kernels.NCHWToMaps(r.pool, r.numExamples, o.shape.C, o.shape.numPixels(), planes.V, y)
}

func (o *imagePerLaneConvsOp) backward(r *runContext, _, _, gy, _ kernels.Maps, _ bool) {
	if o.needsLayoutConversion() {
		planes := r.mapsInBuffer(&o.gradOutputNCHW, o.shape)
		kernels.MapsToNCHW(r.pool, r.numExamples, o.shape.C, o.shape.numPixels(), gy, planes.V)
		gy = planes
	}
	for i := range o.convs {
		o.stageWeightGrads[i], o.stageBiasGrads[i] = o.convs[i].weightGradBuffer(r), r.paramGrad(o.convs[i].bias)
	}
	o.plan.Backward(r.pool, gy.V, o.stageWeightGrads, o.stageBiasGrads)
	for i := range o.convs {
		o.convs[i].gatherSparseGrad(r)
	}
}
