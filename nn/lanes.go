package nn

import (
	"cmp"

	"convoy/kernels"
)

// bindLanes binds the first layers of a network to one operator that computes 16 images
// at a time, one in each lane of the vectors. It returns how many layers it took. These
// are convolutions for which kernels.LaneStage.Fits, each with its activation and 2×2
// pooling (after a Subsample also a second activation), and a Flatten after the last.
// The operator takes images as they come, [C][H][W]. It computes no gradient of its
// input, so only a whole network can begin with it.
func (c *chain) bindLanes(b *binder, layers []Layer, names []string, in Shape) (taken int, err error) {
	if b.options.Direct || b.options.Freezable || b.apart || c.depth > 0 || c.wantsInput || len(b.frozen) > 0 {
		return 0, nil
	}
	op, first := &lanes{shape: in}, len(b.infos)
	take := func(n int) {
		for ; n > 0 && err == nil; n-- {
			err = b.within(names[taken], func() error { return op.take(b, layers[taken]) })
			taken++
		}
	}
	var stages []kernels.LaneStage
	for taken < len(layers) {
		stage, n := laneStage(layers[taken:], op.shape)
		if n == 0 || !stage.Fits() {
			break
		}
		stages = append(stages, stage)
		take(n)
	}
	if taken == 0 {
		return 0, nil
	}
	if taken < len(layers) && layers[taken] == (Flatten{}) {
		take(1)
	}
	b.infos[first].Stages = stages
	op.plan = kernels.NewLanes(stages)
	n := len(stages)
	op.w, op.b, op.gw, op.gb = make([][]float32, n), make([][]float32, n), make([][]float32, n), make([][]float32, n)
	b.packers = append(b.packers, op)
	b.below = true
	c.links = append(c.links, link{op: op, in: in, out: op.shape, learns: true})
	return taken, err
}

// laneStage returns the stage that the first layers form, and their number: 0 if the
// first one is not a convolution with a bias.
func laneStage(layers []Layer, in Shape) (s kernels.LaneStage, n int) {
	conv, ok := layers[0].(Conv)
	if !ok || conv.NoBias || conv.check(in) != nil {
		return s, 0
	}
	s.Conv = conv.geometry(in)
	for n = 1; n < len(layers); n++ {
		if l, ok := layers[n].(stager); !ok || !l.stage(&s) {
			break
		}
	}
	return s, n
}

// A stager is a layer that the lanes can compute together with a convolution. stage adds
// it to the convolution's stage and reports whether it has a place there.
type stager interface {
	stage(s *kernels.LaneStage) bool
}

// stageActivation adds an activation to a stage.
func stageActivation(s *kernels.LaneStage, a kernels.Activation) bool {
	switch {
	case s.Pooling == kernels.Unpooled && s.Activation == kernels.Identity:
		s.Activation = a
	case s.Pooling == kernels.Subsampled && s.After == kernels.Identity:
		s.After = a
	default:
		return false
	}
	return true
}

// stagePooling adds a pooling by squares of 2×2 to a stage.
func stagePooling(s *kernels.LaneStage, p kernels.Pooling) bool {
	fits := s.Pooling == kernels.Unpooled
	if fits {
		s.Pooling = p
	}
	return fits
}

// halves reports whether a pooling is by squares of 2×2 side by side.
func halves(kernel, stride, pad int) bool { return kernel == 2 && cmp.Or(stride, 2) == 2 && pad == 0 }

// lanes is the operator for the layers that bindLanes takes.
type lanes struct {
	plan  *kernels.Lanes
	shape Shape // the output's shape
	convs []convParams

	w, b, gw, gb [][]float32 // each stage's weights, biases and their gradients in the current pass
	y, gy        []float32   // in the kernels' order, [C][H][W]
}

// take takes over the next layer, with its parameters, and lists it. It does not
// keep the layer's operator.
func (o *lanes) take(b *binder, l Layer) error {
	before := b.params
	if conv, ok := l.(Conv); ok {
		s, p := conv.geometry(o.shape), conv.params(b, o.shape)
		o.convs = append(o.convs, p)
		o.shape = Shape{s.O, s.OutH(), s.OutW()}
		b.field = b.field.after(s.KH, s.StrideH)
		b.list(l, Info{Out: o.shape, Params: b.params - before, MACs: p.macs(s), Algorithm: "lanes"})
		return nil
	}
	op, err := l.bind(b, o.shape)
	if err != nil {
		return err
	}
	o.convs[len(o.convs)-1].bias.high = b.params // the kernels take a Subsample's parameters with the bias
	o.shape = op.out()
	b.listOperator(l, op, Info{Params: b.params - before, Algorithm: "fused"})
	return nil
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

// reorders reports whether images must be turned into maps. With one channel or one
// pixel both orders are the same.
func (c *chain) reorders(in Shape) bool {
	return !c.links[0].traits.images && in.C > 1 && in.pixels() > 1
}

// reorder returns images as the first operator takes them, in a buffer if that is another order.
func (c *chain) reorder(r *run, images []float32, buffer *[]float32) kernels.Maps {
	in := c.links[0].in
	if !c.reorders(in) {
		return kernels.Maps{V: images, Pitch: in.C}
	}
	x := r.maps(buffer, in)
	kernels.NCHWToMaps(r.pool, r.n, in.C, in.pixels(), images, x)
	return x
}
