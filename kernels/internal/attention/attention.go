// Package attention computes scaled dot-product attention (Vaswani et al., "Attention is all you
// need", 2017) on the micro-kernels of package gemm.
//
// A task takes one head of one example, whose keys and values stay in the L2 cache. It processes the
// head's queries in strips, which are groups of consecutive queries. The scores of a strip are stored
// transposed, as [key][query]. So the lanes of a vector hold different queries, and no sum of the
// softmax crosses lanes. The backward pass recomputes the scores instead of storing them, as in Dao et
// al., "FlashAttention", 2022.
//
// Summation order: sums over the channels of a head and over the keys are cut evenly into as few K blocks
// of at most 256 products as possible. Sums over the queries are cut after every QueriesPerBackwardStrip
// queries. The sums within the softmax run over the keys without a cut.
//
// Start with Plan.Forward. To run the tests: go test ./kernels -run Attention
package attention

import (
	"math"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// QueriesPerBackwardStrip is how many queries the backward pass processes at a time. It sets the summation
// order of the key and value gradients, so changing it changes the results' bits.
const QueriesPerBackwardStrip = 64

// A token's input channels consist of three parts in this order: the queries, the keys and the values.
const (
	qkvIndexQuery = iota
	qkvIndexKey
	qkvIndexValue
)

// A Plan computes the multi-head self-attention of one layer. It is not safe for concurrent use.
type Plan struct {
	tokens, heads          int
	headDim, paddedHeadDim int // channels of one head, and that number rounded up to a multiple of 16

	// The remaining fields are the state of the running Forward or Backward call.
	gemm              *gemm.Kernels
	queriesPerStrip   int
	queryStripsByTask split.Partition // divides one head's strips of queries among the forward tasks
	x, y, gy, gx      tensor.Maps     // the layer's input and output, and their gradients
}

func New(tokens, heads, headDim int) *Plan {
	return &Plan{tokens: tokens, heads: heads, headDim: headDim, paddedHeadDim: tensor.RoundUp16(headDim)}
}

func (a *Plan) Forward(p *threads.Pool, numExamples int, x, y tensor.Maps) {
	if numExamples == 0 {
		return
	}
	a.gemm, a.x, a.y = gemm.Active(), x, y
	a.queriesPerStrip = a.gemm.TileWidth
	strips := split.EvenPartition(a.tokens, a.queriesPerStrip).NumParts
	a.queryStripsByTask = split.Partition{NumItems: strips, NumParts: min(strips, split.EvenPartition(2*p.Threads(), numExamples*a.heads).NumParts)}
	p.Reserve(a.scratchFloats(1))
	p.Run(numExamples*a.heads*a.queryStripsByTask.NumParts, (*forwardJob)(a))
	a.x, a.y = tensor.Maps{}, tensor.Maps{}
}

func (a *Plan) Backward(p *threads.Pool, numExamples int, x, gy, gx tensor.Maps) {
	a.gemm, a.queriesPerStrip, a.x, a.gy, a.gx = gemm.Active(), QueriesPerBackwardStrip, x, gy, gx
	p.Reserve(a.scratchFloats(3))
	p.Run(numExamples*a.heads, (*backwardJob)(a))
	a.x, a.gy, a.gx = tensor.Maps{}, tensor.Maps{}, tensor.Maps{}
}

// scratchFloats returns the size of a task's scratch memory, for the given number of units. One unit
// holds two matrices with a row for each token, two matrices with a row for each query of a strip, and
// the attention scores of a strip.
func (a *Plan) scratchFloats(units int) int {
	return units * (2*(a.tokens+a.queriesPerStrip)*a.paddedHeadDim + a.tokens*a.queriesPerStrip)
}

// headQKVView returns a view of one head's queries, keys or values in m, as part selects. head counts the
// heads of all examples. For maps with only one part, such as the output, part is 0.
func (a *Plan) headQKVView(m tensor.Maps, head, part int) tensor.Maps {
	return m.FromPixel(head / a.heads * a.tokens).ChannelWindow((part*a.heads + head%a.heads) * a.headDim)
}

// SoftmaxScale returns the factor of the scores for heads with headDim channels.
func SoftmaxScale(headDim int) float32 { return float32(1 / math.Sqrt(float64(headDim))) }

// A forwardJob is the thread pool job of the attention's forward pass. Each task computes the outputs
// for a range of one head's queries.
type forwardJob Plan

func (j *forwardJob) Do(th *threads.Thread, task int) {
	a, head := (*Plan)(j), task/j.queryStripsByTask.NumParts
	w := gemm.NewWorkspace(th, a.gemm, a.scratchFloats(1))
	k := w.CopyToDenseMatrix(a.headQKVView(a.x, head, qkvIndexKey), a.tokens, a.headDim)
	v := w.PackPanels(a.headQKVView(a.x, head, qkvIndexValue), a.tokens, a.headDim)
	first, strips := a.queryStripsByTask.Part(task % a.queryStripsByTask.NumParts)
	for low := first * a.queriesPerStrip; strips > 0; low, strips = low+a.queriesPerStrip, strips-1 {
		w, n := w, min(a.queriesPerStrip, a.tokens-low)
		weights := a.attentionWeights(&w, k, a.headQKVView(a.x, head, qkvIndexQuery).FromPixel(low), n)
		w.Product(weights.Transposed(n), v).CopyTo(a.headQKVView(a.y, head, 0).FromPixel(low), n, a.headDim)
	}
}

// attentionWeights returns the softmax of the scaled scores of n queries q and the keys k, as
// [key][query].
func (a *Plan) attentionWeights(w *gemm.Workspace, k gemm.Matrix, q tensor.Maps, n int) gemm.Matrix {
	s := w.Product(k, w.PackTransposedPanels(q, n, a.headDim))
	runSoftmaxLoop(w.Thread, softmaxLoops.Active().softmax, s, s, SoftmaxScale(a.headDim))
	return s
}

// A backwardJob is the thread pool job of the attention's backward pass. Each task computes the gradients
// of one head of one example.
type backwardJob Plan

func (j *backwardJob) Do(th *threads.Thread, head int) {
	a := (*Plan)(j)
	w := gemm.NewWorkspace(th, a.gemm, a.scratchFloats(3))
	k, v := w.CopyToDenseMatrix(a.headQKVView(a.x, head, qkvIndexKey), a.tokens, a.headDim), w.CopyToDenseMatrix(a.headQKVView(a.x, head, qkvIndexValue), a.tokens, a.headDim)
	keyPanels := w.PackPanels(k.Maps, a.tokens, a.headDim)
	gk, gv := w.NewMatrix(a.tokens, a.paddedHeadDim), w.NewMatrix(a.tokens, a.paddedHeadDim)
	for low := 0; low < a.tokens; low += a.queriesPerStrip {
		w, n := w, min(a.queriesPerStrip, a.tokens-low)
		q, gy := a.headQKVView(a.x, head, qkvIndexQuery).FromPixel(low), a.headQKVView(a.gy, head, 0).FromPixel(low)
		weights := a.attentionWeights(&w, k, q, n)
		scores := w.Product(v, w.PackTransposedPanels(gy, n, a.headDim)) // the softmax's output gradient, then in place its input gradient
		runSoftmaxLoop(th, softmaxLoops.Active().softmaxGradient, weights, scores, SoftmaxScale(a.headDim))
		w.Product(scores.Transposed(n), keyPanels).CopyTo(a.headQKVView(a.gx, head, qkvIndexQuery).FromPixel(low), n, a.headDim)
		w.Multiply(gk, scores, w.PackPanels(q, n, a.headDim), low > 0)
		w.Multiply(gv, weights, w.PackPanels(gy, n, a.headDim), low > 0)
	}
	gk.CopyTo(a.headQKVView(a.gx, head, qkvIndexKey), a.tokens, a.headDim)
	gv.CopyTo(a.headQKVView(a.gx, head, qkvIndexValue), a.tokens, a.headDim)
}
