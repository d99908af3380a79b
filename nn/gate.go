package nn

import (
	"fmt"

	"convoy/kernels"
)

// Gate multiplies its input, or the output of Shortcut, by the output of Layers. For maps of C×H×W,
// Layers end in a factor for each channel (C×1×1), for each pixel (1×H×W) or for each value.
// Its layers are named like those of a Residual.
type Gate struct {
	Layers   Chain
	Shortcut Chain // unset: the input itself
}

func (Gate) String() string { return "Gate" }
func (Gate) kind() string   { return "gate" }
func (Gate) composite()     {}

var gateForm = newForm(Gate{Layers: Chain{Conv{Out: 3, Kernel: 1}, Sigmoid{}}}, Shape{3, 2, 3}, "Multiplies its input by the output of its layers, as in channel or spatial attention.",
	layers("layers", func(l *Gate) *Chain { return &l.Layers }, "Compute a factor for each channel, for each pixel or for each value."),
	layers("shortcut", func(l *Gate) *Chain { return &l.Shortcut }, "Layers whose output is multiplied instead of the input.").orZero(),
)

func (l Gate) initialised(i Init) Layer {
	return Gate{l.Layers.Initialised(i), l.Shortcut.Initialised(i)}
}

func (l Gate) bind(b *binder, in Shape) (operator, error) {
	main, shortcut, err := Residual(l).chains(b, in)
	if err != nil {
		return nil, err
	}
	g := &gate{main: main, shortcut: shortcut, shape: in}
	if shortcut != nil {
		g.shape = shortcut.out()
	}
	b.list(l, Info{Out: g.shape})
	switch s := g.shape; main.out() {
	case s, Shape{1, s.H, s.W}:
	case Shape{s.C, 1, 1}:
		if _, squeezes := main.links[0].layer.(GlobalAvgPool); squeezes && shortcut == nil && len(main.links) > 1 {
			main.links = main.links[1:]
			return newSqueezeExcite(in, main), nil
		}
		g.byChannel = kernels.NewGate(s.C, s.pixels())
	default:
		return nil, fmt.Errorf("layer %s (%s), input %v: its layers end in %v: want %v, %v or %v", b.name(), l, in, main.out(), Shape{s.C, 1, 1}, Shape{1, s.H, s.W}, s)
	}
	return g, nil
}

type gate struct {
	main, shortcut *chain // shortcut may be nil
	shape          Shape
	byChannel      *kernels.Gate // nil unless there is a factor for each channel

	factors, gfactors []float32
	values            []float32 // the shortcut's output
	broadcast         []float32 // the factors of pixels in each channel, and then their gradient
}

func (g *gate) out() Shape     { return g.shape }
func (g *gate) traits() traits { return traits{windows: true, adds: true} }
func (g *gate) byPixel() bool  { return g.main.out().C < g.shape.C }

func (g *gate) memory(cuts []int) (packed, activations int) {
	n, values := cuts[len(cuts)-1], 2*g.main.out().Len()
	if g.shortcut != nil {
		values += g.shape.Len()
	}
	if g.byPixel() {
		values += g.shape.Len()
	}
	if g.byChannel != nil {
		packed = g.byChannel.Bytes(n)
	}
	return packed, floatBytes * n * values
}

// operands returns the two sides of the product.
func (g *gate) operands(r *run, x kernels.Maps) (values, factors kernels.Maps) {
	if g.shortcut != nil {
		x = r.maps(&g.values, g.shape)
	}
	return x, r.maps(&g.factors, g.main.out())
}

func (g *gate) forward(r *run, x, y kernels.Maps) {
	values, factors := g.operands(r, x)
	g.main.forward(r, x, factors)
	if g.shortcut != nil {
		g.shortcut.forward(r, x, values)
	}
	g.multiply(r, values, factors, y)
}

func (g *gate) multiply(r *run, values, factors, y kernels.Maps) {
	if g.byChannel != nil {
		g.byChannel.Forward(r.pool, factors.V, kernels.FusedActivation{}, values, kernels.Maps{}, y)
		return
	}
	if g.byPixel() {
		all := r.maps(&g.broadcast, g.shape)
		kernels.BroadcastChannels(r.pool, g.shape.C, factors.V, all)
		factors = all
	}
	kernels.MultiplyMaps(r.pool, r.n*g.shape.pixels(), g.shape.C, values, factors, y)
}

func (g *gate) backward(r *run, x, _, gy, gx kernels.Maps, add bool) {
	values, factors := g.operands(r, x)
	gfactors, pixels := r.maps(&g.gfactors, g.main.out()), r.n*g.shape.pixels()
	switch {
	case g.byChannel != nil:
		g.byChannel.BackwardFactors(r.pool, factors.V, kernels.FusedActivation{}, values, kernels.Maps{}, gy, gfactors.V)
	case g.byPixel():
		all := r.maps(&g.broadcast, g.shape)
		kernels.MultiplyMaps(r.pool, pixels, g.shape.C, gy, values, all)
		kernels.SumChannels(r.pool, g.shape.C, all, gfactors.V)
	default:
		kernels.MultiplyMaps(r.pool, pixels, g.shape.C, gy, values, gfactors)
	}
	g.multiply(r, gy, factors, gy)
	g.main.backward(r, x, factors, gfactors, gx, add)
	switch {
	case g.shortcut != nil:
		g.shortcut.backward(r, x, values, gy, gx, true)
	case gx.V != nil:
		kernels.AddMaps(r.pool, pixels, g.shape.C, gy, gx)
	}
}
