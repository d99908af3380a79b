package nn

import (
	"fmt"
	"slices"

	"convoy/kernels"
)

// DenseBlock is DenseNet's block (Huang, Liu, van der Maaten and Weinberger,
// "Densely connected convolutional networks", 2017). Each element of Layers,
// usually a Block, receives the block's input and the outputs of all earlier
// layers, concatenated by channels. The block's output is the concatenation of
// its input and all layers' outputs.
type DenseBlock struct{ Layers Chain }

func (DenseBlock) String() string    { return "Dense block" }
func (DenseBlock) typeName() string  { return "dense_block" }
func (DenseBlock) isCompositeLayer() {}

var denseBlockSchema = newLayerSchema(DenseBlock{Chain{Linear{Out: 2}, Block{Chain{SiLU{}, Linear{Out: 3}}}}}, Shape{3, 1, 1}, "DenseNet's block, which concatenates its input and the outputs of all its layers.",
	nestedLayersAttribute("layers", func(l *DenseBlock) *Chain { return &l.Layers }, "The layers, usually blocks. Each receives the input and all earlier outputs."),
)

func (l DenseBlock) withDefaultInit(i Init) Layer { return DenseBlock{l.Layers.Initialised(i)} }

func (l DenseBlock) buildOp(b *opBuilder, in Shape) (operator, error) {
	d := &denseNetBlockOp{inShape: in, outputShape: in, onChannelsWritten: func(*runContext, kernels.Maps, int, int) {}}
	for _, member := range l.Layers.flattenToNamedLayers() {
		c, err := Chain{member}.buildChain(b, d.outputShape)
		if err != nil {
			return nil, err
		}
		// Only operators with an epilogue can read a channel range of the
		// block's output. All other operators need a contiguous copy.
		if _, ok := c.nodes[0].op.(opWithEpilogue); !ok {
			c.nodes = slices.Insert(c.nodes, 0, b.newIdentityNode("copy", d.outputShape))
		}
		s := c.outShape()
		if s.H != in.H || s.W != in.W {
			return nil, fmt.Errorf("layer %s (%s), input %v: its layer %s ends in %v: height and width must stay, so pad its convolutions", b.layerName(), l, in, member.Name, s)
		}
		if d.outputShape.C += s.C; d.outputShape.C > maxChannels {
			return nil, fmt.Errorf("layer %s (%s), input %v: more than %d channels after its layer %s: group each convolution and the layers before it in a block", b.layerName(), l, in, maxChannels, member.Name)
		}
		d.layerChains = append(d.layerChains, c)
	}
	b.addToSummary(l, Info{Out: d.outputShape, Algorithm: algorithmFused})
	return d, nil
}

// denseNetBlockOp computes a DenseNet block in one shared output buffer, and
// copies at most its input. Each layer reads the channels written so far and
// writes the next channels (Pleiss et al., "Memory-efficient implementation of
// DenseNets", 2017).
type denseNetBlockOp struct {
	layerChains          []*opChain
	inShape, outputShape Shape
	// onChannelsWritten is called in the forward pass each time the channels
	// [first, end) of the dense block's output y have been written.
	onChannelsWritten func(r *runContext, y kernels.Maps, first, end int)
}

func (d *denseNetBlockOp) outShape() Shape { return d.outputShape }
func (d *denseNetBlockOp) traits() opTraits {
	return opTraits{acceptsStridedOutput: true, outputNeededByBackward: backwardNeedsOutputValues}
}

func (d *denseNetBlockOp) forward(r *runContext, x, y kernels.Maps) {
	if !startAtSameAddress(x, y) {
		r.copyMaps(d.inShape, x, y)
	}
	d.onChannelsWritten(r, y, 0, d.inShape.C)
	for _, c := range d.layerChains {
		first := c.nodes[0].inShape.C
		c.forward(r, y, y.Window(first))
		d.onChannelsWritten(r, y, first, first+c.outShape().C)
	}
}

func (d *denseNetBlockOp) backward(r *runContext, _, y, gy, gx kernels.Maps, _ bool) {
	for _, c := range slices.Backward(d.layerChains) {
		first := c.nodes[0].inShape.C
		c.backward(r, y, y.Window(first), gy.Window(first), gy, true)
	}
	if gx.V != nil && !startAtSameAddress(gy, gx) {
		r.copyMaps(d.inShape, gy, gx)
	}
}
