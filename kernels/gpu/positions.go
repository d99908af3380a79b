package gpu

import (
	"slices"

	"convoy/kernels"
)

// Positions computes a vision transformer's class token and position embedding. The CPU resizes the
// embedding, because that depends only on the parameters.
type Positions struct {
	cpu                                 *kernels.Positions
	channels, patches, learnedPositions int
	// resizedEmbedding is a device slice, [token][channel].
	resizedEmbedding []float32
	// These device slices list the interpolation's taps by learned position, like a sparse matrix in CSR
	// format. The first backward pass fills them.
	firstTaps, tapTokens []int32
	tapWeights           []float64
}

// NewPositions plans the position embedding of h×w patches with c channels. The learned embedding has a
// grid of side×side positions.
func NewPositions(c, h, w, side int) *Positions {
	return &Positions{cpu: kernels.NewPositions(c, h, w, side), channels: c, patches: h * w, learnedPositions: 1 + side*side}
}

func (e *Positions) tokens() int { return 1 + e.patches }

// Pack resizes the position embedding, and uploads it for Forward. class and embedding are in the CPU's memory.
func (e *Positions) Pack(s *Stream, class, embedding []float32) {
	e.cpu.Pack(class, embedding)
	Store(s, &e.resizedEmbedding, e.cpu.Packed())
}

// Forward computes the tokens y of n examples from their patches x.
func (e *Positions) Forward(s *Stream, n int, x, y Maps) {
	s.forEach("positions.positionsForward", n*e.tokens()*e.channels, newDivisor(e.channels), newDivisor(e.tokens()), e.resizedEmbedding, x, y)
}

// BackwardData copies the gradient gx of n examples' patches from the gradient gy of their tokens.
func (e *Positions) BackwardData(s *Stream, n int, gy, gx Maps) {
	s.forEach("positions.patchGradients", n*e.patches*e.channels, newDivisor(e.channels), newDivisor(e.patches), gy, gx)
}

// Backward computes the gradients of the class token and of the position embedding.
func (e *Positions) Backward(s *Stream, cuts []int, gy Maps, gclass, gembedding []float32) {
	if e.firstTaps == nil {
		e.uploadTaps(s)
	}
	microBatches, channels := microBatchTable(s, cuts), newDivisor(e.channels)
	sums := scratch[float64](s, 0, len(microBatches)*e.tokens()*e.channels)
	s.forEach("positions.tokenGradientSums", len(sums), channels, newDivisor(e.tokens()), microBatches, gy, sums)
	s.forEach("positions.embeddingGradients", e.learnedPositions*e.channels, channels, e.tokens(), e.firstTaps, e.tapTokens, e.tapWeights,
		len(microBatches), microBatches, sums, gclass, gembedding)
}

// uploadTaps sorts the interpolation's taps by learned position. The taps of a position keep the order in
// which the CPU adds them.
func (e *Positions) uploadTaps(s *Stream) {
	tokensByPosition, weightsByPosition := make([][]int32, e.learnedPositions), make([][]float64, e.learnedPositions)
	for token := range e.tokens() {
		e.cpu.ForEachInterpolationTap(token, func(position int, weight float64) {
			tokensByPosition[position] = append(tokensByPosition[position], int32(token))
			weightsByPosition[position] = append(weightsByPosition[position], weight)
		})
	}
	firstTaps := []int32{0}
	for position, tokens := range tokensByPosition {
		firstTaps = append(firstTaps, firstTaps[position]+int32(len(tokens)))
	}
	e.tapTokens = table(s, slices.Concat(tokensByPosition...))
	e.tapWeights = table(s, slices.Concat(weightsByPosition...))
	e.firstTaps = table(s, firstTaps)
}
