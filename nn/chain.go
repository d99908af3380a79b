package nn

import (
	"cmp"
	"fmt"
	"strconv"

	"convoy/internal/numeric/threads"
	"convoy/kernels"
)

// Chain runs layers one after another. They are numbered from 0, as in
// torch.nn.Sequential, unless they are Named. The layers of a Chain in a Chain are
// numbered as if they were written in the outer one.
type Chain []Layer

func (l Chain) String() string {
	layers, _ := l.flattenBlocks()
	return fmt.Sprintf("Chain of %d layers", len(layers))
}

func (Chain) typeName() string { return "chain" }

// namedLayers returns the layers with their names, those of inner chains included.
func (l Chain) namedLayers() (members []Named) {
	l.forEachLayer("", func(layer Layer, name string) {
		members = append(members, Named{cmp.Or(name, strconv.Itoa(len(members))), layer})
	})
	return members
}

// flattenBlocks returns the members and their names, with each Block replaced by its layers.
func (l Chain) flattenBlocks() (layers []Layer, names []string) {
	for _, m := range l.namedLayers() {
		block, ok := m.Layer.(Block)
		if !ok {
			layers, names = append(layers, m.Layer), append(names, m.Name)
			continue
		}
		inner, innerNames := block.Layers.flattenBlocks()
		for i, name := range innerNames {
			layers, names = append(layers, inner[i]), append(names, m.Name+"."+name)
		}
	}
	return layers, names
}

// A layerSequence is a layer that stands for several layers of a chain.
type layerSequence interface {
	// forEachLayer calls f with each layer and its name. A layer without a name of its own gets
	// the given one.
	forEachLayer(name string, f func(l Layer, name string))
}

func (l Chain) forEachLayer(name string, f func(l Layer, name string)) {
	for _, layer := range l {
		if s, ok := layer.(layerSequence); ok {
			s.forEachLayer(name, f)
		} else {
			f(layer, name)
		}
	}
}

func (l Chain) buildOp(b *opBuilder, in Shape) (operator, error) { return l.buildChain(b, in) }

// buildChain binds the layers to plain operators.
func (l Chain) buildChain(b *opBuilder, in Shape) (*opChain, error) {
	layers, names := l.flattenBlocks()
	if len(layers) == 0 {
		where := "network"
		if len(b.layerNamePath) > 0 {
			where = "branch " + b.layerName()
		}
		return nil, fmt.Errorf("the %s has no layers: give it at least one", where)
	}
	c := &opChain{nestingDepth: b.nestingDepth, needsInputGrad: b.needsInputGrad}
	b.nestingDepth++
	defer func() { b.nestingDepth-- }()
	for i, layer := range layers {
		var next *opNode
		err := b.withNameScope(names[i], func() (err error) { next, err = b.buildNode(layer, in); return err })
		if err != nil {
			return nil, err
		}
		c.nodes, in = append(c.nodes, next), next.outShape
	}
	b.innerChains = append(b.innerChains, c)
	return c, nil
}

// A opChain runs operators one after another and owns the memory between them. Each
// operator's output has a buffer, because backward needs it. The gradients alternate
// between two buffers, which all chains of one depth share.
type opChain struct {
	nodes             []*opNode
	nestingDepth      int
	needsInputGrad    bool   // the gradient of the chain's input is needed
	firstForwardNode  int    // forward begins here, with x as this operator's input
	firstBackwardNode int    // backward ends here: no operator before it is trained
	gradBufferLens    [2]int // values of an example's largest gradient in each of the two buffers
}

// A opNode is an operator at its place in a chain.
type opNode struct {
	op                operator
	forwardOnlyOp     forwardOnlyFusedOp // for op and the next link's operator, or nil
	innerChains       []*opChain         // that op runs
	firstLayer        Layer              // the first that op computes; nil if it is only a part of a composite
	layerInfos        []*Info            // all that op computes
	appliedRewrites   []*graphRewrite    // that have changed the link
	inShape, outShape Shape

	paramOffset         int // the offset of its first parameter in the flat vector
	numParams           int // how many it has
	forwardMACs         int // multiply-adds of one example's forward pass
	requiresGrad        bool
	updatesRunningStats bool // training changes its running statistics
	usesRNG             bool // it draws random numbers in training, as dropout does
	hasWeights          bool // it has weights, not only scales and biases, and is no auxiliary classifier

	traits               opTraits
	skipsOutputBuffer    bool // its output overwrites its input, or is not stored
	writesIntoNextOutput bool // its output is the first channels of the next link's output, and likewise its gradient
	gradBufferIndex      int  // which of the two buffers (0 or 1) gets its input's gradient, or canRunInPlace

	input, output kernels.Maps // input and output; set by forward and read by backward
	outputBuffer  *[]float32   // for y; an Inference shares it among links
}

// usesForwardOnlyOp reports whether the link's stand-in computes in a pass.
func (node *opNode) usesForwardOnlyOp(r *runContext) bool {
	return node.forwardOnlyOp != nil && node.forwardOnlyOp.appliesToPass(r)
}

// walkChains calls f with the chain, and then with all chains inside it.
func (c *opChain) walkChains(f func(c *opChain)) {
	f(c)
	for _, node := range c.nodes {
		for _, inner := range node.innerChains {
			inner.walkChains(f)
		}
	}
}

// findFirstBackwardNode returns the link at which the backward pass ends.
func (c *opChain) findFirstBackwardNode() (i int) {
	for !c.needsInputGrad && i < len(c.nodes) && !c.nodes[i].requiresGrad {
		i++
	}
	return i
}

// lastWeightedNode returns the last link with weights, or 0.
func (c *opChain) lastWeightedNode() int {
	i := len(c.nodes) - 1
	for i > 0 && !c.nodes[i].hasWeights {
		i--
	}
	return i
}

// planBuffers decides which operators work in place, where backward ends, and which buffers
// the gradients use. The links must be final.
func (c *opChain) planBuffers() {
	for i, node := range c.nodes {
		for _, inner := range node.innerChains {
			inner.planBuffers()
		}
		node.traits, node.outputBuffer = node.op.traits(), new([]float32)
		node.skipsOutputBuffer = node.skipsOutputBuffer || !node.writesIntoNextOutput && c.canOverwriteInput(i)
	}
	if c.firstBackwardNode = c.findFirstBackwardNode(); c.firstBackwardNode < len(c.nodes) {
		c.planGradBuffers()
	}
}

// canRunInPlace is the side of a gradient that overwrites the gradient it is computed from.
const inPlaceGradBuffer = -1

func (c *opChain) planGradBuffers() {
	side, strided := 0, c.nestingDepth > 0 // window: the present gradient may be a window of channels
	take := func(s Shape) (taken int) {
		c.gradBufferLens[side] = max(c.gradBufferLens[side], s.Len())
		side, strided = side^1, false
		return side ^ 1
	}
	if c.needsContiguousOutput() {
		take(c.outShape())
	}
	for i := len(c.nodes) - 1; i >= c.firstBackwardNode; i-- {
		node := c.nodes[i]
		needsContiguous := i > 0 && strided && !c.nodes[i-1].traits.acceptsStridedOutput
		switch {
		case i == c.firstBackwardNode && !c.needsInputGrad:
		case i > 0 && c.nodes[i-1].writesIntoNextOutput:
			node.gradBufferIndex, strided = inPlaceGradBuffer, true
		case node.traits.outputAliasesInput, node.traits.canRunInPlace && !needsContiguous, node.traits.canOverwriteGradOutput && !strided:
			node.gradBufferIndex = inPlaceGradBuffer
		case i == 0 && (node.traits.canAccumulateGradInput || c.nestingDepth == 0):
		default:
			node.gradBufferIndex = take(node.inShape)
		}
	}
}

// canOverwriteInput reports whether operator i may write over its input. It may if an operator
// of this chain wrote the input and backward does not need it.
func (c *opChain) canOverwriteInput(i int) bool {
	t := c.nodes[i].traits
	if t.outputAliasesInput {
		return true
	}
	for i--; t.canRunInPlace && i >= 0; i-- {
		if need := c.nodes[i].traits.backwardNeeds; need == backwardNeedsOutputValues || need == backwardNeedsOutputSigns && !t.keepsPositiveInputsPositive {
			return false
		}
		if !c.nodes[i].skipsOutputBuffer {
			return true
		}
	}
	return false
}

// needsContiguousOutput reports whether the chain's output and its gradient must be copied if they are
// a window of other maps.
func (c *opChain) needsContiguousOutput() bool {
	return c.nestingDepth > 0 && !c.nodes[len(c.nodes)-1].traits.acceptsStridedOutput
}

// hasOutputBuffer reports whether operator i's output has memory of its own.
func (c *opChain) hasOutputBuffer(i int) bool {
	if node := c.nodes[i]; i < len(c.nodes)-1 || node.traits.outputAliasesInput {
		return !node.skipsOutputBuffer && !node.writesIntoNextOutput
	}
	return c.needsContiguousOutput()
}

func (c *opChain) outShape() Shape { return c.nodes[len(c.nodes)-1].outShape }

// lastOp is the operator whose output is the chain's.
func (c *opChain) lastOp() operator { return c.nodes[len(c.nodes)-1].op }

func (c *opChain) traits() opTraits {
	t := opTraits{acceptsStridedOutput: true, canAccumulateGradInput: true}
	for i := len(c.nodes) - 1; i >= 0; i-- {
		t.backwardNeeds = max(t.backwardNeeds, c.nodes[i].traits.backwardNeeds)
		if !c.nodes[i].skipsOutputBuffer {
			break
		}
	}
	return t
}

// needsNHWCConversion reports whether images must be turned into maps. With one channel or one
// pixel both orders are the same.
func (c *opChain) needsNHWCConversion() bool {
	in := c.nodes[0].inShape
	return !c.nodes[0].traits.takesNCHWInput && in.C > 1 && in.numPixels() > 1
}

// toInputLayout returns images as the first operator takes them, in a buffer if that is another order.
func (c *opChain) toInputLayout(r *runContext, images []float32, buffer *[]float32) kernels.Maps {
	in := c.nodes[0].inShape
	if !c.needsNHWCConversion() {
		return kernels.Maps{V: images, Pitch: in.C}
	}
	(*threads.Pool)(r.pool).Begin("images to NHWC", "")
	x := r.mapsInBuffer(buffer, in)
	kernels.NCHWToMaps(r.pool, r.numExamples, in.C, in.numPixels(), images, x)
	return x
}

func (c *opChain) forward(r *runContext, x, y kernels.Maps) {
	if x, ok := c.forwardRange(c.firstForwardNode, len(c.nodes), r, x, y); ok && !sharesMemory(x, y) {
		kernels.CopyMaps(r.pool, r.numExamples*c.outShape().numPixels(), c.outShape().C, x, y)
	}
}

// forwardRange runs operators [first, end) and returns their output, unless the pass is abandoned.
// Only the chain's last operator uses y.
func (c *opChain) forwardRange(first, end int, r *runContext, x, y kernels.Maps) (_ kernels.Maps, ok bool) {
	for i := first; i < end; i++ {
		if c.nestingDepth == 0 && r.isCancelled() {
			return x, false
		}
		node := c.nodes[i]
		r.beginPhase(node, "forward")
		op, out := node.op, c.assignInputAndOutput(i, r, x, y)
		if node.usesForwardOnlyOp(r) {
			i++
			op, out = node.forwardOnlyOp, c.assignInputAndOutput(i, r, out, y)
		}
		op.forward(r, x, out)
		if r.forwardHook != nil {
			r.forwardHook(node.layerInfos[0].Name, node.outShape, out)
		}
		x = out
	}
	return x, true
}

// assignInputAndOutput sets the input and the output of link i, and returns the output. y is the chain's.
func (c *opChain) assignInputAndOutput(i int, r *runContext, x, y kernels.Maps) kernels.Maps {
	node := c.nodes[i]
	node.input = x
	switch {
	case i == len(c.nodes)-1 && (node.traits.acceptsStridedOutput || y.Pitch == node.outShape.C):
		node.output = y
	case node.writesIntoNextOutput:
		node.output = c.assignInputAndOutput(i+1, r, x, y)
	case c.hasOutputBuffer(i):
		node.output = r.mapsInBuffer(node.outputBuffer, node.outShape)
	default:
		node.output = kernels.Maps{V: x.V, Pitch: node.outShape.C}
	}
	return node.output
}

func (c *opChain) backward(r *runContext, _, _, gy, gx kernels.Maps, add bool) {
	if c.firstBackwardNode == len(c.nodes) {
		return
	}
	if out := c.outShape(); c.needsContiguousOutput() && gy.Pitch != out.C {
		strided := gy
		gy = r.activationGradMaps(c.nestingDepth, 0, out)
		kernels.CopyMaps(r.pool, r.numExamples*out.numPixels(), out.C, strided, gy)
	}
	for i := len(c.nodes) - 1; i >= c.firstBackwardNode; i-- {
		if c.nestingDepth == 0 && r.isCancelled() {
			return
		}
		node := c.nodes[i]
		r.beginPhase(node, "backward")
		to, adds := kernels.Maps{}, false
		switch {
		case i == c.firstBackwardNode && !c.needsInputGrad:
		case i == 0 && (node.traits.canAccumulateGradInput || !add):
			to, adds = gx, add
		case node.traits.outputAliasesInput:
			to = kernels.Maps{V: gy.V, Pitch: node.inShape.C}
		case node.gradBufferIndex == inPlaceGradBuffer:
			to = gy
		default:
			to = r.activationGradMaps(c.nestingDepth, node.gradBufferIndex, node.inShape)
		}
		node.op.backward(r, node.input, node.output, gy, to, adds)
		if c.nestingDepth == 0 && node.requiresGrad {
			r.reportGradComplete(node.paramOffset)
		}
		if i == 0 && add && !adds && c.needsInputGrad {
			kernels.AddMaps(r.pool, r.numExamples*node.inShape.numPixels(), node.inShape.C, to, gx)
		}
		gy = to
	}
}
