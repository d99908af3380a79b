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
		for stage, params, n := matchImagePerLaneConvStage(s.nodes); n > 0; stage, params, n = matchImagePerLaneConvStage(s.nodes[taken:]) {
			stages, op.convParamRanges, convs = append(stages, stage), append(op.convParamRanges, params), append(convs, s.nodes[taken].layerSummaries[0])
			taken += n
		}
		if taken == 0 {
			return
		}
		if _, flattens := s.nodeAt(taken).op.(flattenOp); flattens {
			taken++
		}
		n := len(stages)
		op.kernelPlan, op.outputShape, convs[0].Stages = kernels.NewLanes(stages), s.nodes[taken-1].outShape, stages
		op.stageWeights, op.stageBiases, op.stageWeightGrads, op.stageBiasGrads = make([][]float32, n), make([][]float32, n), make([][]float32, n), make([][]float32, n)
		s.fuseNodes(taken, op)
		for _, info := range convs {
			info.Conv, info.Algorithm = nil, "lanes"
		}
	},
}

// matchImagePerLaneConvStage matches the first nodes against one stage of the
// image-per-lane kernels: a convolution with a bias, and its activation and
// pooling. It returns the stage, its parameters and the number of matched
// nodes. numNodes is 0 if the nodes form no stage that those kernels support.
func matchImagePerLaneConvStage(nodes []*opNode) (s kernels.LaneStage, p convParamRanges, numNodes int) {
	for _, node := range nodes {
		if c, ok := node.op.(*convOp); ok && numNodes == 0 && !c.geometry.NoBias {
			s.Conv, p = c.geometry, c.convParamRanges
		} else if numNodes == 0 || !tryFuseIntoImagePerLaneStage(&s, node.firstSourceLayer) {
			break
		}
		if sub, ok := node.op.(*trainablePoolingOp); ok {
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

// imagePerLaneActivationByName maps a layer's type name to the corresponding activation of
// the image-per-lane convolution kernels. Those kernels support no other
// activations.
var imagePerLaneActivationByName = map[string]kernels.Activation{
	"relu": kernels.ReLU, "sigmoid": kernels.Sigmoid, "tanh": kernels.Tanh, "scaled_tanh": kernels.ScaledTanh,
}

// tryFuseIntoImagePerLaneStage fuses the activation or pooling layer l into s, a
// convolution stage of the image-per-lane kernels. It returns false if the
// stage cannot compute l at this position.
func tryFuseIntoImagePerLaneStage(s *kernels.LaneStage, l Layer) bool {
	activation, activates := imagePerLaneActivationByName[l.typeName()]
	switch pooling := imagePerLanePoolingOf(l); {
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

// imagePerLanePoolingOf returns the kind of pooling with which the image-per-lane
// kernels compute layer l. It returns kernels.Unpooled unless l is a supported
// 2×2 pooling with stride 2.
func imagePerLanePoolingOf(l Layer) kernels.Pooling {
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
	kernelPlan *kernels.Lanes
	// outputShape is the output shape of the last fused layer.
	outputShape     Shape
	convParamRanges []convParamRanges

	// These slices hold the weights, the biases and their gradients in the
	// current pass, with one element for each fused convolution.
	stageWeights, stageBiases, stageWeightGrads, stageBiasGrads [][]float32
	// outputNCHW and gradOutputNCHW hold the operator's output and output
	// gradient in the kernels' NCHW layout, if that differs from NHWC.
	outputNCHW, gradOutputNCHW []float32
}

func (o *imagePerLaneConvsOp) outShape() Shape  { return o.outputShape }
func (o *imagePerLaneConvsOp) traits() opTraits { return opTraits{takesNCHWInput: true} }

func (o *imagePerLaneConvsOp) memoryBytes(microBatchOffsets []int) (packedBytes, activationBytes int) {
	n := microBatchOffsets[len(microBatchOffsets)-1]
	activationBytes = o.kernelPlan.Bytes(n)
	if o.needsLayoutConversion() {
		activationBytes += 2 * bytesPerFloat * n * o.outputShape.Len()
	}
	for i := range o.convParamRanges {
		packedBytes += o.convParamRanges[i].sparseConnections.memoryBytes()
	}
	return packedBytes, activationBytes
}

// needsLayoutConversion reports whether the kernels' NCHW output must be
// converted to NHWC for the next operator. With one channel or one pixel, both
// layouts are the same.
func (o *imagePerLaneConvsOp) needsLayoutConversion() bool {
	return o.outputShape.C > 1 && o.outputShape.numPixels() > 1
}

func (o *imagePerLaneConvsOp) prepareWeights(r *runContext) {
	for i := range o.convParamRanges {
		o.stageWeights[i], o.stageBiases[i] = o.convParamRanges[i].denseWeights(r.params), o.convParamRanges[i].bias.slice(r.params)
	}
	o.kernelPlan.Pack(o.stageWeights, r.training)
}

func (o *imagePerLaneConvsOp) sharePackedWeights(from weightPacker) {
	o.kernelPlan.Share(from.(*imagePerLaneConvsOp).kernelPlan)
	copy(o.stageBiases, from.(*imagePerLaneConvsOp).stageBiases)
}

func (o *imagePerLaneConvsOp) forward(r *runContext, x, y kernels.Maps) {
	cuts := r.effectiveMicroBatchOffsets()
	if !o.needsLayoutConversion() {
		o.kernelPlan.Forward(r.pool, cuts, x.V, o.stageBiases, y.V)
		return
	}
	planes := r.mapsInBuffer(&o.outputNCHW, o.outputShape)
	o.kernelPlan.Forward(r.pool, cuts, x.V, o.stageBiases, planes.V)
	kernels.NCHWToMaps(r.pool, r.numExamples, o.outputShape.C, o.outputShape.numPixels(), planes.V, y)
}

func (o *imagePerLaneConvsOp) backward(r *runContext, _, _, gy, _ kernels.Maps, _ bool) {
	if o.needsLayoutConversion() {
		planes := r.mapsInBuffer(&o.gradOutputNCHW, o.outputShape)
		kernels.MapsToNCHW(r.pool, r.numExamples, o.outputShape.C, o.outputShape.numPixels(), gy, planes.V)
		gy = planes
	}
	for i := range o.convParamRanges {
		o.stageWeightGrads[i], o.stageBiasGrads[i] = o.convParamRanges[i].weightGradBuffer(r), r.paramGrad(o.convParamRanges[i].bias)
	}
	o.kernelPlan.Backward(r.pool, gy.V, o.stageWeightGrads, o.stageBiasGrads)
	for i := range o.convParamRanges {
		o.convParamRanges[i].gatherConnectedWeightGrads(r)
	}
}
