package norm

import (
	"fmt"
	"math"
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// A LayerNormalisation is the plan of a layer normalisation, which normalises
// each pixel over its channels. It keeps no statistics: the backward pass
// computes each pixel's mean and variance again. It is not safe for concurrent
// use.
type LayerNormalisation struct {
	numChannels    int
	paddedChannels int // numChannels rounded up to a multiple of 16, to fill whole SIMD vectors
	epsilon        float32
	// pixelsPerBlock is the number of pixels that one task processes. Each such
	// block of pixels has its own float32 partial sums of the gradients of scale
	// and shift.
	pixelsPerBlock int
	// coefficients is the table of each channel's mask, scale and shift. It is
	// nil until its first use.
	coefficients []float32

	// x, gy and yOrGx are the input, the output gradient and the result of the
	// running call. In the forward pass gy is empty, and in the backward pass
	// yOrGx receives the input gradient.
	x, gy, yOrGx tensor.Maps
	// pixelRangeByTask holds the pixel range [low, high) of each task of the running call.
	pixelRangeByTask [][2]int

	// paramGradsByBlock holds, for each block of pixels, the partial gradients
	// of scale and then of shift.
	paramGradsByBlock []float32
	microBatchTreeSum split.MicroBatchTreeSum
}

func NewLayerNormalisation(numChannels int, epsilon float32) *LayerNormalisation {
	if numChannels < 1 {
		panic(fmt.Sprintf("kernels: layer normalisation of %d channels", numChannels))
	}
	return &LayerNormalisation{numChannels: numChannels, paddedChannels: tensor.RoundUp16(numChannels), epsilon: epsilon, pixelsPerBlock: LayerNormPixelsPerBlock(numChannels)}
}

// LayerNormPixelsPerBlock returns how many consecutive pixels of a micro-batch share the float32 partial sums
// of the gradients of scale and shift. Changing it changes the results' bits.
func LayerNormPixelsPerBlock(numChannels int) int {
	return min(max(4*threads.TaskFloats/tensor.RoundUp16(numChannels), split.MaxKBlockSize/16), split.MaxKBlockSize)
}

func (n *LayerNormalisation) MemoryBytes(pixels int, cuts []int) int {
	numBlocks := cuts[len(cuts)-1]*pixels/n.pixelsPerBlock + len(cuts)
	return 4 * n.paddedChannels * (numLayerNormPlanes + 2*numBlocks + 4 + 2*split.MaxTreeStackDepth(cuts))
}

func (n *LayerNormalisation) Forward(p *threads.Pool, pixels int, scale, shift []float32, x, y tensor.Maps) {
	const op = "LayerNormalisation.Forward"
	x.CheckSize(op, "x", pixels, n.numChannels)
	y.CheckSize(op, "y", pixels, n.numChannels)
	n.setCoefficients(op, layerNormPlaneScale, scale)
	n.setCoefficients(op, layerNormPlaneShift, shift)
	n.pixelRangeByTask = n.pixelRangeByTask[:0]
	n.appendPixelBlocks(0, pixels)
	n.run(p, x, tensor.Maps{}, y)
}

func (n *LayerNormalisation) Backward(p *threads.Pool, pixels int, cuts []int, scale []float32, x, gy, gx tensor.Maps, gscale, gshift []float32) {
	const op = "LayerNormalisation.Backward"
	all := tensor.CheckedBatchSize(op, cuts) * pixels
	x.CheckSize(op, "x", all, n.numChannels)
	gy.CheckSize(op, "gy", all, n.numChannels)
	gx.CheckSize(op, "gx", all, n.numChannels)
	tensor.CheckLength(op, "gscale", len(gscale), n.numChannels)
	tensor.CheckLength(op, "gshift", len(gshift), n.numChannels)
	n.setCoefficients(op, layerNormPlaneScale, scale)
	n.pixelRangeByTask = n.pixelRangeByTask[:0]
	for m, end := range cuts[1:] {
		n.appendPixelBlocks(cuts[m]*pixels, end*pixels)
	}
	width := 2 * n.paddedChannels
	n.paramGradsByBlock = floats.GrownAligned(n.paramGradsByBlock, width*len(n.pixelRangeByTask))
	n.run(p, x, gy, gx)

	next := 0
	sums := n.microBatchTreeSum.Sum(cuts, width, func(_, end int, total []float64) {
		for ; next < len(n.pixelRangeByTask) && n.pixelRangeByTask[next][1] <= end*pixels; next++ {
			for i, v := range tensor.NthSlice(n.paramGradsByBlock, next, width) {
				total[i] += float64(v)
			}
		}
	})
	copy(gscale, sums)
	copy(gshift, sums[n.paddedChannels:])
}

// setCoefficients copies the per-channel scale or shift in values into the
// given plane of the layer normalisation's coefficient table. The first call
// allocates the table.
func (n *LayerNormalisation) setCoefficients(op string, plane int, values []float32) {
	tensor.CheckLength(op, "a vector of parameters", len(values), n.numChannels)
	if n.coefficients == nil {
		n.coefficients = floats.Aligned(numLayerNormPlanes * n.paddedChannels)
		for c := range n.numChannels {
			n.coefficients[layerNormPlaneChannelMask*n.paddedChannels+c] = 1
		}
	}
	copy(tensor.NthSlice(n.coefficients, plane, n.paddedChannels), values)
}

// appendPixelBlocks divides the pixels [low, high) into blocks of at most
// pixelsPerBlock pixels, one for each task, and appends their ranges to
// pixelRangeByTask.
func (n *LayerNormalisation) appendPixelBlocks(low, high int) {
	for ; low < high; low += n.pixelsPerBlock {
		n.pixelRangeByTask = append(n.pixelRangeByTask, [2]int{low, min(low+n.pixelsPerBlock, high)})
	}
}

// pixelsPerPaddedCopy is the number of pixels that layer normalisation copies
// to a zero-padded buffer at a time, if the channels do not fill whole SIMD
// vectors. It is small, so that the copies stay in the L1 cache.
const pixelsPerPaddedCopy = 16

func (n *LayerNormalisation) run(p *threads.Pool, x, gy, out tensor.Maps) {
	n.x, n.gy, n.yOrGx = x, gy, out
	if n.numChannels < n.paddedChannels {
		p.Reserve(3 * pixelsPerPaddedCopy * n.paddedChannels)
	}
	p.Run(len(n.pixelRangeByTask), (*layerNormJob)(n))
	n.x, n.gy, n.yOrGx = tensor.Maps{}, tensor.Maps{}, tensor.Maps{}
}

// A layerNormJob is a LayerNormalisation whose thread pool tasks each compute
// the forward or backward pass for one block of pixels.
type layerNormJob LayerNormalisation

func (j *layerNormJob) Do(th *threads.Thread, task int) {
	low, high := j.pixelRangeByTask[task][0], j.pixelRangeByTask[task][1]
	a := layerNormArgsByThread.Of(th)
	*a = pixelRows{maskScaleAndShift: unsafe.Pointer(&j.coefficients[0]), paddedPixelBytes: uintptr(4 * j.paddedChannels), numChannels: float32(j.numChannels), epsilon: j.epsilon, constantOne: 1}
	// The forward loop does not read the output gradient gy, so the input x
	// serves as a placeholder.
	loop, gy := pixelLoops.Active().forward, j.x
	if j.gy.V != nil {
		sums := tensor.NthSlice(j.paramGradsByBlock, task, 2*j.paddedChannels)
		clear(sums)
		loop, gy, a.scaleAndShiftGrads = pixelLoops.Active().backward, j.gy, unsafe.Pointer(&sums[0])
	}
	if j.numChannels == j.paddedChannels {
		a.setOperands(high-low, j.x.FromPixel(low), gy.FromPixel(low), j.yOrGx.FromPixel(low))
		loop(a)
	} else {
		j.runOnPaddedCopies(th, low, high, loop)
	}
	*a = pixelRows{}
}

// runOnPaddedCopies runs a layer normalisation loop on copies of the pixels
// [low, high), whose channels are padded with zeros to whole SIMD vectors. It
// copies the results to the output without the padding.
func (j *layerNormJob) runOnPaddedCopies(th *threads.Thread, low, high int, loop func(*pixelRows)) {
	a, size := layerNormArgsByThread.Of(th), pixelsPerPaddedCopy*j.paddedChannels
	space := th.Space(3 * size)
	clear(space[:2*size])
	x, gy, out := tensor.Maps{V: space, Pitch: j.paddedChannels}, tensor.Maps{V: space[size:], Pitch: j.paddedChannels}, tensor.Maps{V: space[2*size:], Pitch: j.paddedChannels}
	for ; low < high; low += pixelsPerPaddedCopy {
		pixels := min(pixelsPerPaddedCopy, high-low)
		elementwise.CopyMapsOnThread(th, pixels, j.numChannels, j.x.FromPixel(low), x)
		if j.gy.V != nil {
			elementwise.CopyMapsOnThread(th, pixels, j.numChannels, j.gy.FromPixel(low), gy)
		}
		a.setOperands(pixels, x, gy, out)
		loop(a)
		elementwise.CopyMapsOnThread(th, pixels, j.numChannels, out, j.yOrGx.FromPixel(low))
	}
}

// A pixelRows is the argument of the inner loops of layer normalisation. Each
// row holds the channels of one pixel, padded to a multiple of 16. internal/gen
// depends on the names and the layout of the fields.
type pixelRows struct {
	// x is the layer normalisation's input, and outputGrad is its output
	// gradient. result receives the output in the forward pass, and the input
	// gradient in the backward pass.
	x, outputGrad, result                                  unsafe.Pointer
	xPixelStride, outputGradPixelStride, resultPixelStride uintptr // strides between the pixels of x, outputGrad and result, in bytes
	// maskScaleAndShift points to the layer normalisation's per-channel mask,
	// scale and shift. scaleAndShiftGrads points to the per-channel
	// accumulators for the gradient of the scale, followed by those for the
	// shift.
	maskScaleAndShift, scaleAndShiftGrads unsafe.Pointer
	// paddedPixelBytes is the size of one pixel's padded channels in bytes. It
	// is also the stride between the per-channel arrays within
	// maskScaleAndShift and scaleAndShiftGrads.
	paddedPixelBytes uintptr
	numPixels        uintptr
	numChannels      float32 // number of channels without padding, the divisor of each pixel's mean and variance
	epsilon          float32
	constantOne      float32 // the constant 1, which the assembly divides by the standard deviation
}

// These constants index the per-channel arrays (planes) of a layer
// normalisation's coefficient table. All arrays hold 0 for the channels that
// only pad a SIMD vector.
const (
	// layerNormPlaneChannelMask is the array that holds 1 for each real channel
	// and 0 for each padding channel. It keeps the padding out of the variance.
	layerNormPlaneChannelMask = iota
	layerNormPlaneScale
	layerNormPlaneShift
	numLayerNormPlanes
)

// setOperands points the layer normalisation loop at the given number of pixels
// of the input x, the output gradient g and the result y.
func (a *pixelRows) setOperands(rows int, x, g, y tensor.Maps) {
	a.x, a.outputGrad, a.result, a.numPixels = x.Address(0, 0), g.Address(0, 0), y.Address(0, 0), uintptr(rows)
	a.xPixelStride, a.outputGradPixelStride, a.resultPixelStride = uintptr(4*x.Pitch), uintptr(4*g.Pitch), uintptr(4*y.Pitch)
}

// A layerNormLoopTable holds one instruction set's inner loops of layer
// normalisation.
type layerNormLoopTable struct {
	forward, backward func(a *pixelRows)
}

var (
	pixelLoops            = isa.Table[layerNormLoopTable]{isa.Generic: {(*pixelRows).layerNormForwardGeneric, (*pixelRows).layerNormBackwardGeneric}}
	layerNormArgsByThread = threads.NewLocal[pixelRows]()
)

// rowAt returns row i of the matrix at p, whose rows are strideBytes apart. A
// row has one float for each padded channel, and is a pixel or a per-channel
// array of coefficients or sums.
func (a *pixelRows) rowAt(p unsafe.Pointer, i, strideBytes uintptr) []float32 {
	return unsafe.Slice(isa.Float32At(p, i*strideBytes, 0), a.paddedPixelBytes/4)
}

// meanAndInvStdDev returns the mean of one pixel's channels x, and their
// inverse standard deviation, 1/√(variance + epsilon).
func (a *pixelRows) meanAndInvStdDev(x []float32) (mean, invStdDev float32) {
	var sums, squares tensor.LaneSums
	for c, v := range x {
		sums[c%tensor.MaxVectorFloats] += v
	}
	mean = sums.Total() / a.numChannels
	for c, present := range a.rowAt(a.maskScaleAndShift, layerNormPlaneChannelMask, a.paddedPixelBytes) {
		d := isa.FMA(-mean, present, x[c])
		squares[c%tensor.MaxVectorFloats] = isa.FMA(d, d, squares[c%tensor.MaxVectorFloats])
	}
	return mean, a.constantOne / float32(math.Sqrt(float64(squares.Total()/a.numChannels+a.epsilon)))
}

func (a *pixelRows) layerNormForwardGeneric() {
	scale, shift := a.rowAt(a.maskScaleAndShift, layerNormPlaneScale, a.paddedPixelBytes), a.rowAt(a.maskScaleAndShift, layerNormPlaneShift, a.paddedPixelBytes)
	for i := range a.numPixels {
		x, y := a.rowAt(a.x, i, a.xPixelStride), a.rowAt(a.result, i, a.resultPixelStride)
		mean, inverse := a.meanAndInvStdDev(x)
		for c, v := range x {
			y[c] = isa.FMA(float32((v-mean)*inverse), scale[c], shift[c])
		}
	}
}

func (a *pixelRows) layerNormBackwardGeneric() {
	scale, gscale, gshift := a.rowAt(a.maskScaleAndShift, layerNormPlaneScale, a.paddedPixelBytes), a.rowAt(a.scaleAndShiftGrads, 0, a.paddedPixelBytes), a.rowAt(a.scaleAndShiftGrads, 1, a.paddedPixelBytes)
	for i := range a.numPixels {
		x, g, y := a.rowAt(a.x, i, a.xPixelStride), a.rowAt(a.outputGrad, i, a.outputGradPixelStride), a.rowAt(a.result, i, a.resultPixelStride)
		mean, inverse := a.meanAndInvStdDev(x)
		var gradSums, productSums tensor.LaneSums
		for c, v := range x {
			h, scaled := float32((v-mean)*inverse), float32(g[c]*scale[c])
			gscale[c], gshift[c] = isa.FMA(g[c], h, gscale[c]), gshift[c]+g[c]
			gradSums[c%tensor.MaxVectorFloats] += scaled
			productSums[c%tensor.MaxVectorFloats] = isa.FMA(scaled, h, productSums[c%tensor.MaxVectorFloats])
		}
		meanGrad, meanProduct := gradSums.Total()/a.numChannels, productSums.Total()/a.numChannels
		for c, v := range x {
			y[c] = isa.FMA(-float32((v-mean)*inverse), meanProduct, float32(g[c]*scale[c])-meanGrad) * inverse
		}
	}
}
