package nn

import "convoy/kernels"

// useSIMDLanes takes the first layers of a network: convolutions for which kernels.LaneStage.Fits, each
// with its activation and 2×2 pooling (after a Subsample also a second activation), and a Flatten
// after the last. Its operator takes images as they come, [C][H][W]. It computes no gradient of its
// input, so only a whole network can begin with it.
var useSIMDLanes = graphRewrite{
	name: "lanes", modes: forTrainingAndInference, changesRounding: true,
	description: "the first narrow convolutions compute 16 images at a time, one in each lane of the vectors",
	apply: func(s rewriteSite) {
		if o := s.net.options; s.nodeIndex > 0 || s.nestingDepth > 0 || o.Direct || o.Freezable || len(s.net.frozenNames) > 0 {
			return
		}
		op, taken := &simdLanesOp{}, 0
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

// matchLaneStage returns the stage that the first links form, its parameters, and the number of those
// links. That is 0 unless they begin with a convolution that has a bias, and the stage fits.
func matchLaneStage(links []*opNode) (s kernels.LaneStage, p convParams, n int) {
	for _, node := range links {
		if c, ok := node.op.(*convOp); ok && n == 0 && !c.geometry.NoBias {
			s.Conv, p = c.geometry, c.convParams
		} else if n == 0 || !tryAddToLaneStage(&s, node.firstLayer) {
			break
		}
		if sub, ok := node.op.(*subsampleOp); ok {
			p.bias.end = sub.shift.end // the kernels take its parameters with the bias
		}
		n++
	}
	if !s.Fits() {
		return s, p, 0
	}
	return s, p, n
}

// laneActivations are the activations that the lanes compute, by the layer's kind.
var laneActivations = map[string]kernels.Activation{
	"relu": kernels.ReLU, "sigmoid": kernels.Sigmoid, "tanh": kernels.Tanh, "scaled_tanh": kernels.ScaledTanh,
}

// tryAddToLaneStage adds a layer to a convolution's stage, and reports whether it has a place there.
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

// lanePoolingOf returns Unpooled unless a layer pools by squares of 2×2 side by side.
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

// simdLanesOp is the operator for the layers that useSIMDLanes takes.
type simdLanesOp struct {
	plan  *kernels.Lanes
	shape Shape // the output's shape
	convs []convParams

	stageWeights, stageBiases, stageWeightGrads, stageBiasGrads [][]float32 // each stage's weights, biases and their gradients in the current pass
	outputNCHW, gradOutputNCHW                                  []float32   // in the kernels' order, [C][H][W]
}

func (o *simdLanesOp) outShape() Shape  { return o.shape }
func (o *simdLanesOp) traits() opTraits { return opTraits{takesNCHWInput: true} }

func (o *simdLanesOp) memoryBytes(cuts []int) (packed, activations int) {
	n := cuts[len(cuts)-1]
	activations = o.plan.Bytes(n)
	if o.needsLayoutConversion() {
		activations += 2 * bytesPerFloat * n * o.shape.Len()
	}
	for i := range o.convs {
		packed += o.convs[i].sparseTable.memoryBytes()
	}
	return packed, activations
}

// needsLayoutConversion reports whether the kernels and the chain order the output differently.
func (o *simdLanesOp) needsLayoutConversion() bool { return o.shape.C > 1 && o.shape.numPixels() > 1 }

func (o *simdLanesOp) packWeights(r *runContext) {
	for i := range o.convs {
		o.stageWeights[i], o.stageBiases[i] = o.convs[i].denseWeights(r.params), o.convs[i].bias.slice(r.params)
	}
	o.plan.Pack(o.stageWeights, r.training)
}

func (o *simdLanesOp) sharePackedWeights(from weightPacker) {
	o.plan.Share(from.(*simdLanesOp).plan)
	copy(o.stageBiases, from.(*simdLanesOp).stageBiases)
}

func (o *simdLanesOp) forward(r *runContext, x, y kernels.Maps) {
	cuts := r.effectiveMicroBatchCuts()
	if !o.needsLayoutConversion() {
		o.plan.Forward(r.pool, cuts, x.V, o.stageBiases, y.V)
		return
	}
	planes := r.mapsInBuffer(&o.outputNCHW, o.shape)
	o.plan.Forward(r.pool, cuts, x.V, o.stageBiases, planes.V)
	kernels.NCHWToMaps(r.pool, r.numExamples, o.shape.C, o.shape.numPixels(), planes.V, y)
}

func (o *simdLanesOp) backward(r *runContext, _, _, gy, _ kernels.Maps, _ bool) {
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
