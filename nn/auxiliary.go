package nn

import (
	"fmt"
	"math"

	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// Auxiliary passes its input on unchanged. During training it also feeds it to a
// classifier of its own. The classifier's loss times Weight is added to the network's
// (Szegedy et al., "Going deeper with convolutions", 2015, section 5).
type Auxiliary struct {
	Chain  Chain   // ends in as many values as the network
	Weight float32 // above 0
}

func (l Auxiliary) String() string { return fmt.Sprintf("Auxiliary, weight %v", l.Weight) }
func (Auxiliary) kind() string     { return "auxiliary" }
func (Auxiliary) composite()       {}

func (l Auxiliary) initialised(i Init) Layer { return Auxiliary{l.Chain.Initialised(i), l.Weight} }

func (l Auxiliary) bind(b *binder, in Shape) (operator, error) {
	if !(l.Weight > 0) || math.IsInf(float64(l.Weight), 0) {
		return nil, fmt.Errorf("layer %s (%s): want a finite weight above 0", b.name(), l)
	}
	below, field, first := b.below, b.field, len(b.infos)
	chain, err := l.Chain.chain(b, in)
	if err != nil {
		return nil, err
	}
	b.below, b.field = below, field
	for _, info := range b.infos[first:] {
		info.Auxiliary = true
	}
	a := &auxiliary{name: b.name(), shape: in, chain: chain, weight: l.Weight}
	if _, a.lossOf, err = bindLoss(b.options.Loss, a.chain.last()); err != nil {
		return nil, fmt.Errorf("layer %s (%s): %w", b.name(), l, err)
	}
	b.auxiliaries = append(b.auxiliaries, a)
	return a, nil
}

// auxiliary runs its classifier forward and backward during the network's backward
// pass. So an evaluation never computes it.
type auxiliary struct {
	name   string
	shape  Shape
	chain  *chain
	weight float32
	lossOf lossFunc

	y, gy  []float32 // the classifier's output and its gradient
	losses []float64
}

// check returns an error unless the classifier ends in as many values as the network.
func (a *auxiliary) check(network Shape) error {
	if end := a.chain.out(); end != network {
		return fmt.Errorf("the auxiliary classifier at layer %s ends in %v, the network in %v: they must be equal", a.name, end, network)
	}
	return nil
}

func (a *auxiliary) out() Shape     { return a.shape }
func (a *auxiliary) traits() traits { return traits{view: true, needs: values} }

func (a *auxiliary) memory(cuts []int) (packed, activations int) {
	return 0, 2 * floatBytes * cuts[len(cuts)-1] * a.chain.out().Len()
}

func (a *auxiliary) forward(r *run, x, y kernels.Maps) {
	if !same(x, y) {
		kernels.CopyMaps(r.pool, r.n*a.shape.pixels(), a.shape.C, x, y)
	}
}

func (a *auxiliary) backward(r *run, x, _, gy, gx kernels.Maps, _ bool) {
	wanted := gx.V != nil
	if wanted && !same(gy, gx) {
		kernels.CopyMaps(r.pool, r.n*a.shape.pixels(), a.shape.C, gy, gx)
	}
	end := a.chain.out()
	y, g := r.maps(&a.y, end), r.maps(&a.gy, end)
	a.chain.forward(r, x, y)
	a.losses = floats.Grown(a.losses, r.n)
	r.loss(a.lossOf, end.C, y.V, r.labels, a.losses, g.V)
	for i := range g.V {
		g.V[i] *= a.weight
	}
	for i, l := range a.losses {
		r.losses[i] += float64(float64(a.weight) * l)
	}
	a.chain.backward(r, x, y, g, gx, wanted)
}
