package kernels

import (
	"fmt"
	"math"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// Positions computes a vision transformer's class token and position embedding. It turns feature maps of
// h×w patches with c channels into 1 + h·w tokens:
//
//	y[0]   = class + embedding[0]
//	y[1+p] = x[p] + resized[p]
//
// embedding is [1 + side²][c]. resized is the embedding's grid of side×side positions, interpolated to
// h×w as by PyTorch's interpolate with mode bicubic. A Positions is not safe for concurrent use.
type Positions struct {
	channels, patchRows, patchColumns, learnedGridSide int
	resizedPositionEmbeddings                          []float32 // [token][c]: the resized embedding, with the class token added to row 0
	interpolationAccumulators                          []float64 // float64 accumulators for the channels of one token
	microBatchTreeSum                                  split.MicroBatchTreeSum
	x, y                                               tensor.Maps // the input and output of the running Forward call
}

// NewPositions plans the position embedding of h×w patches with c channels. The learned embedding has a
// grid of side×side positions.
func NewPositions(c, h, w, side int) *Positions {
	if min(c, h, w, side) < 1 {
		panic(fmt.Sprintf("kernels: positions of %d×%d patches with %d channels, from a side of %d", h, w, c, side))
	}
	return &Positions{channels: c, patchRows: h, patchColumns: w, learnedGridSide: side}
}

func (e *Positions) numTokens() int { return 1 + e.patchRows*e.patchColumns }
func (e *Positions) learnedEmbeddingFloats() int {
	return (1 + e.learnedGridSide*e.learnedGridSide) * e.channels
}

// Bytes returns about how much memory the plan holds for micro-batches with the boundaries cuts.
func (e *Positions) Bytes(cuts []int) int {
	return 4*e.numTokens()*e.channels + 4*e.learnedEmbeddingFloats()*(2+split.MaxTreeStackDepth(cuts))
}

// Pack resizes the position embedding in float64, adds the class token, and keeps the result for Forward.
func (e *Positions) Pack(class, embedding []float32) {
	const op = "Positions.Pack"
	tensor.CheckLength(op, "class", len(class), e.channels)
	tensor.CheckLength(op, "embedding", len(embedding), e.learnedEmbeddingFloats())
	e.resizedPositionEmbeddings, e.interpolationAccumulators = floats.GrownAligned(e.resizedPositionEmbeddings, e.numTokens()*e.channels), floats.Grown(e.interpolationAccumulators, e.channels)
	for t := range e.numTokens() {
		clear(e.interpolationAccumulators)
		e.ForEachInterpolationTap(t, func(position int, weight float64) {
			for i, v := range tensor.NthSlice(embedding, position, e.channels) {
				e.interpolationAccumulators[i] += float64(weight * float64(v))
			}
		})
		for i, v := range e.interpolationAccumulators {
			e.resizedPositionEmbeddings[t*e.channels+i] = float32(v)
		}
	}
	for i, v := range class {
		e.resizedPositionEmbeddings[i] += v
	}
}

// Packed returns the result of the last Pack, [token][c]. It is valid until the next Pack.
func (e *Positions) Packed() []float32 { return e.resizedPositionEmbeddings }

// ForEachInterpolationTap calls f with each row of the learned position embedding that contributes to a
// token, and with the row's interpolation weight.
func (e *Positions) ForEachInterpolationTap(token int, f func(position int, weight float64)) {
	if token == 0 {
		f(0, 1)
		return
	}
	rows, columns := bicubicTaps((token-1)/e.patchColumns, e.patchRows, e.learnedGridSide), bicubicTaps((token-1)%e.patchColumns, e.patchColumns, e.learnedGridSide)
	for _, r := range rows {
		for _, c := range columns {
			if weight := float64(r.weight * c.weight); weight != 0 {
				f(1+r.sourceIndex*e.learnedGridSide+c.sourceIndex, weight)
			}
		}
	}
}

// An interpolationTap is one term of an interpolation: the index of a source value, and its weight.
type interpolationTap struct {
	sourceIndex int
	weight      float64
}

// bicubicTaps returns the four taps for output i, if side source values are resized to n outputs.
// Indices beyond an edge are clamped. The kernel is that of Keys, "Cubic convolution interpolation for
// digital image processing", 1981, with PyTorch's parameter a.
func bicubicTaps(i, n, side int) (taps [4]interpolationTap) {
	const a = -0.75
	centre := float64((2*i+1)*side-n) / float64(2*n)
	for k := range taps {
		at := int(math.Floor(centre)) - 1 + k
		d := math.Abs(centre - float64(at))
		weight := a * (float64((float64((d-5)*d)+8)*d) - 4)
		if d <= 1 {
			weight = float64((float64((a+2)*d)-(a+3))*d*d) + 1
		}
		taps[k] = interpolationTap{min(max(at, 0), side-1), weight}
	}
	return taps
}

// Forward computes the tokens y of n examples from their patches x, with the parameters of the last
// Pack. x and y may be channel windows of wider maps.
func (e *Positions) Forward(p *Pool, n int, x, y Maps) {
	const op = "Positions.Forward"
	x.checkSize(op, "x", n*e.patchRows*e.patchColumns, e.channels)
	y.checkSize(op, "y", n*e.numTokens(), e.channels)
	e.x, e.y = x.toInternal(), y.toInternal()
	p.threadPool().Run(n, (*positionEmbeddingJob)(e))
	e.x, e.y = tensor.Maps{}, tensor.Maps{}
}

// A positionEmbeddingJob is the thread pool job of Positions.Forward. Each task handles one example.
type positionEmbeddingJob Positions

func (j *positionEmbeddingJob) Do(th *threads.Thread, task int) {
	patches := j.patchRows * j.patchColumns
	y := j.y.FromPixel(task * (1 + patches))
	tensor.Maps{V: j.resizedPositionEmbeddings, Pitch: j.channels}.CopyTo(y, 1+patches, j.channels)
	elementwise.AddMaps(th.Alone(), patches, j.channels, j.x.FromPixel(task*patches), y.FromPixel(1))
}

// BackwardData copies the gradient gx of n examples' patches from the gradient gy of their tokens.
func (e *Positions) BackwardData(p *Pool, n int, gy, gx Maps) {
	patches := e.patchRows * e.patchColumns
	for i := range n {
		CopyMaps(p, patches, e.channels, gy.Window((i*e.numTokens()+1)*gy.Pitch), gx.Window(i*patches*gx.Pitch))
	}
}

// Backward returns the gradient of the position embedding, given the gradient gy of the tokens. The first
// row is also the gradient of the class token. The sums of a micro-batch are in float64, and the
// micro-batches are added in the fixed tree of tree.Sum. The result is valid until the next call.
func (e *Positions) Backward(cuts []int, gy Maps) []float32 {
	const op = "Positions.Backward"
	gy.checkSize(op, "gy", tensor.CheckedBatchSize(op, cuts)*e.numTokens(), e.channels)
	e.interpolationAccumulators = floats.Grown(e.interpolationAccumulators, e.channels)
	return e.microBatchTreeSum.Sum(cuts, e.learnedEmbeddingFloats(), func(low, high int, total []float64) {
		for t := range e.numTokens() {
			clear(e.interpolationAccumulators)
			for n := low; n < high; n++ {
				for i, g := range gy.toInternal().FromPixel(n*e.numTokens() + t).V[:e.channels] {
					e.interpolationAccumulators[i] += float64(g)
				}
			}
			e.ForEachInterpolationTap(t, func(position int, weight float64) {
				sums := tensor.NthSlice(total, position, e.channels)
				for i, g := range e.interpolationAccumulators {
					sums[i] += float64(weight * g)
				}
			})
		}
	})
}
