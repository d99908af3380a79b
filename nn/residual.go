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

func (Residual) String() string   { return "Residual" }
func (Residual) typeName() string { return "residual" }
func (Residual) markComposite()   {}

var residualSchema = newLayerSchema(Residual{Layers: Chain{Linear{Out: 3}, Tanh{}}}, Shape{3, 1, 1}, "Residual block, which adds its input to the output of its layers.",
	layersAttribute("layers", func(l *Residual) *Chain { return &l.Layers }, "The main branch."),
	layersAttribute("shortcut", func(l *Residual) *Chain { return &l.Shortcut }, "Layers of the skip connection, named i.downsample.j.").withZeroDefault(),
)

func (l Residual) withDefaultInit(i Init) Layer {
	return Residual{l.Layers.Initialised(i), l.Shortcut.Initialised(i)}
}

func (l Residual) buildOp(b *opBuilder, in Shape) (operator, error) {
	main, shortcut, err := l.buildBranches(b, in)
	if err != nil {
		return nil, err
	}
	add := b.newIdentityNode("add", main.outShape())
	main.nodes = append(main.nodes, add)
	res, added := &residualOp{mainBranch: main, shortcut: shortcut, addEpilogue: epilogueWithoutActivation(add.op), shortcutBuffer: new([]float32)}, in
	res.addEpilogue.addsShortcut = true
	if shortcut != nil {
		added = shortcut.outShape()
		add.requiresGrad = b.needsInputGrad // the shortcut needs the sum's backward pass
	}
	if added != main.outShape() {
		return nil, fmt.Errorf("layer %s (%s), input %v: its layers end in %v, its shortcut in %v: give it a shortcut that ends in the same shape, such as a 1×1 convolution with their stride",
			b.layerName(), l, in, main.outShape(), added)
	}
	b.addToSummary(l, Info{Out: added, Algorithm: algorithmFused})
	return res, nil
}

// buildBranches binds both branches. shortcut is nil if it has no layers.
func (l Residual) buildBranches(b *opBuilder, in Shape) (main, shortcut *opChain, err error) {
	below, field := b.needsInputGrad, b.receptiveField // of the input
	main, err = l.Layers.buildChain(b, in)
	if err != nil || len(l.Shortcut) == 0 {
		return main, nil, err
	}
	learned, widest := b.needsInputGrad, b.receptiveField
	b.needsInputGrad, b.receptiveField = below, field
	shortcut, err = l.namedShortcut().buildChain(b, in)
	b.needsInputGrad, b.receptiveField = b.needsInputGrad || learned, widest.union(b.receptiveField)
	return main, shortcut, err
}

// namedShortcut returns the shortcut with its name.
func (l Residual) namedShortcut() Chain {
	if _, named := l.Shortcut[0].(Named); named {
		return l.Shortcut
	}
	return Chain{Named{"downsample", Block{l.Shortcut}}}
}

// residualOp leaves the sum to the last operator of main. That operator's backward pass leaves the
// shortcut's gradient in gy. Without a shortcut, main can add its own gradient right there.
type residualOp struct {
	mainBranch, shortcut *opChain // shortcut may be nil
	addEpilogue          *epilogue
	shortcutBuffer       *[]float32 // the shortcut's output
}

func (s *residualOp) outShape() Shape { return s.mainBranch.outShape() }

func (s *residualOp) traits() opTraits {
	return opTraits{acceptsStridedOutput: true, canAccumulateGradInput: true, canOverwriteGradOutput: s.shortcut == nil}
}

func (s *residualOp) memoryBytes(cuts []int) (packed, activations int) {
	if s.shortcut == nil {
		return 0, 0
	}
	return 0, bytesPerFloat * cuts[len(cuts)-1] * s.outShape().Len()
}

func (s *residualOp) forward(r *runContext, x, y kernels.Maps) {
	s.addEpilogue.shortcut = x
	if s.shortcut != nil {
		s.addEpilogue.shortcut = r.mapsInBuffer(s.shortcutBuffer, s.outShape())
		s.shortcut.forward(r, x, s.addEpilogue.shortcut)
	}
	s.mainBranch.forward(r, x, y)
}

func (s *residualOp) backward(r *runContext, x, y, gy, gx kernels.Maps, add bool) {
	over := gx.V != nil && sharesMemory(gy, gx)
	s.mainBranch.backward(r, x, y, gy, gx, add || over)
	switch {
	case s.shortcut != nil:
		s.shortcut.backward(r, x, s.addEpilogue.shortcut, gy, gx, true)
	case gx.V != nil && !over:
		kernels.AddMaps(r.pool, r.numExamples*s.outShape().numPixels(), s.outShape().C, gy, gx)
	}
}
