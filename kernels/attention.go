package kernels

import (
	"fmt"

	"convoy/kernels/internal/attention"
)

// An Attention is the plan of multi-head scaled dot-product attention among the pixels of an
// example, its tokens. A token of x has all queries, then all keys, then all values, each
// [heads][depth]. For each head,
//
//	w[i][j] = softmax over j of (Σ q[i][c]·k[j][c]) / √depth
//	y[i][c] = Σ w[i][j]·v[j][c]
//
// No weight is below e⁻⁴⁰ times the largest of its query. A plan serves one caller at a time.
type Attention struct {
	tokens, c int
	plan      *attention.Plan
}

// NewAttention plans the attention among that many tokens, with depth channels in each head.
func NewAttention(tokens, heads, depth int) *Attention {
	if min(tokens, heads, depth) < 1 {
		panic(fmt.Sprintf("kernels: attention among %d tokens with %d heads of %d channels", tokens, heads, depth))
	}
	return &Attention{tokens, heads * depth, attention.New(tokens, heads, depth)}
}

// Forward computes y for n examples. Both maps may be windows.
func (a *Attention) Forward(p *Pool, n int, x, y Maps) {
	const op = "Attention.Forward"
	x.check(op, "x", n*a.tokens, 3*a.c)
	y.check(op, "y", n*a.tokens, a.c)
	a.plan.Forward(p.inner(), n, x.inner(), y.inner())
}

// Backward computes gx, the gradient of x, from that of y. All maps may be windows, and gx must not
// overlap the others.
func (a *Attention) Backward(p *Pool, n int, x, gy, gx Maps) {
	const op = "Attention.Backward"
	x.check(op, "x", n*a.tokens, 3*a.c)
	gy.check(op, "gy", n*a.tokens, a.c)
	gx.check(op, "gx", n*a.tokens, 3*a.c)
	a.plan.Backward(p.inner(), n, x.inner(), gy.inner(), gx.inner())
}
