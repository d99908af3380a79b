package kernels

import (
	"fmt"

	"convoy/kernels/internal/attention"
)

// An Attention computes multi-head scaled dot-product self-attention. The tokens of an example are the
// pixels of its feature maps. The channels of an input token hold all queries, then all keys, then all
// values, each as [heads][depth]. For each head,
//
//	w[i][j] = softmax over j of (Σ q[i][c]·k[j][c]) / √depth
//	y[i][c] = Σ w[i][j]·v[j][c]
//
// An attention weight is never below e⁻⁴⁰ times the largest weight of the same query. An Attention is
// not safe for concurrent use.
type Attention struct {
	tokens, outputChannels int
	plan                   *attention.Plan
}

// NewAttention returns the self-attention over a sequence of the given number of tokens. depth is the
// number of channels in each head.
func NewAttention(tokens, heads, depth int) *Attention {
	if min(tokens, heads, depth) < 1 {
		panic(fmt.Sprintf("kernels: attention among %d tokens with %d heads of %d channels", tokens, heads, depth))
	}
	return &Attention{tokens, heads * depth, attention.New(tokens, heads, depth)}
}

// Forward computes the attention output y for n examples. x and y may be channel windows of wider maps.
func (a *Attention) Forward(p *Pool, n int, x, y Maps) {
	const op = "Attention.Forward"
	x.checkSize(op, "x", n*a.tokens, 3*a.outputChannels)
	y.checkSize(op, "y", n*a.tokens, a.outputChannels)
	a.plan.Forward(p.threadPool(), n, x.toInternal(), y.toInternal())
}

// Backward computes the input gradient gx from the output gradient gy. All maps may be channel windows
// of wider maps. gx must not overlap x or gy.
func (a *Attention) Backward(p *Pool, n int, x, gy, gx Maps) {
	const op = "Attention.Backward"
	x.checkSize(op, "x", n*a.tokens, 3*a.outputChannels)
	gy.checkSize(op, "gy", n*a.tokens, a.outputChannels)
	gx.checkSize(op, "gx", n*a.tokens, 3*a.outputChannels)
	a.plan.Backward(p.threadPool(), n, x.toInternal(), gy.toInternal(), gx.toInternal())
}
