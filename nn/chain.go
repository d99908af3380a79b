package nn

import (
	"cmp"
	"fmt"
	"strconv"

	"convoy/internal/numeric/threads"
	"convoy/kernels"
)

// A Chain runs layers one after another. The layers are numbered from 0, as in
// torch.nn.Sequential, unless they are Named. The layers of a nested Chain are
// numbered as if they were written in the outer Chain.
type Chain []Layer

func (l Chain) String() string {
	layers, _ := l.flattenBlocks()
	return fmt.Sprintf("Chain of %d layers", len(layers))
}

func (Chain) typeName() string { return "chain" }

// flattenToNamedLayers returns the chain's layers, with nested Chains flattened. Each
// layer has its explicit name, or else its position as its name.
func (l Chain) flattenToNamedLayers() (members []Named) {
	l.forEachLayer("", func(layer Layer, name string) {
		members = append(members, Named{cmp.Or(name, strconv.Itoa(len(members))), layer})
	})
	return members
}

// flattenBlocks returns the chain's layers and their dotted names, with each
// Block replaced recursively by the layers inside it.
func (l Chain) flattenBlocks() (layers []Layer, names []string) {
	for _, m := range l.flattenToNamedLayers() {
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

// An inlinedLayerSequence is a wrapper, namely a Chain or a Named, whose layers are
// inlined into the enclosing Chain.
type inlinedLayerSequence interface {
	// forEachLayer calls f with each layer of the sequence and that layer's
	// name. Layers without an explicit name get the name argument.
	forEachLayer(name string, f func(l Layer, name string))
}

func (l Chain) forEachLayer(name string, f func(l Layer, name string)) {
	for _, layer := range l {
		if s, ok := layer.(inlinedLayerSequence); ok {
			s.forEachLayer(name, f)
		} else {
			f(layer, name)
		}
	}
}

func (l Chain) buildOp(b *opBuilder, in Shape) (operator, error) { return l.buildChain(b, in) }

// buildChain builds an unfused operator for each layer of the chain, for inputs
// of shape in.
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

// An opChain runs operators one after another and owns the buffers between
// them. Each operator's output has a buffer, because the backward pass needs
// it. The activation gradients alternate between two buffers, which all chains
// of the same nesting depth share.
//
// An opChain belongs to one Pass or one inference engine, and is not safe for
// concurrent use. It has at least one node, and each node's input shape is the
// output shape of the node before it.
type opChain struct {
	nodes        []*opNode
	nestingDepth int
	// needsInputGrad is true if the backward pass must compute the gradient of
	// the chain's input.
	needsInputGrad bool
	// forwardStartNodeIndex is the index of the node at which the forward pass
	// starts. It is above 0 if the input is cached features of the frozen first
	// layers.
	forwardStartNodeIndex int
	// lowestBackwardNodeIndex is the lowest index of a node that the backward pass
	// visits. No operator before that node is trained.
	lowestBackwardNodeIndex int
	// gradBufferFloatsPerExample holds, for each of the two alternating gradient buffers,
	// the number of floats per example that this chain needs in that buffer.
	gradBufferFloatsPerExample [2]int
}

// An opNode is one element of an opChain: an operator, together with its
// shapes, its parameter range and its assigned buffers. After fusion, one node
// can compute several layers.
type opNode struct {
	op operator
	// forwardOnlyOp is a fused operator that replaces the operators of this
	// node and the next node in passes where neither runs backward. It is nil
	// if there is none.
	forwardOnlyOp forwardOnlyFusedOp
	// innerChains are the operator chains nested in this node's operator, such
	// as the branches of a residual block.
	innerChains []*opChain
	// firstSourceLayer is the first of the layers that this node computes. It is nil
	// for a helper node inside a composite layer, such as a residual block's
	// addition.
	firstSourceLayer Layer
	// layerSummaries holds the model-summary entries of all layers that this node
	// computes.
	layerSummaries []*Info
	// appliedRewrites lists the graph rewrites that have changed this node.
	appliedRewrites   []*graphRewrite
	inShape, outShape Shape

	// paramOffset is the index of the node's first parameter in the flat
	// parameter vector.
	paramOffset int
	numParams   int
	// forwardMACs is the number of multiply-adds in the node's forward pass for
	// one example.
	forwardMACs  int
	requiresGrad bool
	// updatesRunningStats is true if training changes running statistics in
	// this node, such as a BatchNorm's running mean.
	updatesRunningStats bool
	// usesRNG is true if the node draws random numbers in training, as dropout
	// does.
	usesRNG bool
	// hasWeightTensor is true if the node has a weight tensor, not only per-channel
	// scales and biases. It is false for an auxiliary classifier.
	hasWeightTensor bool

	traits opTraits
	// needsNoOutputBuffer is true if the node needs no output buffer, because its
	// output overwrites its input or is never stored.
	needsNoOutputBuffer bool
	// writesIntoNextNodesOutput is true if the node writes its output directly into
	// the first channels of the next node's output, which saves a dense block a
	// copy. The two output gradients share memory in the same way.
	writesIntoNextNodesOutput bool
	// gradInputBufferIndex selects which of the two alternating gradient buffers (0
	// or 1) receives the node's input gradient. The value inPlaceGradBufferIndex
	// means that the input gradient overwrites the output gradient.
	gradInputBufferIndex int

	// input and output are the node's feature maps in the current pass. The
	// forward pass sets them, and the backward pass reads them.
	input, output kernels.Maps
	// outputBuffer is the storage for the node's output. Nodes that never run
	// backward, as in inference, may share one buffer.
	outputBuffer *[]float32
}

// usesForwardOnlyOp reports whether the current pass runs the node's fused
// forward-only operator instead of the operators of this node and the next
// node.
func (node *opNode) usesForwardOnlyOp(r *runContext) bool {
	return node.forwardOnlyOp != nil && node.forwardOnlyOp.isActiveInPass(r)
}

// walkChains calls f with this operator chain, and then recursively with every
// chain nested in its nodes.
func (c *opChain) walkChains(f func(c *opChain)) {
	f(c)
	for _, node := range c.nodes {
		for _, inner := range node.innerChains {
			inner.walkChains(f)
		}
	}
}

// findLowestBackwardNode returns the lowest index of a node that the backward
// pass must visit. That is 0 if the chain's input gradient is needed, and
// otherwise the first trainable node, or len(c.nodes) if there is none.
func (c *opChain) findLowestBackwardNode() (i int) {
	for !c.needsInputGrad && i < len(c.nodes) && !c.nodes[i].requiresGrad {
		i++
	}
	return i
}

// lastNodeWithWeights returns the index of the chain's last node that has a
// weight tensor, or 0 if no node has one.
func (c *opChain) lastNodeWithWeights() int {
	i := len(c.nodes) - 1
	for i > 0 && !c.nodes[i].hasWeightTensor {
		i--
	}
	return i
}

// planBuffers decides which operators work in place, where the backward pass
// stops, and which buffer each activation gradient uses. Call it after all
// graph rewrites.
func (c *opChain) planBuffers() {
	for i, node := range c.nodes {
		for _, inner := range node.innerChains {
			inner.planBuffers()
		}
		node.traits, node.outputBuffer = node.op.traits(), new([]float32)
		node.needsNoOutputBuffer = node.needsNoOutputBuffer || !node.writesIntoNextNodesOutput && c.canOverwriteInput(i)
	}
	if c.lowestBackwardNodeIndex = c.findLowestBackwardNode(); c.lowestBackwardNodeIndex < len(c.nodes) {
		c.planGradBuffers()
	}
}

// inPlaceGradBufferIndex is the opNode.gradInputBufferIndex of a node whose input
// gradient overwrites its output gradient, and so needs no buffer.
const inPlaceGradBufferIndex = -1

func (c *opChain) planGradBuffers() {
	// strided is true while the current gradient may be a channel range of
	// wider feature maps, and therefore not contiguous.
	bufferIndex, strided := 0, c.nestingDepth > 0
	take := func(s Shape) (taken int) {
		c.gradBufferFloatsPerExample[bufferIndex] = max(c.gradBufferFloatsPerExample[bufferIndex], s.Len())
		bufferIndex, strided = bufferIndex^1, false
		return bufferIndex ^ 1
	}
	if c.requiresContiguousOutput() {
		take(c.outShape())
	}
	for i := len(c.nodes) - 1; i >= c.lowestBackwardNodeIndex; i-- {
		node := c.nodes[i]
		needsContiguous := i > 0 && strided && !c.nodes[i-1].traits.acceptsStridedOutput
		switch {
		case i == c.lowestBackwardNodeIndex && !c.needsInputGrad:
		case i > 0 && c.nodes[i-1].writesIntoNextNodesOutput:
			node.gradInputBufferIndex, strided = inPlaceGradBufferIndex, true
		case node.traits.outputAliasesInput, node.traits.canRunInPlace && !needsContiguous, node.traits.canOverwriteGradOutput && !strided:
			node.gradInputBufferIndex = inPlaceGradBufferIndex
		case i == 0 && (node.traits.canAccumulateGradInput || c.nestingDepth == 0):
		default:
			node.gradInputBufferIndex = take(node.inShape)
		}
	}
}

// canOverwriteInput reports whether the node at nodeIndex may write its output
// over its input. That requires that an earlier operator of this chain produced
// the input, and that no backward pass needs the overwritten values.
func (c *opChain) canOverwriteInput(nodeIndex int) bool {
	t := c.nodes[nodeIndex].traits
	if t.outputAliasesInput {
		return true
	}
	for nodeIndex--; t.canRunInPlace && nodeIndex >= 0; nodeIndex-- {
		if need := c.nodes[nodeIndex].traits.outputNeededByBackward; need == backwardNeedsOutputValues || need == backwardNeedsOutputSigns && !t.keepsPositiveInputsPositive {
			return false
		}
		if !c.nodes[nodeIndex].needsNoOutputBuffer {
			return true
		}
	}
	return false
}

// requiresContiguousOutput reports whether this is a nested chain whose last
// operator cannot write strided feature maps. If the caller passes a channel
// range of wider maps, such a chain must copy its output and its output
// gradient.
func (c *opChain) requiresContiguousOutput() bool {
	return c.nestingDepth > 0 && !c.nodes[len(c.nodes)-1].traits.acceptsStridedOutput
}

// hasOutputBuffer reports whether the node at nodeIndex writes its output to a
// buffer of its own, rather than in place or into memory that the caller
// provides.
func (c *opChain) hasOutputBuffer(nodeIndex int) bool {
	if node := c.nodes[nodeIndex]; nodeIndex < len(c.nodes)-1 || node.traits.outputAliasesInput {
		return !node.needsNoOutputBuffer && !node.writesIntoNextNodesOutput
	}
	return c.requiresContiguousOutput()
}

func (c *opChain) outShape() Shape { return c.nodes[len(c.nodes)-1].outShape }

// lastOp returns the chain's last operator, which produces the chain's output.
func (c *opChain) lastOp() operator { return c.nodes[len(c.nodes)-1].op }

func (c *opChain) traits() opTraits {
	t := opTraits{acceptsStridedOutput: true, canAccumulateGradInput: true}
	for i := len(c.nodes) - 1; i >= 0; i-- {
		t.outputNeededByBackward = max(t.outputNeededByBackward, c.nodes[i].traits.outputNeededByBackward)
		if !c.nodes[i].needsNoOutputBuffer {
			break
		}
	}
	return t
}

// needsNHWCConversion reports whether the NCHW input images must be converted
// to NHWC for the first operator. With one channel or one pixel, both layouts
// are the same.
func (c *opChain) needsNHWCConversion() bool {
	in := c.nodes[0].inShape
	return !c.nodes[0].traits.takesNCHWInput && in.C > 1 && in.numPixels() > 1
}

// toInputLayout returns the NCHW images in the layout that the chain's first
// operator reads. If that needs a conversion to NHWC, the result is stored in
// buffer.
func (c *opChain) toInputLayout(r *runContext, images []float32, buffer *[]float32) kernels.Maps {
	in, images := c.nodes[0].inShape, r.toOperatorMemory(&r.uploadedInput, images)
	if !c.needsNHWCConversion() {
		return kernels.Maps{V: images, Pitch: in.C}
	}
	(*threads.Pool)(r.pool).Begin("images to NHWC", "")
	x := r.mapsInBuffer(buffer, in)
	r.nchwToMaps(in, images, x)
	return x
}

func (c *opChain) forward(r *runContext, x, y kernels.Maps) {
	if x, ok := c.forwardRange(c.forwardStartNodeIndex, len(c.nodes), r, x, y); ok && !startAtSameAddress(x, y) {
		r.copyMaps(c.outShape(), x, y)
	}
}

// forwardRange runs the forward pass of nodes [firstNode, endNode) on the input
// x, and returns the last output. ok is false if the pass was cancelled. Only
// the chain's last operator writes to y.
func (c *opChain) forwardRange(firstNode, endNode int, r *runContext, x, y kernels.Maps) (_ kernels.Maps, ok bool) {
	for i := firstNode; i < endNode; i++ {
		if c.nestingDepth == 0 && r.isCancelled() {
			return x, false
		}
		node := c.nodes[i]
		r.notifyPoolOfPhaseStart(node, "forward")
		op, out := node.op, c.assignInputAndOutput(i, r, x, y)
		if node.usesForwardOnlyOp(r) {
			i++
			op, out = node.forwardOnlyOp, c.assignInputAndOutput(i, r, out, y)
		}
		op.forward(r, x, out)
		if r.forwardHook != nil {
			r.forwardHook(node.layerSummaries[0].Name, node.outShape, out)
		}
		x = out
	}
	return x, true
}

// assignInputAndOutput records x as the input of node i, chooses the memory for
// that node's output, and returns the output maps. y is the output of the whole
// chain.
func (c *opChain) assignInputAndOutput(i int, r *runContext, x, y kernels.Maps) kernels.Maps {
	node := c.nodes[i]
	node.input = x
	switch {
	case i == len(c.nodes)-1 && (node.traits.acceptsStridedOutput || y.Pitch == node.outShape.C):
		node.output = y
	case node.writesIntoNextNodesOutput:
		node.output = c.assignInputAndOutput(i+1, r, x, y)
	case c.hasOutputBuffer(i):
		node.output = r.mapsInBuffer(node.outputBuffer, node.outShape)
	default:
		node.output = kernels.Maps{V: x.V, Pitch: node.outShape.C}
	}
	return node.output
}

func (c *opChain) backward(r *runContext, _, _, gy, gx kernels.Maps, accumulate bool) {
	if c.lowestBackwardNodeIndex == len(c.nodes) {
		return
	}
	if out := c.outShape(); c.requiresContiguousOutput() && gy.Pitch != out.C {
		strided := gy
		gy = r.activationGradMaps(c.nestingDepth, 0, out)
		r.copyMaps(out, strided, gy)
	}
	for i := len(c.nodes) - 1; i >= c.lowestBackwardNodeIndex; i-- {
		if c.nestingDepth == 0 && r.isCancelled() {
			return
		}
		node := c.nodes[i]
		r.notifyPoolOfPhaseStart(node, "backward")
		to, adds := kernels.Maps{}, false
		switch {
		case i == c.lowestBackwardNodeIndex && !c.needsInputGrad:
		case i == 0 && (node.traits.canAccumulateGradInput || !accumulate):
			to, adds = gx, accumulate
		case node.traits.outputAliasesInput:
			to = kernels.Maps{V: gy.V, Pitch: node.inShape.C}
		case node.gradInputBufferIndex == inPlaceGradBufferIndex:
			to = gy
		default:
			to = r.activationGradMaps(c.nestingDepth, node.gradInputBufferIndex, node.inShape)
		}
		node.op.backward(r, node.input, node.output, gy, to, adds)
		if c.nestingDepth == 0 && node.requiresGrad {
			r.reportGradSuffixComplete(node.paramOffset)
		}
		if i == 0 && accumulate && !adds && c.needsInputGrad {
			r.addMaps(node.inShape, to, gx)
		}
		gy = to
	}
}
