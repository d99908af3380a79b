// Package attention computes scaled dot-product attention (Vaswani et al., "Attention is all you
// need", 2017) on the micro-kernels of package gemm.
//
// A task takes one head of one example, whose keys and values stay in the second-level cache, and
// goes through its queries in strips. The scores of a strip are transposed, [key][query]. So the
// lanes of a vector hold different queries, and no sum of the softmax crosses lanes. The backward
// pass computes the scores again, as in Dao et al., "FlashAttention", 2022, so none are stored.
//
// How it rounds: sums over the channels of a head and over the keys are cut evenly into as few K
// blocks as have at most 256 products. Sums over the queries are cut after each backwardQueries.
// The softmax's own sums are uncut chains over the keys.
package attention

import (
	"math"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/matrix"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// backwardQueries is the length of a strip in the backward pass. It decides bits.
const backwardQueries = 64

// The parts of a token's input channels.
const (
	queries = iota
	keys
	values
)

// A Plan computes the attention of one layer.
type Plan struct {
	tokens, heads int
	depth, padded int // channels of a head; the same, padded to whole vectors

	// The state of the current call.
	gemm        *gemm.Kernels
	strip       int             // queries that are computed together
	shares      split.Partition // divides the strips of a head among tasks
	x, y, gy, g tensor.Maps     // g is the gradient of x
}

func New(tokens, heads, depth int) *Plan {
	return &Plan{tokens: tokens, heads: heads, depth: depth, padded: tensor.Round16(depth)}
}

func (a *Plan) Forward(p *threads.Pool, n int, x, y tensor.Maps) {
	if n == 0 {
		return
	}
	a.gemm, a.x, a.y = gemm.Active(), x, y
	a.strip = a.gemm.Cols
	strips := split.Even(a.tokens, a.strip).Parts
	a.shares = split.Partition{N: strips, Parts: min(strips, split.Even(2*p.Threads(), n*a.heads).Parts)}
	p.Reserve(a.floats(1))
	p.Run(n*a.heads*a.shares.Parts, (*forwardJob)(a))
	a.x, a.y = tensor.Maps{}, tensor.Maps{}
}

func (a *Plan) Backward(p *threads.Pool, n int, x, gy, gx tensor.Maps) {
	a.gemm, a.strip, a.x, a.gy, a.g = gemm.Active(), backwardQueries, x, gy, gx
	p.Reserve(a.floats(3))
	p.Run(n*a.heads, (*backwardJob)(a))
	a.x, a.gy, a.g = tensor.Maps{}, tensor.Maps{}, tensor.Maps{}
}

// floats returns a task's work space, in units that each hold two matrices with a row for each token,
// two with a row for each query of a strip, and the scores of a strip.
func (a *Plan) floats(units int) int {
	return units * (2*(a.tokens+a.strip)*a.padded + a.tokens*a.strip)
}

// window returns a part of the channels of a head. Heads are counted through all examples.
func (a *Plan) window(m tensor.Maps, head, part int) tensor.Maps {
	return m.From(head / a.heads * a.tokens).Window((part*a.heads + head%a.heads) * a.depth)
}

func (a *Plan) scale() float32 { return float32(1 / math.Sqrt(float64(a.depth))) }

// A forwardJob computes a share of the strips of one head per task.
type forwardJob Plan

func (j *forwardJob) Do(th *threads.Thread, task int) {
	a, head := (*Plan)(j), task/j.shares.Parts
	w := matrix.NewWorkspace(th, a.gemm, a.floats(1))
	k := w.Rows(a.window(a.x, head, keys), a.tokens, a.depth)
	v := w.Panels(a.window(a.x, head, values), a.tokens, a.depth)
	first, strips := a.shares.Part(task % a.shares.Parts)
	for low := first * a.strip; strips > 0; low, strips = low+a.strip, strips-1 {
		w, n := w, min(a.strip, a.tokens-low)
		weights := a.weights(&w, k, a.window(a.x, head, queries).From(low), n)
		w.Product(weights.Transposed(n), v).CopyTo(a.window(a.y, head, 0).From(low), n, a.depth)
	}
}

// weights returns the softmax of the scores of n queries, [key][query].
func (a *Plan) weights(w *matrix.Workspace, k matrix.Matrix, q tensor.Maps, n int) matrix.Matrix {
	s := w.Product(k, w.TransposedPanels(q, n, a.depth))
	softmax(w.Thread, softmaxLoops.Active().softmax, s, s, a.scale())
	return s
}

// A backwardJob computes one head per task.
type backwardJob Plan

func (j *backwardJob) Do(th *threads.Thread, head int) {
	a := (*Plan)(j)
	w := matrix.NewWorkspace(th, a.gemm, a.floats(3))
	k, v := w.Rows(a.window(a.x, head, keys), a.tokens, a.depth), w.Rows(a.window(a.x, head, values), a.tokens, a.depth)
	keyPanels := w.Panels(k.Maps, a.tokens, a.depth)
	gk, gv := w.Matrix(a.tokens, a.padded), w.Matrix(a.tokens, a.padded)
	for low := 0; low < a.tokens; low += a.strip {
		w, n := w, min(a.strip, a.tokens-low)
		q, gy := a.window(a.x, head, queries).From(low), a.window(a.gy, head, 0).From(low)
		weights := a.weights(&w, k, q, n)
		scores := w.Product(v, w.TransposedPanels(gy, n, a.depth)) // the gradient of the weights, then of the scores
		softmax(th, softmaxLoops.Active().softmaxGradient, weights, scores, a.scale())
		w.Product(scores.Transposed(n), keyPanels).CopyTo(a.window(a.g, head, queries).From(low), n, a.depth)
		w.Multiply(gk, scores, w.Panels(q, n, a.depth), low > 0)
		w.Multiply(gv, weights, w.Panels(gy, n, a.depth), low > 0)
	}
	gk.CopyTo(a.window(a.g, head, keys), a.tokens, a.depth)
	gv.CopyTo(a.window(a.g, head, values), a.tokens, a.depth)
}
