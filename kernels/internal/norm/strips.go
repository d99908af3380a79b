package norm

import (
	"iter"
	"slices"
	"sort"
	"sync/atomic"
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A pixelSpan is a range of consecutive pixels that share one table of
// per-channel coefficients, such as a micro-batch or an example. It is divided
// into pixel blocks, and holds each block's partial sums.
type pixelSpan struct {
	firstPixel, endPixel int
	coefficients         []float32
	// sumsByPixelBlock holds the float32 partial sums of a reduction: two per-channel
	// arrays for each block of the span's pixels.
	sumsByPixelBlock []float32
	progressByBlock  []pixelBlockProgress
}

// A pixelBlockProgress records how much of one block of pixels a fused
// convolution has written, and how much of the block is already included in the
// per-channel sums. Several threads may report parts of the same block
// concurrently.
type pixelBlockProgress struct {
	// finishedPrefixPixels is the number of pixels at the start of the block
	// whose values are final. The block's sums include all complete rows of the
	// multiPixelRowLayout among these pixels.
	finishedPrefixPixels atomic.Int64
	// numFinishedFloats counts the block's floats (pixels × channels) that the
	// convolution has reported as finished, in any order.
	numFinishedFloats atomic.Int64
	// endPixelSummedByFusedLoops is the end of the last pixel range that the
	// convolution's own loops sum through strips.Sweep, counted from the start
	// of the block. OnStripFinished must not sum that range again.
	endPixelSummedByFusedLoops int
}

// setPixelRange assigns the pixels [low, high) to the span, and makes room for
// the partial sums and the progress of each of its pixel blocks.
func (s *pixelSpan) setPixelRange(f multiPixelRowLayout, low, high int) {
	n := f.numPixelBlocks(high - low)
	s.firstPixel, s.endPixel = low, high
	s.sumsByPixelBlock, s.progressByBlock = floats.GrownAligned(s.sumsByPixelBlock, 2*f.perChannelArrayStride*n), slices.Grow(s.progressByBlock[:0], n)[:n]
}

// A fusedStripPass is a pass of a normalisation or a gate that a neighbouring
// convolution can run strip by strip, on small ranges of pixels in the cache. A
// pass that computes a result is the LazyProducer of a strips.ConvInput. A pass that
// computes per-channel sums is the Listener of a strips.ConvOutput.
type fusedStripPass struct {
	channelwisePass
	// spans divides the pass's pixels into ranges, in order and without gaps.
	// The pass uses each range's own coefficient table instead of
	// channelwisePass.coefficients.
	spans []*pixelSpan
}

// spansFromPixel returns the pass's pixel spans, beginning with the span that
// contains the given pixel.
func (p *fusedStripPass) spansFromPixel(pixel int) []*pixelSpan {
	return p.spans[sort.Search(len(p.spans), func(i int) bool { return pixel < p.spans[i].endPixel }):]
}

// asLazyInput returns the result of the pass as a strips.ConvInput, which a
// convolution computes lazily whenever it loads a strip of pixels.
func (p *fusedStripPass) asLazyInput() strips.ConvInput {
	if p.formula == formInput {
		return strips.ConvInput{Maps: p.operands[operandGrad], ProducerSecondOperand: p.operands[operandX], LazyProducer: p}
	}
	return strips.ConvInput{Maps: p.operands[operandX], LazyProducer: p}
}

func (p *fusedStripPass) ComputeStrip(th *threads.Thread, dst tensor.Maps, s strips.Strip) {
	a, g := channelwiseArgsOfThread(th), p.operands[operandGrad]
	dense := s.NumChannels == p.numChannels && dst.Pitch == p.numChannels && p.operands[operandX].Pitch == p.numChannels && (g.V == nil || g.Pitch == p.numChannels)
	for spans, end := p.spansFromPixel(s.FirstPixel), s.FirstPixel+s.NumPixels; s.FirstPixel < end; spans = spans[1:] {
		u := spans[0]
		n := min(end, u.endPixel) - s.FirstPixel
		if dense {
			rest := n % p.pixelsPerRow
			p.computeRowsInto(a, u.coefficients, dst, 0, strips.Strip{FirstPixel: s.FirstPixel, NumPixels: n / p.pixelsPerRow, FirstChannel: 0, NumChannels: p.floatsPerRow()}, p.pixelsPerRow)
			p.computeRowsInto(a, u.coefficients, dst, n-rest, strips.Strip{FirstPixel: s.FirstPixel + n - rest, NumPixels: 1, FirstChannel: 0, NumChannels: rest * p.numChannels}, 0)
		} else {
			p.computeRowsInto(a, u.coefficients, dst, 0, strips.Strip{FirstPixel: s.FirstPixel, NumPixels: n, FirstChannel: s.FirstChannel, NumChannels: s.NumChannels}, 1)
		}
		if s.FirstPixel += n; s.FirstPixel < end {
			dst = dst.FromPixel(n)
		}
	}
	*a = columns{}
}

// computeRowsInto calls the pass's inner loop once, on s.NumPixels rows of
// s.NumChannels floats that are pixelStep pixels apart. The first row begins at
// channel s.FirstChannel of pixel s.FirstPixel. computeRowsInto writes the results to
// dst, beginning with pixel dstPixel.
func (p *fusedStripPass) computeRowsInto(a *columns, coefficients []float32, dst tensor.Maps, dstPixel int, s strips.Strip, pixelStep int) {
	if s.NumPixels*s.NumChannels == 0 {
		return
	}
	a.perChannelArrayStride, a.numRows, a.leakyReLUSlope = uintptr(4*p.perChannelArrayStride), uintptr(s.NumPixels), p.activation.Slope
	a.channelCoefficients, a.rowLength = unsafe.Pointer(&coefficients[s.FirstChannel]), uintptr(s.NumChannels)
	for _, i := range [...]int{operandX, operandGrad} {
		if m := &p.operands[i]; m.V != nil {
			a.setOperand(i, m.Address(s.FirstPixel, s.FirstChannel), pixelStep*m.Pitch)
		}
	}
	a.setOperand(operandResult, dst.Address(dstPixel, 0), pixelStep*dst.Pitch)
	a.runActiveLoop(p.formula, p.activation.Kind)
}

// resetProgress marks all pixel blocks as not yet summed, so that the pass's
// next reduction starts from zero.
func (p *fusedStripPass) resetProgress() {
	for _, u := range p.spans {
		clear(u.progressByBlock)
	}
}

func (*fusedStripPass) OnMeanSamplePixelsWritten() {}

// OnStripFinished adds a finished strip of a convolution's output to the per-channel
// sums. It sums the strip immediately if the strip has all channels and
// directly follows the summed part of its pixel block. Otherwise the thread
// that reports the block's last values sums the rest of the block. Either way,
// each block is summed in the order of its pixels, so the result is
// deterministic.
func (p *fusedStripPass) OnStripFinished(th *threads.Thread, s strips.Strip) {
	for q := range p.splitAtPixelBlocks(s.FirstPixel, s.NumPixels) {
		at := &q.span.progressByBlock[q.blockIndex]
		switch continues := s.NumChannels == p.numChannels && at.finishedPrefixPixels.Load() == int64(q.startInBlock); {
		case continues && at.endPixelSummedByFusedLoops == q.endInBlock:
			at.finishedPrefixPixels.Store(int64(q.endInBlock))
		case continues:
			p.advanceBlockSums(th, q.span, q.blockIndex, q.endInBlock)
		}
		// On amd64, this atomic addition also acts as a fence for the
		// non-temporal stores of the strips.Sweep loops, so that the thread
		// that sums the block sees their values.
		if at.numFinishedFloats.Add(int64((q.endInBlock-q.startInBlock)*s.NumChannels)) == int64(q.blockPixels*p.numChannels) {
			p.advanceBlockSums(th, q.span, q.blockIndex, q.blockPixels)
		}
	}
}

// A pixelBlockSegment is the intersection of a range of pixels with one pixel
// block, which is the unit that has its own partial sums.
type pixelBlockSegment struct {
	span            *pixelSpan
	blockIndex      int // index of the pixel block within its span
	blockFirstPixel int // index of the pixel block's first pixel among all pixels of the batch
	blockPixels     int // number of pixels in the whole pixel block
	// startInBlock and endInBlock are the segment's half-open range of pixels,
	// counted from the first pixel of its block.
	startInBlock, endInBlock int
}

// splitAtPixelBlocks splits the range [pixel, pixel+pixels) at the boundaries
// of the pixel blocks, and yields one segment for each block that the range
// overlaps.
func (p *fusedStripPass) splitAtPixelBlocks(pixel, pixels int) iter.Seq[pixelBlockSegment] {
	return func(yield func(pixelBlockSegment) bool) {
		for spans, end := p.spansFromPixel(pixel), pixel+pixels; pixel < end; {
			q := pixelBlockSegment{span: spans[0], blockIndex: (pixel - spans[0].firstPixel) / p.pixelsPerBlock}
			q.blockFirstPixel = q.span.firstPixel + q.blockIndex*p.pixelsPerBlock
			q.blockPixels = min(p.pixelsPerBlock, q.span.endPixel-q.blockFirstPixel)
			q.startInBlock, q.endInBlock = pixel-q.blockFirstPixel, min(end-q.blockFirstPixel, q.blockPixels)
			if !yield(q) {
				return
			}
			if pixel = q.blockFirstPixel + q.endInBlock; pixel == q.span.endPixel {
				spans = spans[1:]
			}
		}
	}
}

// advanceBlockSums extends the per-channel sums of one pixel block of u to the
// block's first finishedPixels pixels, whose values must be final.
// finishedPixels may exceed the block's size. Until the block is complete, only
// whole rows of the multiPixelRowLayout are summed.
func (p *fusedStripPass) advanceBlockSums(th *threads.Thread, u *pixelSpan, block, finishedPixels int) {
	first, front := u.firstPixel+block*p.pixelsPerBlock, &u.progressByBlock[block].finishedPrefixPixels
	size, low := min(p.pixelsPerBlock, u.endPixel-first), int(front.Load())
	if finishedPixels = min(finishedPixels, size); low == finishedPixels {
		return
	}
	sums, high := tensor.NthSlice(u.sumsByPixelBlock, block, 2*p.perChannelArrayStride), finishedPixels
	if low == 0 {
		clear(sums)
	}
	if finishedPixels < size {
		high -= finishedPixels % p.pixelsPerRow
	}
	pass := p.channelwisePass
	pass.coefficients = u.coefficients
	pass.runPixelsAccumulating(th, first+low-low%p.pixelsPerRow, first+high, sums)
	front.Store(int64(finishedPixels))
}

// The rest of this file fuses a Normalisation with the convolutions before and
// after it, which then run the normalisation's passes on strips of pixels in
// the cache.

// minMicroBatchPixelsToFuseStats is the average number of pixels in a micro-batch
// (or in an example, for group normalisation) from which the preceding
// convolution sums the normalisation's statistics. For this fusion, the
// convolution must compute the sample pixels that estimate the mean twice,
// which does not pay for fewer pixels.
const minMicroBatchPixelsToFuseStats = 2048

func (n *Normalisation) InputMomentsSink(cuts []int, x tensor.Maps) strips.ConvOutput {
	pixels := tensor.CheckedBatchSize("Normalisation.Input", cuts) * n.shape.Pixels
	x.CheckSize("Normalisation.Input", "x", pixels, n.numChannels)
	n.splitIntoMicroBatchesOrExamples(cuts)
	if n.reductionBegunByAdjacentLayer = pixels >= minMicroBatchPixelsToFuseStats*len(n.statsByMicroBatchOrExample); !n.reductionBegunByAdjacentLayer {
		return strips.ConvOutput{Maps: x}
	}
	n.beginReduction(n.momentsPass(x))
	n.meanSamplePixels = n.meanSamplePixels[:0]
	for _, span := range n.microBatchOrExampleSpans {
		samples := MeanSamplePixels(span.firstPixel, span.endPixel)
		n.meanSamplePixels = append(n.meanSamplePixels, samples[:]...)
	}
	return strips.ConvOutput{Maps: x, MeanSamplePixels: n.meanSamplePixels, Listener: (*convOutputMomentsListener)(n)}
}

// A convOutputMomentsListener is a Normalisation in the role of a strips.ConvOutputListener on the
// preceding convolution's output. It first estimates each channel's mean from a
// few sample pixels. It then adds each finished strip to the sums for the mean
// and the variance.
type convOutputMomentsListener Normalisation

func (m *convOutputMomentsListener) OnMeanSamplePixelsWritten() {
	for i := range m.statsByMicroBatchOrExample {
		m.statsByMicroBatchOrExample[i].setEstimatedMeans()
	}
}

func (m *convOutputMomentsListener) OnStripFinished(th *threads.Thread, s strips.Strip) {
	m.reductionPass.OnStripFinished(th, s)
}

func (n *Normalisation) LazyOutput(p *threads.Pool, cuts []int, scale, shift []float32, activation Activation, x tensor.Maps) strips.ConvInput {
	n.runForward(p, "Normalisation.Output", cuts, scale, shift, n.forwardPass(activation, x, tensor.Maps{}, tensor.Maps{}))
	n.lazyOutputPass = fusedStripPass{n.forwardPass(activation, x, tensor.Maps{}, tensor.Maps{}), n.microBatchOrExampleSpans}
	return n.lazyOutputPass.asLazyInput()
}

func (n *Normalisation) OutputGradSink(activation Activation, x, gy tensor.Maps) strips.ConvOutput {
	activationGrad, _ := n.backwardPasses(activation, x, tensor.Maps{}, gy, tensor.Maps{}, false)
	activationGrad.checkOperandSizes("Normalisation.OutputGradient", n.statsByMicroBatchOrExample[len(n.statsByMicroBatchOrExample)-1].endPixel)
	n.beginReduction(activationGrad)
	n.reductionBegunByAdjacentLayer = true
	return strips.ConvOutput{Maps: gy, ListenerMapsToPrefetch: x, Listener: &n.reductionPass}
}

func (n *Normalisation) BackwardWithLazyInputGrad(p *threads.Pool, activation Activation, x, z, gy, gx tensor.Maps) strips.ConvInput {
	_, inputGrad := n.backwardPasses(activation, x, z, gy, gx, false)
	inputGrad.checkOperandSizes("Normalisation.InputGradient", tensor.CheckedBatchSize("Normalisation.InputGradient", n.microBatchCuts)*n.shape.Pixels)
	n.Backward(p, activation, x, z, gy, tensor.Maps{}, false)
	n.lazyInputGrad = materialiseInputGradJob{fusedStripPass: fusedStripPass{inputGrad, n.microBatchOrExampleSpans}}
	gradient := n.lazyInputGrad.asLazyInput()
	gradient.Materialiser = &n.lazyInputGrad
	return gradient
}

// A materialiseInputGradJob is the thread pool job that stores a normalisation's input
// gradient in memory, for a convolution that does not compute the gradient
// lazily. Each task computes one block of pixels.
type materialiseInputGradJob struct{ fusedStripPass }

// Materialise computes the normalisation's whole input gradient on the thread pool,
// and returns the feature maps that hold it. It implements strips.Materialiser.
func (j *materialiseInputGradJob) Materialise(p *threads.Pool) tensor.Maps {
	p.Run(j.numPixelBlocks(j.spans[len(j.spans)-1].endPixel), j)
	return j.operands[operandResult]
}

func (j *materialiseInputGradJob) Do(th *threads.Thread, task int) {
	pass, low, high := j.channelwisePass, task*j.pixelsPerBlock, (task+1)*j.pixelsPerBlock
	for _, u := range j.spansFromPixel(low) {
		if u.firstPixel >= high {
			return
		}
		pass.coefficients = u.coefficients
		pass.runPixels(th, max(low, u.firstPixel), min(high, u.endPixel), nil)
	}
}
