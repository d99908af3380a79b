package nn

import (
	"cmp"
	"fmt"

	"convoy/kernels"
)

// Attention is multi-head self-attention among the pixels of an example, its tokens (Vaswani et al.,
// "Attention is all you need", 2017, section 3.2). Its four fully connected layers keep the number
// of channels. They are named as in Transformers: attentionOp.query, attentionOp.key, attentionOp.value
// and output.dense.
type Attention struct {
	Heads int  // which divide the channels among them
	Init  Init // unset: Xavier
}

func (l Attention) String() string { return fmt.Sprintf("Attention, %d heads", l.Heads) }
func (Attention) typeName() string { return "attention" }
func (Attention) markComposite()   {}

var attentionSchema = newLayerSchema(Attention{Heads: 2}, Shape{6, 1, 5}, "Multi-head self-attention among tokens or pixels, like nn.MultiheadAttention.",
	channelsAttribute("heads", func(l *Attention) *int { return &l.Heads }, "Number of heads. It must divide the number of channels."),
)

func (l Attention) withDefaultInit(i Init) Layer {
	l.Init = cmp.Or(l.Init, i)
	return l
}

// maxTokens keeps a thread's work space and the count of multiply-adds within bounds.
const maxTokens = 1 << 16

func (l Attention) buildOp(b *opBuilder, in Shape) (operator, error) {
	switch {
	case l.Heads < 1 || in.C%l.Heads != 0:
		return nil, fmt.Errorf("layer %s (%s), input %v: choose a number of heads that divides the %d channels", b.layerName(), l, in, in.C)
	case in.numPixels() > maxTokens:
		return nil, fmt.Errorf("layer %s (%s), input %v: it takes at most %d tokens: shrink the maps before it", b.layerName(), l, in, maxTokens)
	}
	dense := Conv{Out: in.C, Kernel: 1, Matrix: true, Init: l.Init}
	return Chain{
		Named{"attention", Chain{namedBranches{{Named{"query", dense}}, {Named{"key", dense}}, {Named{"value", dense}}}, dotProductAttention{l}}},
		Named{"output.dense", dense},
	}.buildOp(b, in)
}

// dotProductAttention is the part of Attention between its fully connected layers.
type dotProductAttention struct{ attention Attention }

func (l dotProductAttention) String() string   { return l.attention.String() }
func (l dotProductAttention) typeName() string { return l.attention.typeName() }

func (l dotProductAttention) buildOp(_ *opBuilder, in Shape) (operator, error) {
	in.C /= 3
	return &attentionOp{in, kernels.NewAttention(in.numPixels(), l.attention.Heads, in.C/l.attention.Heads)}, nil
}

type attentionOp struct {
	shape Shape
	plan  *kernels.Attention
}

func (a *attentionOp) outShape() Shape  { return a.shape }
func (a *attentionOp) traits() opTraits { return opTraits{acceptsStridedOutput: true} }
func (a *attentionOp) kernelAndStride() (Sides, Sides) {
	return squareSides(globalKernelSize(a.shape)), squareSides(1)
}

func (a *attentionOp) fillInfo(i *Info) {
	i.MACs, i.Algorithm = 2*a.shape.numPixels()*a.shape.Len(), "matrix product"
}

func (a *attentionOp) forward(r *runContext, x, y kernels.Maps) {
	a.plan.Forward(r.pool, r.numExamples, x, y)
}

func (a *attentionOp) backward(r *runContext, x, _, gy, gx kernels.Maps, _ bool) {
	if gx.V != nil {
		a.plan.Backward(r.pool, r.numExamples, x, gy, gx)
	}
}

// globalKernelSize returns the window of an operator that reads all pixels. A row of tokens counts as
// one pixel: its receptive field is the whole image already.
func globalKernelSize(s Shape) int {
	if s.H == 1 {
		return 1
	}
	return max(s.H, s.W)
}
