package nn

import (
	"fmt"

	"convoy/kernels"
)

// Residual adds its input to the output of Layers (He, Zhang, Ren and Sun, "Deep residual
// learning for image recognition", 2015). If the two have different shapes, Shortcut converts
// the input. A normalisation at the end of Layers, the sum, and an activation that follows the
// Residual are computed in one pass.
//
// Layer j of residual i is named i.j. In the shortcut it is i.downsample.j, as in torchvision,
// unless the shortcut begins with a Named layer.
type Residual struct {
	Layers   Chain
	Shortcut Chain // unset: the input itself
}

func (Residual) String() string { return "Residual" }
func (Residual) kind() string   { return "residual" }
func (Residual) composite()     {}

var residualForm = newForm(Residual{Layers: Chain{Linear{Out: 3}, Tanh{}}}, Shape{3, 1, 1}, "Residual block, which adds its input to the output of its layers.",
	layers("layers", func(l *Residual) *Chain { return &l.Layers }, "The main branch."),
	layers("shortcut", func(l *Residual) *Chain { return &l.Shortcut }, "Layers of the skip connection, named i.downsample.j.").orZero(),
)

func (l Residual) initialised(i Init) Layer {
	return Residual{l.Layers.Initialised(i), l.Shortcut.Initialised(i)}
}

func (l Residual) bind(b *binder, in Shape) (operator, error) {
	main, shortcut, err := l.chains(b, in)
	if err != nil {
		return nil, err
	}
	add := b.identity("add", main.out())
	main.links = append(main.links, add)
	res, added := &residual{main: main, shortcut: shortcut, sum: freeEpilogue(add.op), buffer: new([]float32)}, in
	res.sum.sums = true
	if shortcut != nil {
		added = shortcut.out()
		add.learns = b.below // the shortcut needs the sum's backward pass
	}
	if added != main.out() {
		return nil, fmt.Errorf("layer %s (%s), input %v: its layers end in %v, its shortcut in %v: give it a shortcut that ends in the same shape, such as a 1×1 convolution with their stride",
			b.name(), l, in, main.out(), added)
	}
	b.list(l, Info{Out: added, Algorithm: fused})
	return res, nil
}

// chains binds both branches. shortcut is nil if it has no layers.
func (l Residual) chains(b *binder, in Shape) (main, shortcut *chain, err error) {
	below, field := b.below, b.field // of the input
	main, err = l.Layers.chain(b, in)
	if err != nil || len(l.Shortcut) == 0 {
		return main, nil, err
	}
	learned, widest := b.below, b.field
	b.below, b.field = below, field
	shortcut, err = l.shortcut().chain(b, in)
	b.below, b.field = b.below || learned, widest.wider(b.field)
	return main, shortcut, err
}

// shortcut returns the shortcut with its name.
func (l Residual) shortcut() Chain {
	if _, named := l.Shortcut[0].(Named); named {
		return l.Shortcut
	}
	return Chain{Named{"downsample", Block{l.Shortcut}}}
}

// residual leaves the sum to the last operator of main. That operator's backward pass leaves the
// shortcut's gradient in gy. Without a shortcut, main can add its own gradient right there.
type residual struct {
	main, shortcut *chain // shortcut may be nil
	sum            *epilogue
	buffer         *[]float32 // the shortcut's output
}

func (s *residual) out() Shape { return s.main.out() }

func (s *residual) traits() traits {
	return traits{windows: true, adds: true, overGradient: s.shortcut == nil}
}

func (s *residual) memory(cuts []int) (packed, activations int) {
	if s.shortcut == nil {
		return 0, 0
	}
	return 0, floatBytes * cuts[len(cuts)-1] * s.out().Len()
}

func (s *residual) forward(r *run, x, y kernels.Maps) {
	s.sum.shortcut = x
	if s.shortcut != nil {
		s.sum.shortcut = r.maps(s.buffer, s.out())
		s.shortcut.forward(r, x, s.sum.shortcut)
	}
	s.main.forward(r, x, y)
}

func (s *residual) backward(r *run, x, y, gy, gx kernels.Maps, add bool) {
	over := gx.V != nil && same(gy, gx)
	s.main.backward(r, x, y, gy, gx, add || over)
	switch {
	case s.shortcut != nil:
		s.shortcut.backward(r, x, s.sum.shortcut, gy, gx, true)
	case gx.V != nil && !over:
		kernels.AddMaps(r.pool, r.n*s.out().pixels(), s.out().C, gy, gx)
	}
}
