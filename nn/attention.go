package nn

import (
	"cmp"
	"fmt"

	"convoy/kernels"
)

// Attention is multi-head self-attention, in which the pixels of an example are
// the tokens (Vaswani et al., "Attention is all you need", 2017, section 3.2).
// Its four fully connected layers keep the number of channels. They are named
// as in Hugging Face Transformers: attention.query, attention.key,
// attention.value and output.dense.
type Attention struct {
	// Heads is the number of attention heads. It must divide the number of
	// channels.
	Heads int
	// Init selects the weight initialisation of the attention's projections.
	// The zero value is Xavier.
	Init Init
}

func (l Attention) String() string  { return fmt.Sprintf("Attention, %d heads", l.Heads) }
func (Attention) typeName() string  { return "attention" }
func (Attention) isCompositeLayer() {}

var attentionSchema = newLayerSchema(Attention{Heads: 2}, Shape{6, 1, 5}, "Multi-head self-attention among tokens or pixels, like nn.MultiheadAttention.",
	channelCountAttribute("heads", func(l *Attention) *int { return &l.Heads }, "Number of heads. It must divide the number of channels."),
)

func (l Attention) withDefaultInit(i Init) Layer {
	l.Init = cmp.Or(l.Init, i)
	return l
}

// maxAttentionTokens limits the number of tokens in an Attention layer. It bounds each
// thread's scratch memory and the count of multiply-adds.
const maxAttentionTokens = 1 << 16

func (l Attention) buildOp(b *opBuilder, in Shape) (operator, error) {
	switch {
	case l.Heads < 1 || in.C%l.Heads != 0:
		return nil, fmt.Errorf("layer %s (%s), input %v: choose a number of heads that divides the %d channels", b.layerName(), l, in, in.C)
	case in.numPixels() > maxAttentionTokens:
		return nil, fmt.Errorf("layer %s (%s), input %v: it takes at most %d tokens: shrink the maps before it", b.layerName(), l, in, maxAttentionTokens)
	}
	dense := Conv{Out: in.C, Kernel: 1, Matrix: true, Init: l.Init}
	return Chain{
		Named{"attention", Chain{unnumberedBranches{{Named{"query", dense}}, {Named{"key", dense}}, {Named{"value", dense}}}, dotProductAttention{l}}},
		Named{"output.dense", dense},
	}.buildOp(b, in)
}

// dotProductAttention is the inner layer of Attention, between the query, key
// and value projections and the output projection. Its input is the three
// projections, concatenated by channels.
type dotProductAttention struct{ parentLayer Attention }

func (l dotProductAttention) String() string   { return l.parentLayer.String() }
func (l dotProductAttention) typeName() string { return l.parentLayer.typeName() }

func (l dotProductAttention) buildOp(_ *opBuilder, in Shape) (operator, error) {
	in.C /= 3
	return &attentionOp{in, l.parentLayer.Heads, kernels.NewAttention(in.numPixels(), l.parentLayer.Heads, in.C/l.parentLayer.Heads)}, nil
}

// attentionOp is the operator of multi-head scaled dot-product attention. Each
// input token holds its query, key and value, so the output has a third of the
// input's channels.
type attentionOp struct {
	shape      Shape
	heads      int
	kernelPlan *kernels.Attention
}

func (a *attentionOp) outShape() Shape  { return a.shape }
func (a *attentionOp) traits() opTraits { return opTraits{acceptsStridedOutput: true} }
func (a *attentionOp) receptiveWindowAndStride() (Sides, Sides) {
	return squareSides(globalReceptiveWindowSize(a.shape)), squareSides(1)
}

func (a *attentionOp) fillSummaryInfo(i *Info) {
	i.MACs, i.Algorithm = 2*a.shape.numPixels()*a.shape.Len(), "matrix product"
}

func (a *attentionOp) forward(r *runContext, x, y kernels.Maps) {
	a.kernelPlan.Forward(r.pool, r.numExamples, x, y)
}

func (a *attentionOp) backward(r *runContext, x, _, gy, gx kernels.Maps, _ bool) {
	if gx.V != nil {
		a.kernelPlan.Backward(r.pool, r.numExamples, x, gy, gx)
	}
}

// globalReceptiveWindowSize returns the kernel size to assume for the receptive field
// of an operator that reads all pixels of its input, such as attention. A row
// of tokens counts as one pixel, because its receptive field is already the
// whole image.
func globalReceptiveWindowSize(s Shape) int {
	if s.H == 1 {
		return 1
	}
	return max(s.H, s.W)
}
