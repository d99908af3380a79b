package nn

import (
	"fmt"

	"convoy/kernels"
)

// Residual adds its input to the output of Layers (He, Zhang, Ren and Sun,
// "Deep residual learning for image recognition", 2015). If the two shapes
// differ, Shortcut must convert the input. A normalisation at the end of
// Layers, the addition, and an activation after the Residual are fused into one
// operator.
//
// Layer j of residual block i is named i.j. In the shortcut it is named
// i.downsample.j, as in torchvision, unless the shortcut begins with a Named
// layer.
type Residual struct {
	Layers Chain
	// Shortcut holds the layers of the skip connection. If it is empty, the
	// skip connection is the identity.
	Shortcut Chain
}

func (Residual) String() string    { return "Residual" }
func (Residual) typeName() string  { return "residual" }
func (Residual) isCompositeLayer() {}

var residualSchema = newLayerSchema(Residual{Layers: Chain{Linear{Out: 3}, Tanh{}}}, Shape{3, 1, 1}, "Residual block, which adds its input to the output of its layers.",
	nestedLayersAttribute("layers", func(l *Residual) *Chain { return &l.Layers }, "The main branch."),
	nestedLayersAttribute("shortcut", func(l *Residual) *Chain { return &l.Shortcut }, "Layers of the skip connection, named i.downsample.j.").withZeroDefault(),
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
	res, added := &residualOp{mainBranch: main, shortcut: shortcut, shortcutAddEpilogue: epilogueIfNoActivationYet(add.op), shortcutBuffer: new([]float32)}, in
	res.shortcutAddEpilogue.addsShortcut = true
	if shortcut != nil {
		added = shortcut.outShape()
		// If the shortcut needs a gradient, the addition's backward pass must
		// run, even if the main branch is frozen.
		add.requiresGrad = b.needsInputGrad
	}
	if added != main.outShape() {
		return nil, fmt.Errorf("layer %s (%s), input %v: its layers end in %v, its shortcut in %v: give it a shortcut that ends in the same shape, such as a 1×1 convolution with their stride",
			b.layerName(), l, in, main.outShape(), added)
	}
	b.addToSummary(l, Info{Out: added, Algorithm: algorithmFused})
	return res, nil
}

// buildBranches builds the operators of the residual block's main branch and of
// its skip connection. shortcut is nil if the skip connection is the identity.
func (l Residual) buildBranches(b *opBuilder, in Shape) (main, shortcut *opChain, err error) {
	// Both branches start from the same input, so save the builder's state
	// for that input.
	inputNeedsGrad, field := b.needsInputGrad, b.receptiveField
	main, err = l.Layers.buildChain(b, in)
	if err != nil || len(l.Shortcut) == 0 {
		return main, nil, err
	}
	outputNeedsGrad, widest := b.needsInputGrad, b.receptiveField
	b.needsInputGrad, b.receptiveField = inputNeedsGrad, field
	shortcut, err = l.shortcutAsDownsampleBlock().buildChain(b, in)
	b.needsInputGrad, b.receptiveField = b.needsInputGrad || outputNeedsGrad, widest.union(b.receptiveField)
	return main, shortcut, err
}

// shortcutAsDownsampleBlock returns the layers of the skip connection inside a block named
// "downsample", as in torchvision. If the first of those layers is already
// Named, it returns them unchanged.
func (l Residual) shortcutAsDownsampleBlock() Chain {
	if _, named := l.Shortcut[0].(Named); named {
		return l.Shortcut
	}
	return Chain{Named{"downsample", Block{l.Shortcut}}}
}

// residualOp computes a residual block. The last operator of the main branch
// adds the shortcut in its epilogue, and its backward pass leaves the
// shortcut's gradient in the output-gradient buffer. With an identity shortcut,
// the main branch can accumulate its input gradient directly in that buffer.
type residualOp struct {
	// mainBranch and shortcut are the two branches of the residual block.
	// shortcut is nil for an identity skip connection.
	mainBranch, shortcut *opChain
	shortcutAddEpilogue  *epilogue
	// shortcutBuffer stores the output of the skip connection's layers until
	// the main branch adds it.
	shortcutBuffer *[]float32
}

func (op *residualOp) outShape() Shape { return op.mainBranch.outShape() }

func (op *residualOp) traits() opTraits {
	return opTraits{acceptsStridedOutput: true, canAccumulateGradInput: true, canOverwriteGradOutput: op.shortcut == nil}
}

func (op *residualOp) memoryBytes(microBatchOffsets []int) (packedBytes, activationBytes int) {
	if op.shortcut == nil {
		return 0, 0
	}
	return 0, bytesPerFloat * microBatchOffsets[len(microBatchOffsets)-1] * op.outShape().Len()
}

func (op *residualOp) forward(r *runContext, x, y kernels.Maps) {
	op.shortcutAddEpilogue.shortcut = x
	if op.shortcut != nil {
		op.shortcutAddEpilogue.shortcut = r.mapsInBuffer(op.shortcutBuffer, op.outShape())
		op.shortcut.forward(r, x, op.shortcutAddEpilogue.shortcut)
	}
	op.mainBranch.forward(r, x, y)
}

func (op *residualOp) backward(r *runContext, x, y, gy, gx kernels.Maps, accumulate bool) {
	over := gx.V != nil && startAtSameAddress(gy, gx)
	op.mainBranch.backward(r, x, y, gy, gx, accumulate || over)
	switch {
	case op.shortcut != nil:
		op.shortcut.backward(r, x, op.shortcutAddEpilogue.shortcut, gy, gx, true)
	case gx.V != nil && !over:
		r.addMaps(op.outShape(), gy, gx)
	}
}
