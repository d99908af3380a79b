package gpu

import "convoy/kernels"

// A Normalisation computes a batch or group normalisation with a residual input and an activation, like
// kernels.Normalisation. All its vectors are device slices.
//
// The forward and the backward pass each launch three kernels. The first sums the columns of the feature maps,
// the second turns these sums into coefficients, and the third applies the coefficients.
type Normalisation struct {
	shape kernels.Norm

	// The following fields describe the last batch. Its spans are the non-empty micro-batches for batch
	// normalisation, and the examples for group normalisation.
	layouts      columnLayouts
	microBatches []microBatch
	// stats and the arrays of coefficients are [span][C].
	stats        []channelStats
	coefficients channelCoefficients
	// coefficientMemory holds the arrays of coefficients.
	coefficientMemory []float32
}

// channelStats are the float64 values of one span and channel. With d = x − mean, the sums are Σ d and Σ d²
// after the forward pass, and Σ g and Σ g·d after the backward pass. variance is biased.
//
//lint:ignore U1000 only the kernels access the fields
type channelStats struct{ sum, productSum, variance, invStdDev float64 }

// NewNormalisation plans the normalisation shape.
func NewNormalisation(shape kernels.Norm) *Normalisation { return &Normalisation{shape: shape} }

// Forward computes y. cuts are the boundaries of the micro-batches. scale is nil for ones, and the residual
// input z may be empty.
func (n *Normalisation) Forward(s *Stream, cuts []int, scale, shift []float32, a kernels.FusedActivation, x, z, y Maps) {
	n.beginBatch(s, cuts)
	n.growCoefficients(s)
	sums := n.layouts.sumMoments(s, x, true)
	s.forEach("normalisation.forwardCoefficients", len(n.stats)/n.channelsPerGroup(), n.layouts.forSums, sums, n.channelsPerGroup(), x, n.shape.Epsilon, scale, shift, n.stats, n.coefficients)
	n.layouts.forEachColumn(s, "channelwise.forward", n.coefficients, a, x, z, y)
}

// Backward computes the backward pass, after a Forward with the same a, x and z. If there is a residual input
// z, it overwrites gy with the gradient of z. Otherwise gy is undefined afterwards. Unless gx is empty, it
// writes the gradient of x to gx, or with add it adds the gradient to gx. gx may be the same memory as gy.
func (n *Normalisation) Backward(s *Stream, a kernels.FusedActivation, x, z, gy, gx Maps, add bool) {
	summing, inputGrad := newBackwardOperands(a, x, z, gy, Maps{}, false), backwardOperands{x: x, gy: gy, gx: gx, add: add}
	if z.V == nil && !add {
		// Only the second kernel needs the gradient of the activation's input. Computing it there again
		// saves a pass over memory.
		summing.gz, inputGrad.activation = Maps{}, a
	}
	sums := n.layouts.sumGradients(s, n.coefficients, summing)
	s.forEach("normalisation.inputGradCoefficients", len(n.stats)/n.channelsPerGroup(), n.layouts.forSums, sums, n.channelsPerGroup(), n.stats, n.coefficients)
	if gx.V != nil {
		n.layouts.forEachColumn(s, "channelwise.backward", n.coefficients, inputGrad)
	}
}

// BackwardGiven is like Backward, but for a batch normalisation with frozen running statistics, which forward
// has applied. It reads the feature maps only once.
func (n *Normalisation) BackwardGiven(s *Stream, cuts []int, forward *Channelwise, variance []float32, a kernels.FusedActivation, x, z, gy, gx Maps, add bool) {
	n.beginBatch(s, cuts)
	sums := n.layouts.sumGradients(s, forward.coefficients(s), newBackwardOperands(a, x, z, gy, gx, add))
	s.forEach("normalisation.totalsWithGivenVariance", len(n.stats), n.layouts.forSums, sums, variance, n.shape.Epsilon, n.stats)
}

// Gradients writes the gradients of scale and shift, after Backward or BackwardGiven. Either may be nil.
func (n *Normalisation) Gradients(s *Stream, gscale, gshift []float32) {
	s.forEach("normalisation.gradients", n.shape.C, n.shape.C, n.microBatches, len(n.microBatches), n.shape.Groups > 0, n.stats, gscale, gshift)
}

// Statistics writes the sums from which the caller updates a batch normalisation's running statistics. Call it
// after Forward.
func (n *Normalisation) Statistics(s *Stream, fallbackVariance, mean, variance []float32) {
	s.forEach("normalisation.statistics", n.shape.C, n.shape.C, n.shape.Pixels, n.microBatches, len(n.microBatches), n.coefficients.mean, n.stats, fallbackVariance, mean, variance)
}

// channelsPerGroup returns how many channels share one mean and variance.
func (n *Normalisation) channelsPerGroup() int {
	if n.shape.Groups > 0 {
		return n.shape.C / n.shape.Groups
	}
	return 1
}

// beginBatch divides the batch with the micro-batch boundaries cuts into spans.
func (n *Normalisation) beginBatch(s *Stream, cuts []int) {
	spans := n.spans(cuts)
	n.layouts, n.microBatches = newColumnLayouts(s, n.shape.C, spans...), microBatchTable(s, cuts)
	Grow(s, &n.stats, len(spans)*n.shape.C)
}

func (n *Normalisation) spans(cuts []int) (spans []pixelSpan) {
	if n.shape.Groups > 0 {
		return exampleSpans(cuts[len(cuts)-1], n.shape.Pixels)
	}
	for m, end := range cuts[1:] {
		if cuts[m] < end {
			spans = append(spans, newPixelSpan(cuts[m]*n.shape.Pixels, end*n.shape.Pixels))
		}
	}
	return spans
}

// growCoefficients makes room for the coefficients of each span and channel.
func (n *Normalisation) growCoefficients(s *Stream) {
	k, size := &n.coefficients, len(n.stats)
	arrays := [...]*[]float32{&k.mean, &k.scale, &k.shift, &k.inputGradSlope, &k.inputGradOffset}
	memory := Grow(s, &n.coefficientMemory, len(arrays)*size)
	for i, array := range arrays {
		*array = memory[i*size:][:size]
	}
	k.spanStride = n.shape.C
}
