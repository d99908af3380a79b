package nn

import (
	"cmp"
	"fmt"

	"convoy/kernels"
)

// Attention is multi-head self-attention among the pixels of an example, its tokens (Vaswani et al.,
// "Attention is all you need", 2017, section 3.2). Its four fully connected layers keep the number
// of channels. They are named as in Transformers: attention.query, attention.key, attention.value
// and output.dense.
type Attention struct {
	Heads int  // which divide the channels among them
	Init  Init // unset: Xavier
}

func (l Attention) String() string { return fmt.Sprintf("Attention, %d heads", l.Heads) }
func (Attention) kind() string     { return "attention" }
func (Attention) composite()       {}

var attentionForm = newForm(Attention{Heads: 2}, Shape{6, 1, 5}, "Multi-head self-attention among tokens or pixels, like nn.MultiheadAttention.",
	channels("heads", func(l *Attention) *int { return &l.Heads }, "Number of heads. It must divide the number of channels."),
)

func (l Attention) initialised(i Init) Layer {
	l.Init = cmp.Or(l.Init, i)
	return l
}

// maxTokens keeps a thread's work space and the count of multiply-adds within bounds.
const maxTokens = 1 << 16

func (l Attention) bind(b *binder, in Shape) (operator, error) {
	switch {
	case l.Heads < 1 || in.C%l.Heads != 0:
		return nil, fmt.Errorf("layer %s (%s), input %v: choose a number of heads that divides the %d channels", b.name(), l, in, in.C)
	case in.pixels() > maxTokens:
		return nil, fmt.Errorf("layer %s (%s), input %v: it takes at most %d tokens: shrink the maps before it", b.name(), l, in, maxTokens)
	}
	dense := Conv{Out: in.C, Kernel: 1, Matrix: true, Init: l.Init}
	return Chain{
		Named{"attention", Chain{namedBranches{{Named{"query", dense}}, {Named{"key", dense}}, {Named{"value", dense}}}, dotProduct{l}}},
		Named{"output.dense", dense},
	}.bind(b, in)
}

// dotProduct is the part of Attention between its fully connected layers.
type dotProduct struct{ of Attention }

func (l dotProduct) String() string { return l.of.String() }
func (l dotProduct) kind() string   { return l.of.kind() }

func (l dotProduct) bind(_ *binder, in Shape) (operator, error) {
	in.C /= 3
	return &attention{in, kernels.NewAttention(in.pixels(), l.of.Heads, in.C/l.of.Heads)}, nil
}

type attention struct {
	shape Shape
	plan  *kernels.Attention
}

func (a *attention) out() Shape             { return a.shape }
func (a *attention) traits() traits         { return traits{windows: true} }
func (a *attention) window() (Sides, Sides) { return both(tokenWindow(a.shape)), both(1) }

func (a *attention) describe(i *Info) {
	i.MACs, i.Algorithm = 2*a.shape.pixels()*a.shape.Len(), "matrix product"
}

func (a *attention) forward(r *run, x, y kernels.Maps) { a.plan.Forward(r.pool, r.n, x, y) }

func (a *attention) backward(r *run, x, _, gy, gx kernels.Maps, _ bool) {
	if gx.V != nil {
		a.plan.Backward(r.pool, r.n, x, gy, gx)
	}
}

// tokenWindow returns the window of an operator that reads all pixels. A row of tokens counts as
// one pixel: its receptive field is the whole image already.
func tokenWindow(s Shape) int {
	if s.H == 1 {
		return 1
	}
	return max(s.H, s.W)
}
