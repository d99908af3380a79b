package nn

import "convoy/kernels"

// useLanes takes the first layers of a network: convolutions for which kernels.LaneStage.Fits, each
// with its activation and 2×2 pooling (after a Subsample also a second activation), and a Flatten
// after the last. Its operator takes images as they come, [C][H][W]. It computes no gradient of its
// input, so only a whole network can begin with it.
var useLanes = rewrite{
	name: "lanes", when: forBoth, decidesBits: true,
	about: "the first narrow convolutions compute 16 images at a time, one in each lane of the vectors",
	apply: func(s site) {
		if o := s.net.options; s.i > 0 || s.depth > 0 || o.Direct || o.Freezable || len(s.net.frozen) > 0 {
			return
		}
		op, taken := &lanes{}, 0
		var stages []kernels.LaneStage
		var convs []*Info
		for stage, params, n := laneStage(s.links); n > 0; stage, params, n = laneStage(s.links[taken:]) {
			stages, op.convs, convs = append(stages, stage), append(op.convs, params), append(convs, s.links[taken].layers[0])
			taken += n
		}
		if taken == 0 {
			return
		}
		if _, flattens := s.link(taken).op.(flatten); flattens {
			taken++
		}
		n := len(stages)
		op.plan, op.shape, convs[0].Stages = kernels.NewLanes(stages), s.links[taken-1].out, stages
		op.w, op.b, op.gw, op.gb = make([][]float32, n), make([][]float32, n), make([][]float32, n), make([][]float32, n)
		s.fuse(taken, op)
		for _, info := range convs {
			info.Conv, info.Algorithm = nil, "lanes"
		}
	},
}

// laneStage returns the stage that the first links form, its parameters, and the number of those
// links. That is 0 unless they begin with a convolution that has a bias, and the stage fits.
func laneStage(links []*link) (s kernels.LaneStage, p convParams, n int) {
	for _, l := range links {
		if c, ok := l.op.(*conv); ok && n == 0 && !c.s.NoBias {
			s.Conv, p = c.s, c.convParams
		} else if n == 0 || !addToStage(&s, l.layer) {
			break
		}
		if sub, ok := l.op.(*subsample); ok {
			p.bias.high = sub.shift.high // the kernels take its parameters with the bias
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

// addToStage adds a layer to a convolution's stage, and reports whether it has a place there.
func addToStage(s *kernels.LaneStage, l Layer) bool {
	activation, activates := laneActivations[l.kind()]
	switch pooling := lanePooling(l); {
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

// lanePooling returns Unpooled unless a layer pools by squares of 2×2 side by side.
func lanePooling(l Layer) kernels.Pooling {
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

// lanes is the operator for the layers that useLanes takes.
type lanes struct {
	plan  *kernels.Lanes
	shape Shape // the output's shape
	convs []convParams

	w, b, gw, gb [][]float32 // each stage's weights, biases and their gradients in the current pass
	y, gy        []float32   // in the kernels' order, [C][H][W]
}

func (o *lanes) out() Shape     { return o.shape }
func (o *lanes) traits() traits { return traits{images: true} }

func (o *lanes) memory(cuts []int) (packed, activations int) {
	n := cuts[len(cuts)-1]
	activations = o.plan.Bytes(n)
	if o.turned() {
		activations += 2 * floatBytes * n * o.shape.Len()
	}
	for i := range o.convs {
		packed += o.convs[i].table.bytes()
	}
	return packed, activations
}

// turned reports whether the kernels and the chain order the output differently.
func (o *lanes) turned() bool { return o.shape.C > 1 && o.shape.pixels() > 1 }

func (o *lanes) pack(r *run) {
	for i := range o.convs {
		o.w[i], o.b[i] = o.convs[i].kernels(r.params), o.convs[i].bias.of(r.params)
	}
	o.plan.Pack(o.w, r.training)
}

func (o *lanes) share(from packer) {
	o.plan.Share(from.(*lanes).plan)
	copy(o.b, from.(*lanes).b)
}

func (o *lanes) forward(r *run, x, y kernels.Maps) {
	cuts := r.microBatches()
	if !o.turned() {
		o.plan.Forward(r.pool, cuts, x.V, o.b, y.V)
		return
	}
	planes := r.maps(&o.y, o.shape)
	o.plan.Forward(r.pool, cuts, x.V, o.b, planes.V)
	kernels.NCHWToMaps(r.pool, r.n, o.shape.C, o.shape.pixels(), planes.V, y)
}

func (o *lanes) backward(r *run, _, _, gy, _ kernels.Maps, _ bool) {
	if o.turned() {
		planes := r.maps(&o.gy, o.shape)
		kernels.MapsToNCHW(r.pool, r.n, o.shape.C, o.shape.pixels(), gy, planes.V)
		gy = planes
	}
	for i := range o.convs {
		o.gw[i], o.gb[i] = o.convs[i].gradient(r), r.gradientOf(o.convs[i].bias)
	}
	o.plan.Backward(r.pool, gy.V, o.gw, o.gb)
	for i := range o.convs {
		o.convs[i].gathered(r)
	}
}
