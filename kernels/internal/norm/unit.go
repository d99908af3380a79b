package norm

import (
	"math"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/tensor"
)

// A microBatchOrExampleStats is a range of pixels over which a Normalisation computes its
// mean and variance: a micro-batch for batch normalisation, or an example for
// group normalisation. It holds the range's sums, statistics and coefficients.
// Concurrent tasks work on different pixel blocks or different channels of a
// unit.
type microBatchOrExampleStats struct {
	plan *Normalisation
	pixelSpan
	// reductionDone is true once the running call has computed the unit's
	// per-channel sums, so that the next pass over the unit's pixels writes the
	// result.
	reductionDone bool

	// channelSums and channelProductSums hold each channel's totals from the
	// last reduction pass. With d = x − mean, they are Σ d and Σ d² in the
	// forward pass, and Σ g and Σ g·d in the backward pass.
	channelSums, channelProductSums []float64
	// variance holds each channel's biased variance, and invStdDev holds
	// 1/√(variance + ε).
	variance, invStdDev []float64
}

// numPerChannelStatsArrays is the number of per-channel float64 arrays in a
// microBatchOrExampleStats: two sums, the variance and the inverse standard deviation.
// They share one allocation.
const numPerChannelStatsArrays = 4

// setPixelRange assigns the pixels [low, high) to the unit, and allocates the
// unit's sums, statistics and coefficients if necessary.
func (u *microBatchOrExampleStats) setPixelRange(n *Normalisation, low, high int) {
	if u.plan == nil {
		v := make([]float64, numPerChannelStatsArrays*n.numChannels)
		u.channelSums, u.channelProductSums, u.variance, u.invStdDev = tensor.NthSlice(v, 0, n.numChannels), tensor.NthSlice(v, 1, n.numChannels), tensor.NthSlice(v, 2, n.numChannels), tensor.NthSlice(v, 3, n.numChannels)
		u.plan, u.coefficients = n, floats.Aligned(numCoefficientPlanes*n.perChannelArrayStride)
	}
	u.pixelSpan.setPixelRange(n.multiPixelRowLayout, low, high)
}

// runPasses runs the current forward or backward call on one micro-batch or
// example: the reduction pass, the computation of the coefficients, and the
// result pass. The callbacks decide whether the work runs in parallel.
// computeAllBlocks must call computePixelBlock for each of the given number of
// pixel blocks, and finalizeAllChannels must call sumsToCoefficients for all
// channels.
func (u *microBatchOrExampleStats) runPasses(computeAllBlocks func(numBlocks int), finalizeAllChannels func()) {
	n := u.plan
	if n.frozenCoefficients != nil {
		computeAllBlocks(n.numPixelBlocks(u.endPixel - u.firstPixel))
		finalizeAllChannels()
		return
	}
	forward := n.reductionPass.formula == formMoments
	if forward {
		u.setEstimatedMeans()
	}
	u.reductionDone = false
	if !forward || !n.momentsPrecomputed {
		computeAllBlocks(len(u.progressByBlock))
	}
	u.reductionDone = true
	finalizeAllChannels()
	if forward {
		copy(n.coefficientPlane(u.coefficients, coeffPlaneShift), n.shift)
		n.repeatCoeffsForEachRowPixel(u.coefficients, coeffPlaneMean, coeffPlaneShift)
	} else {
		n.repeatCoeffsForEachRowPixel(u.coefficients, coeffPlaneInputGradSlope, coeffPlaneInputGradOffset)
	}
	if n.writeResultPass.operands[operandResult].V != nil {
		computeAllBlocks(len(u.progressByBlock))
	}
}

// computePixelBlock runs the normalisation's current pass over the i-th block
// of the unit's pixels. The reduction pass counts the blocks from last to
// first, and the result pass from first to last. So each pass begins with the
// pixels that are still in the cache.
func (u *microBatchOrExampleStats) computePixelBlock(th *threads.Thread, i int) {
	n := u.plan
	if n.frozenCoefficients != nil {
		u.backwardFrozenPixelBlock(th, i)
		return
	}
	if !u.reductionDone {
		n.reductionPass.advanceBlockSums(th, &u.pixelSpan, len(u.progressByBlock)-1-i, n.pixelsPerBlock)
		return
	}
	low, final := u.firstPixel+i*n.pixelsPerBlock, n.writeResultPass
	final.coefficients = u.coefficients
	final.runPixels(th, low, min(low+n.pixelsPerBlock, u.endPixel), nil)
}

// backwardFrozenPixelBlock computes the backward pass of a batch normalisation
// with frozen statistics for block i of the unit's pixels. It computes the
// per-channel sums and then the input gradient, while the block is in the
// cache.
func (u *microBatchOrExampleStats) backwardFrozenPixelBlock(th *threads.Thread, i int) {
	n := u.plan
	low := u.firstPixel + i*n.pixelsPerBlock
	high, summing, final := min(low+n.pixelsPerBlock, u.endPixel), n.reductionPass.channelwisePass, n.writeResultPass
	summing.coefficients, final.coefficients = n.frozenCoefficients, n.frozenCoefficients
	summing.runPixels(th, low, high, tensor.NthSlice(u.sumsByPixelBlock, i, 2*n.perChannelArrayStride))
	if final.operands[operandResult].V != nil {
		final.runPixels(th, low, high, nil)
	}
}

// setEstimatedMeans estimates each channel's mean from four sample pixels, and
// stores it in the unit's coefficients. Summing the differences from this
// estimate gives the variance in one pass, with little cancellation even if the
// mean is far from 0 (Chan, Golub and LeVeque, "Algorithms for computing the
// sample variance", 1983, section 3).
func (u *microBatchOrExampleStats) setEstimatedMeans() {
	u.averageSamplePixels(u.plan.reductionPass.operands[operandX], u.plan.coefficientPlane(u.coefficients, coeffPlaneMean))
	u.plan.repeatCoeffsForEachRowPixel(u.coefficients, coeffPlaneMean, coeffPlaneMean)
}

// MeanSamplePixels returns the indices of the four pixels of [first, end) from
// which each channel's mean is estimated before the reduction pass. The
// positions avoid the corners of images, whose values are the least typical.
func MeanSamplePixels(first, end int) (pixels [4]int) {
	for i, percent := range [...]int{17, 41, 59, 83} {
		pixels[i] = first + (end-first)*percent/101
	}
	return pixels
}

// averageSamplePixels writes the average of the unit's four sample pixels to mean,
// for the first len(mean) channels of x.
func (u *microBatchOrExampleStats) averageSamplePixels(x tensor.Maps, mean []float32) {
	samples := MeanSamplePixels(u.firstPixel, u.endPixel)
	pixel := func(i int) []float32 { return x.FromPixel(samples[i]).V[:len(mean)] }
	a, b, c, d := pixel(0), pixel(1), pixel(2), pixel(3)
	for i := range mean {
		mean[i] = ((a[i] + b[i]) + (c[i] + d[i])) / 4
	}
}

// sumsToCoefficients adds up the partial sums of all pixel blocks for the
// channels [low, high). From the totals it computes the coefficients of the
// normalisation's output or input gradient, unless the statistics are frozen.
func (u *microBatchOrExampleStats) sumsToCoefficients(low, high int) {
	u.totalPixelBlockSums(low, high)
	switch {
	case u.plan.frozenCoefficients != nil:
	case u.plan.reductionPass.formula == formMoments:
		u.computeForwardCoefficients(low, high)
	default:
		u.computeInputGradCoefficients(low, high)
	}
}

// totalPixelBlockSums computes the float64 totals of the channels [low, high) from
// their float32 partial sums. Each block of pixels has a partial sum for each
// pixel position in a row, and totalPixelBlockSums adds all of them in order.
func (u *microBatchOrExampleStats) totalPixelBlockSums(low, high int) {
	n, sums, products := u.plan, u.channelSums[low:high], u.channelProductSums[low:high]
	clear(sums)
	clear(products)
	for first := low; first < len(u.sumsByPixelBlock); first += 2 * n.perChannelArrayStride {
		for pixel := range n.pixelsPerRow {
			row := u.sumsByPixelBlock[first+pixel*n.numChannels:]
			a, b := row[:len(sums)], row[n.perChannelArrayStride:][:len(sums)]
			for c := range sums {
				sums[c] += float64(a[c])
				products[c] += float64(b[c])
			}
		}
	}
}

// computeForwardCoefficients computes the mean, the variance and the forward
// pass's scale for the channels [low, high). It derives them from the sums of d
// and d², where d is the difference between x and the estimated mean.
func (u *microBatchOrExampleStats) computeForwardCoefficients(low, high int) {
	n, size := u.plan, u.plan.channelsPerNormGroup()
	means, scales := n.coefficientPlane(u.coefficients, coeffPlaneMean), n.coefficientPlane(u.coefficients, coeffPlaneScale)
	perPixel, perChannel := 1/float64(u.endPixel-u.firstPixel), 1/float64(size)
	for first := low; first < high; first += size {
		var mean, variance float64
		for c := first; c < first+size; c++ {
			mean += float64(means[c]) + float64(u.channelSums[c]*perPixel)
		}
		mean = float64(mean * perChannel)
		for c := first; c < first+size; c++ {
			missed := mean - float64(means[c])
			variance += float64((u.channelProductSums[c]-float64(2*missed*u.channelSums[c]))*perPixel) + float64(missed*missed)
		}
		variance = max(float64(variance*perChannel), 0)
		inverse := 1 / math.Sqrt(variance+float64(n.shape.Epsilon))
		for c := first; c < first+size; c++ {
			means[c], scales[c], u.variance[c], u.invStdDev[c] = float32(mean), float32(inverse), variance, inverse
			if n.scale != nil {
				scales[c] = float32(inverse * float64(n.scale[c]))
			}
		}
	}
}

// computeInputGradCoefficients computes the slope and the offset of the
// normalisation's input gradient for the channels [low, high). It derives them
// from the sums of g and g·d, where g is the gradient before the activation and
// d = x − mean. With a = scale·invStdDev, and with means over all values that
// share their statistics, the input gradient is
//
//	gx = a·g − mean(a·g) − d·invStdDev²·mean(a·g·d)
func (u *microBatchOrExampleStats) computeInputGradCoefficients(low, high int) {
	n, size := u.plan, u.plan.channelsPerNormGroup()
	scales, slopes, offsets := n.coefficientPlane(u.coefficients, coeffPlaneScale), n.coefficientPlane(u.coefficients, coeffPlaneInputGradSlope), n.coefficientPlane(u.coefficients, coeffPlaneInputGradOffset)
	share := -1 / float64(size*(u.endPixel-u.firstPixel))
	for first := low; first < high; first += size {
		var offset, slope float64
		for c := first; c < first+size; c++ {
			offset += float64(float64(scales[c]) * u.channelSums[c])
			slope += float64(float64(scales[c]) * u.channelProductSums[c])
		}
		for c := first; c < first+size; c++ {
			offsets[c], slopes[c] = float32(share*offset), float32(share*slope*u.invStdDev[c]*u.invStdDev[c])
		}
	}
}
