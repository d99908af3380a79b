package gpu

import (
	"convoy/kernels/internal/attention"
	"convoy/kernels/internal/split"
)

// A work-group of the softmax takes a warp's width of queries, and divides the keys of each among its warps.
const (
	softmaxQueriesPerGroup = 32
	softmaxKeyLanes        = defaultGroupSize / softmaxQueriesPerGroup
)

func attentionConstants() map[string]any {
	return map[string]any{"QUERIES_PER_GROUP": softmaxQueriesPerGroup, "KEY_LANES": softmaxKeyLanes, "MIN_EXPONENT": float32(attention.MinSoftmaxExponent)}
}

// An Attention computes multi-head scaled dot-product self-attention, like a kernels.Attention. It takes one
// head at a time, in batched GEMMs over the examples. So the scratch memory holds the scores of only one head,
// and the backward pass computes them again.
type Attention struct{ tokens, heads, depth int }

// NewAttention returns the self-attention over a sequence of the given number of tokens. depth is the number
// of channels in each head.
func NewAttention(tokens, heads, depth int) *Attention { return &Attention{tokens, heads, depth} }

// Forward computes the attention output y for n examples.
func (a *Attention) Forward(s *Stream, n int, x, y Maps) {
	weights := a.scoreMatrix(s, 0, n)
	for head := range a.heads {
		q, k, v := a.queriesKeysAndValues(x, head)
		a.attentionWeights(s, n, q, k, weights)
		a.sumOverKeys(s, n, weights, v, a.headMatrix(y, head))
	}
}

// Backward computes the input gradient gx from the output gradient gy. gx must not overlap x or gy.
func (a *Attention) Backward(s *Stream, n int, x, gy, gx Maps) {
	weights, gscores := a.scoreMatrix(s, 0, n), a.scoreMatrix(s, 1, n)
	for head := range a.heads {
		q, k, v := a.queriesKeysAndValues(x, head)
		gq, gk, gv := a.queriesKeysAndValues(gx, head)
		g := a.headMatrix(gy, head)
		a.attentionWeights(s, n, q, k, weights)
		a.sumOverChannels(s, n, v, g, gscores)
		a.forEachQuery(s, "attention.softmaxGradient", n, weights.values, gscores.values, localFloats(softmaxQueriesPerGroup))
		a.sumOverKeys(s, n, gscores, k, gq)
		a.sumOverQueries(s, n, gscores, q, gk)
		a.sumOverQueries(s, n, weights, g, gv)
	}
}

// scoreMatrix returns scratch memory for n planes of [key][query].
func (a *Attention) scoreMatrix(s *Stream, slot, n int) matrix {
	return matrix{values: scratch[float32](s, slot, n*a.tokens*a.tokens), stride: a.tokens, planeStride: a.tokens * a.tokens}
}

// headMatrix returns the i-th group of depth channels of m, as one plane of [token][channel] for each example.
func (a *Attention) headMatrix(m Maps, i int) matrix {
	return matrix{values: m.Window(i * a.depth).V, stride: m.Pitch, planeStride: a.tokens * m.Pitch}
}

func (a *Attention) queriesKeysAndValues(x Maps, head int) (q, k, v matrix) {
	return a.headMatrix(x, head), a.headMatrix(x, a.heads+head), a.headMatrix(x, 2*a.heads+head)
}

func (a *Attention) attentionWeights(s *Stream, n int, q, k, weights matrix) {
	a.sumOverChannels(s, n, k, q, weights)
	a.forEachQuery(s, "attention.softmax", n, weights.values, localFloats(defaultGroupSize))
}

// forEachQuery calls the softmax or its gradient for the queries of n examples.
func (a *Attention) forEachQuery(s *Stream, function string, n int, arrays ...any) {
	args := append([]any{n * a.tokens, newDivisor(a.tokens), attention.SoftmaxScale(a.depth)}, arrays...)
	s.forEachGroup(function, ceilDiv(n*a.tokens, softmaxQueriesPerGroup), defaultGroupSize, args...)
}

// sumOverChannels computes scores[key][query] = Σ byKey[key][c]·byQuery[query][c].
func (a *Attention) sumOverChannels(s *Stream, n int, byKey, byQuery, scores matrix) {
	g := gemm{m: a.tokens, n: a.tokens, planes: n, a: byKey, aLayout: kInnermost, b: byQuery, bLayout: kInnermost, c: scores, blocks: evenKBlocks(s, a.depth, split.MaxKBlockSize)}
	g.run(s)
}

// sumOverKeys computes byQuery[query][c] = Σ scores[key][query]·byKey[key][c].
func (a *Attention) sumOverKeys(s *Stream, n int, scores, byKey, byQuery matrix) {
	g := gemm{m: a.tokens, n: a.depth, planes: n, a: scores, aLayout: kOutermost, b: byKey, bLayout: kOutermost, c: byQuery, blocks: evenKBlocks(s, a.tokens, split.MaxKBlockSize)}
	g.run(s)
}

// sumOverQueries computes byKey[key][c] = Σ scores[key][query]·byQuery[query][c].
func (a *Attention) sumOverQueries(s *Stream, n int, scores, byQuery, byKey matrix) {
	strips := singleSum(s, a.tokens, func(int, int) int { return attention.QueriesPerBackwardStrip })
	g := gemm{m: a.tokens, n: a.depth, planes: n, a: scores, aLayout: kInnermost, b: byQuery, bLayout: kOutermost, c: byKey, blocks: strips}
	g.run(s)
}
