package lanes

import (
	"unsafe"

	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// The Toom-Cook algorithm multiplies two polynomials by evaluating them at a
// few points, multiplying the values, and interpolating. Here one polynomial is
// a kernel row of 5 taps, and the other is a tile of 5 pixels in a row of the
// convolution's output. Nine products replace the 25 of a direct convolution.
// In Winograd's notation this is F(5,5). F(2×2,5×5) saves as many products, but
// its output transform must process five times as many values.
const (
	toomCookTaps          = 5
	toomCookTileWidth     = 5
	numToomCookPoints     = toomCookTaps + toomCookTileWidth - 1
	numToomCookPointPairs = 4 // number of pairs ±p among the Toom-Cook points; the ninth point is 0
)

// positiveToomCookPoints are the four positive evaluation points of the
// Toom-Cook convolution. The other five points are their negatives and 0. Among
// the multiples of 1/8 up to 9/4, these points give about the smallest rounding
// error, some five times that of a direct convolution. All their powers that
// the transforms use are exact in floating point.
var positiveToomCookPoints = [numToomCookPointPairs]float64{0.375, 0.875, 1.5, 2.25}

// A toomCookMatrix is a transform matrix of the Toom-Cook convolution. It turns
// a polynomial's coefficients into values at the evaluation points, and its
// transpose turns values into coefficients. Row 0 belongs to the point 0, and
// each other row to a pair of points ±p. isNonZeroTransformEntry says which
// entries are used; all others are 0.
type toomCookMatrix [numToomCookPointPairs + 1][numToomCookPoints]float32

// These are the transform matrices of the Toom-Cook convolution. toomCookInputTransform
// applies to input pixels and their gradients; it is the transpose of the
// interpolation matrix, without its denominators. toomCookOutputTransform applies to
// outputs and their gradients; it evaluates a polynomial at the points.
// toomCookWeightGradTransform applies to weight gradients; it is toomCookOutputTransform divided by
// the denominators of the Lagrange interpolation. inverseLagrangeDenominators
// holds the reciprocals of these denominators.
var toomCookInputTransform, toomCookOutputTransform, toomCookWeightGradTransform, inverseLagrangeDenominators = newToomCookMatrices()

func newToomCookMatrices() (inputs, outputs, kernels toomCookMatrix, scales [numToomCookPointPairs + 1]float64) {
	for pair := range numToomCookPointPairs + 1 {
		p, denominator := 0.0, 1.0
		// coefficients of the polynomial Π (x² − q²) over all other point pairs
		// ±q, by powers of x²
		factors := []float64{1}
		if pair > 0 {
			p = positiveToomCookPoints[pair-1]
			denominator = float64(2 * p * p)
		}
		for i, q := range positiveToomCookPoints {
			if i == pair-1 {
				continue
			}
			denominator *= float64(p*p) - float64(q*q)
			factors = append(factors, 0)
			for k := len(factors) - 1; k >= 0; k-- {
				factors[k] = -float64(factors[k] * float64(q*q))
				if k > 0 {
					factors[k] += factors[k-1]
				}
			}
		}
		for k, f := range factors {
			if pair == 0 {
				inputs[pair][2*k] = float32(f)
				continue
			}
			inputs[pair][2*k+1], inputs[pair][2*k+2] = float32(f*p), float32(f)
		}
		scales[pair] = 1 / denominator
		power := 1.0
		for i := range toomCookTaps {
			outputs[pair][i], kernels[pair][i] = float32(power), float32(power/denominator)
			power *= p
		}
	}
	return inputs, outputs, kernels, scales
}

// These constants index the Toom-Cook transform loops by size. lanePoints5
// transforms 5 coefficients (kernel taps or output pixels), and lanePoints9
// transforms 9 coefficients (input pixels).
const (
	lanePoints5 = iota
	lanePoints9
	numToomCookTransformSizes
)

// A lanePoints is the argument of the Toom-Cook transform loops. A loop applies
// numTransforms transforms between a polynomial's coefficients and its values
// at nine points, with one example in each SIMD lane. For each pair q of points
// ±p, e[q] sums the even powers and o[q] the odd powers. With t[q] as row q of
// transformMatrix, toomCookEvaluate computes
//
//	e[q] = Σ t[q][i]·x[i] over even i, o[q] = Σ t[q][i]·x[i] over odd i
//	y[0] = e[0], y[2q−1] = e[q] + o[q], y[2q] = e[q] − o[q]
//
// toomCookInterpolate computes the transposed transform,
//
//	e[0] = x[0], e[q] = x[2q−1] + x[2q], o[q] = x[2q−1] − x[2q]
//	v[i] = Σ t[q][i]·(e[q] for even i, o[q] for odd i)
//
// and then stores y[i] = max(clampMin, v[i] + bias) for 5 coefficients, or y[i]
// = v[i] + y[i] for 9. The first product of each sum is rounded, and the others
// are added by an FMA chain. All strides are in bytes. internal/gen depends on
// the names and the layout of the fields.
type lanePoints struct {
	x unsafe.Pointer
	// xElementStride is the byte stride between the input elements of one
	// Toom-Cook transform. xStrideBetweenTransforms is the byte stride between
	// the inputs of successive transforms.
	xElementStride, xStrideBetweenTransforms uintptr
	y                                        unsafe.Pointer
	// yElementStride is the byte stride between the output elements of one
	// Toom-Cook transform. yStrideBetweenTransforms is the byte stride between
	// the outputs of successive transforms.
	yElementStride, yStrideBetweenTransforms uintptr
	numTransforms                            uintptr // number of Toom-Cook transforms that one call computes, at least 1
	transformMatrix                          *toomCookMatrix
	bias, clampMin                           float32
}

func (p *lanePoints) runOnAllLanes(f func(p *lanePoints)) {
	f(p)
	for done := loops.Active().vectorLanes; done < numLanes; done += loops.Active().vectorLanes {
		p.x, p.y = advanceUnlessNil(p.x, 4*loops.Active().vectorLanes), advanceUnlessNil(p.y, 4*loops.Active().vectorLanes)
		f(p)
	}
}

// isNonZeroTransformEntry reports whether a Toom-Cook transform matrix for
// numCoefficients coefficients has a non-zero entry for coefficient i at the
// given pair of points. Pair 0 is the point 0.
func isNonZeroTransformEntry(numCoefficients, pair, i int) bool {
	if pair == 0 {
		return i == 0 || numCoefficients == numToomCookPoints && i%2 == 0
	}
	return i > 0 || numCoefficients < numToomCookPoints
}

// An fmaChain accumulates a sum of products in the same order as the assembly:
// the first product is a rounded multiplication, and each later product is
// added by a fused multiply-add.
type fmaChain struct {
	sum      float32
	hasTerms bool
}

func (s *fmaChain) addProduct(x, y float32) {
	if !s.hasTerms {
		s.sum, s.hasTerms = float32(x*y), true
		return
	}
	s.sum = isa.FMA(x, y, s.sum)
}

func (t *toomCookMatrix) evaluate(x []float32) (y [numToomCookPoints]float32) {
	for pair, row := range t {
		var sums [2]fmaChain
		for i, v := range x {
			if isNonZeroTransformEntry(len(x), pair, i) {
				sums[i%2].addProduct(row[i], v)
			}
		}
		if pair == 0 {
			y[0] = sums[0].sum
			continue
		}
		y[2*pair-1], y[2*pair] = sums[0].sum+sums[1].sum, sums[0].sum-sums[1].sum
	}
	return y
}

func (t *toomCookMatrix) interpolate(x *[numToomCookPoints]float32, y []float32) {
	for i := range y {
		var s fmaChain
		for pair, row := range t {
			if !isNonZeroTransformEntry(len(y), pair, i) {
				continue
			}
			v := x[0]
			if pair > 0 {
				v = x[2*pair]
				if i%2 == 1 {
					v = -v
				}
				v = x[2*pair-1] + v
			}
			s.addProduct(row[i], v)
		}
		y[i] = s.sum
	}
}

func (p *lanePoints) genericEvaluate(numCoefficients int) {
	x := make([]float32, numCoefficients)
	for i := range p.numTransforms {
		for l := range numLanes {
			for k := range x {
				x[k] = *isa.Float32At(p.x, i*p.xStrideBetweenTransforms+uintptr(k)*p.xElementStride, l)
			}
			for k, v := range p.transformMatrix.evaluate(x) {
				*isa.Float32At(p.y, i*p.yStrideBetweenTransforms+uintptr(k)*p.yElementStride, l) = v
			}
		}
	}
}

func (p *lanePoints) genericInterpolate(numCoefficients int) {
	var x [numToomCookPoints]float32
	y := make([]float32, numCoefficients)
	for i := range p.numTransforms {
		for l := range numLanes {
			for k := range x {
				x[k] = *isa.Float32At(p.x, i*p.xStrideBetweenTransforms+uintptr(k)*p.xElementStride, l)
			}
			p.transformMatrix.interpolate(&x, y)
			for k, v := range y {
				to := isa.Float32At(p.y, i*p.yStrideBetweenTransforms+uintptr(k)*p.yElementStride, l)
				if numCoefficients == numToomCookPoints {
					*to = v + *to
					continue
				}
				if v += p.bias; p.clampMin > v {
					v = p.clampMin
				}
				*to = v
			}
		}
	}
}

// toomCookTilesPerMicroKernel is the number of adjacent 5-pixel Toom-Cook tiles of an
// image row that one call of the convolution micro-kernel computes.
const toomCookTilesPerMicroKernel = 2

// minToomCookProductsPerSum is the lowest value of input channels × kernel rows
// for which a stage uses Toom-Cook convolution. With shorter sums, the saved
// multiplications do not pay for the transforms.
const minToomCookProductsPerSum = 16

// suitsToomCook reports whether the stage uses Toom-Cook convolution, provided
// that it is not the first stage. Among other conditions, the kernels must be 5
// wide, without stride or padding. The output must consist of whole blocks of 2
// rows and 10 columns, as that of LeNet's second convolution does.
func (s Stage) suitsToomCook() bool {
	c := s.Conv
	h, w := c.OutH(), c.OutW()
	return c.KW == toomCookTaps && c.StrideH == 1 && c.StrideW == 1 && c.PadH == 0 && c.PadW == 0 &&
		h%2 == 0 && c.H%2 == 0 && w%(toomCookTilesPerMicroKernel*toomCookTileWidth) == 0 &&
		c.C*c.KH >= minToomCookProductsPerSum && max(c.C, c.O)*c.KH <= split.MaxKBlockSize && h*w/toomCookTileWidth <= split.MaxKBlockSize
}

// newToomCookMaps returns the layout, without memory, of a buffer for
// Toom-Cook-transformed feature maps of 16 examples. The layout is
// [point][channel][tile][image row]. The nine evaluation points are outermost,
// because the micro-kernels finish the sums of one point before they start the
// next.
func newToomCookMaps(channels, tiles, rows int) batchInLanesMaps {
	m := batchInLanesMaps{c: numToomCookPoints, h: channels * tiles, w: rows}
	if m.planeBytes()%cacheAliasingStrideBytes == 0 {
		m.padH = 1
	}
	return m
}

// cacheAliasingStrideBytes is a stride that the Toom-Cook buffers avoid by
// padding. If the stride between the planes of the nine evaluation points were
// a multiple of it, an element's nine values would share a few sets of the L1
// cache and evict one another.
const cacheAliasingStrideBytes = 1 << 10

// allocFromScratch makes the beginning of scratch the memory of the feature maps m,
// for one group of 16 examples. It returns the unused rest of scratch.
func (m *batchInLanesMaps) allocFromScratch(scratch []float32) (rest []float32) {
	n := m.floatsPerExample() * numLanes
	m.data = scratch[:n]
	return scratch[n:]
}

// A toomCookForwardBuffers holds the scratch buffers of a Toom-Cook
// convolution's forward pass, for 16 examples. They hold the transformed input,
// and the sums of one panel of output channels before the output transform.
type toomCookForwardBuffers struct{ transformedInput, transformedOutput batchInLanesMaps }

func (s *stagePlan) toomCookForwardLayout() toomCookForwardBuffers {
	return toomCookForwardBuffers{
		transformedInput:  newToomCookMaps(s.Conv.C, s.toomCookTilesPerRow, s.Conv.H),
		transformedOutput: newToomCookMaps(min(s.Conv.O, loops.Active().maxConvChannels), s.toomCookTilesPerRow, s.convOutputH),
	}
}

func (m *toomCookForwardBuffers) floatsPerExample() int {
	return m.transformedInput.floatsPerExample() + m.transformedOutput.floatsPerExample()
}

// A toomCookBackwardBuffers holds the scratch buffers of a Toom-Cook
// convolution's backward pass, for 16 examples. All their values are in the
// transformed domain, at the nine evaluation points.
type toomCookBackwardBuffers struct {
	transformedInput batchInLanesMaps
	// transformedConvOutputGrad holds the Toom-Cook transform of the convolution's
	// output gradient, with one row of zero padding above and below.
	transformedConvOutputGrad batchInLanesMaps
	// transformedInputGrad holds the input gradient of one panel of input
	// channels, before the Toom-Cook interpolation.
	transformedInputGrad batchInLanesMaps
	// transformedWeightGrad holds the weight gradient of one panel of output
	// channels, before the Toom-Cook interpolation. Its layout is [output
	// channel][input channel][point][kernel row].
	transformedWeightGrad batchInLanesMaps
}

func (s *stagePlan) toomCookBackwardLayout() toomCookBackwardBuffers {
	c := s.Conv
	return toomCookBackwardBuffers{
		transformedInput:          newToomCookMaps(c.C, s.toomCookTilesPerRow, c.H),
		transformedConvOutputGrad: newToomCookMaps(c.O, s.toomCookTilesPerRow, s.convOutputH+2),
		transformedInputGrad:      newToomCookMaps(min(c.C, loops.Active().maxConvChannels), s.toomCookTilesPerRow, c.H),
		transformedWeightGrad:     batchInLanesMaps{c: min(c.O, maxChannelsPerMicroKernel) * c.C, h: numToomCookPoints, w: c.KH},
	}
}

func (m *toomCookBackwardBuffers) floatsPerExample() int {
	return m.transformedInput.floatsPerExample() + m.transformedConvOutputGrad.floatsPerExample() + m.transformedInputGrad.floatsPerExample() + m.transformedWeightGrad.floatsPerExample()
}

func (m *toomCookBackwardBuffers) allocFromScratch(scratch []float32) {
	m.transformedWeightGrad.allocFromScratch(m.transformedInputGrad.allocFromScratch(m.transformedConvOutputGrad.allocFromScratch(m.transformedInput.allocFromScratch(scratch))))
}

// applyToomCookInputTransform applies the Toom-Cook input transform to the stage's input
// for one group of 16 examples, and writes the result to values.
func (s *stagePlan) applyToomCookInputTransform(t *threadState, group int, values *batchInLanesMaps) {
	p := &t.toomCookArgs
	*p = lanePoints{
		xElementStride: vectorBytes, xStrideBetweenTransforms: uintptr(s.paddedInput.rowBytes()), yElementStride: uintptr(values.planeBytes()), yStrideBetweenTransforms: vectorBytes,
		numTransforms: uintptr(s.paddedInput.h), transformMatrix: &toomCookInputTransform,
	}
	for i := range values.h {
		p.x, p.y = s.paddedInput.pixelAddress(group, i/s.toomCookTilesPerRow, 0, i%s.toomCookTilesPerRow*toomCookTileWidth), values.pixelAddress(0, 0, i, 0)
		p.runOnAllLanes(loops.Active().toomCookEvaluate[lanePoints9])
	}
}

// convolveToomCook computes all output rows of the convolution by the Toom-Cook
// algorithm, for one group of 16 examples, and writes them to group yGroup of
// y. Unless skipEpilogue is true, it also adds the bias and applies the stage's
// ReLU, if any.
func (s *stagePlan) convolveToomCook(thread *threadState, group int, y *batchInLanesMaps, yGroup int, scratch []float32, skipEpilogue bool) {
	c, m, t, p := s.Conv, s.toomCookForwardLayout(), &thread.tileArgs, &thread.toomCookArgs
	m.transformedOutput.allocFromScratch(m.transformedInput.allocFromScratch(scratch))
	s.applyToomCookInputTransform(thread, group, &m.transformedInput)
	*t = laneTile{
		xColumnStride: vectorBytes, xRowStride: uintptr(m.transformedInput.rowBytes()), xTileStride: 2 * vectorBytes,
		xChannelSkipBytes: uintptr(s.toomCookTilesPerRow*m.transformedInput.rowBytes() - c.KH*vectorBytes),
		numKernelColumns:  uintptr(c.KH), numKernelRows: 1, numInputChannels: uintptr(c.C), numTiles: uintptr(s.convOutputH / 2),
		yColumnStride: vectorBytes, yRowStride: uintptr(m.transformedOutput.rowBytes()), yTileStride: 2 * vectorBytes, yChannelStride: uintptr(s.toomCookTilesPerRow * m.transformedOutput.rowBytes()),
		bias: unsafe.Pointer(&negativeZeroBias), clampMin: tensor.NoClampMin,
	}
	for _, panel := range s.forwardPanels {
		for i := range numToomCookPoints {
			for tile := 0; tile < s.toomCookTilesPerRow; tile += toomCookTilesPerMicroKernel {
				t.weights = unsafe.Pointer(&s.packedForwardWeights[panel.weightOffset+i*c.C*c.KH*panel.numChannels])
				t.x, t.y = m.transformedInput.pixelAddress(0, i, tile, 0), m.transformedOutput.pixelAddress(0, i, tile, 0)
				t.runOnAllLanes(loops.Active().convByChannels[panel.numChannels])
			}
		}
		*p = lanePoints{
			xElementStride: uintptr(m.transformedOutput.planeBytes()), xStrideBetweenTransforms: vectorBytes, yElementStride: vectorBytes, yStrideBetweenTransforms: uintptr(y.rowBytes()),
			numTransforms: uintptr(s.convOutputH), transformMatrix: &toomCookOutputTransform, bias: negativeZeroBias[0], clampMin: tensor.NoClampMin,
		}
		for i := range panel.numChannels * s.toomCookTilesPerRow {
			o := panel.firstChannel + i/s.toomCookTilesPerRow
			if !skipEpilogue {
				p.bias, p.clampMin = s.biasAndSubsampleParams[o], s.lowerClamp()
			}
			p.x, p.y = m.transformedOutput.pixelAddress(0, 0, i, 0), y.pixelAddress(yGroup, o, 0, i%s.toomCookTilesPerRow*toomCookTileWidth)
			p.runOnAllLanes(loops.Active().toomCookInterpolate[lanePoints5])
		}
	}
}

// computeWeightGradToomCook computes each example's weight gradient by the
// Toom-Cook algorithm. It transforms the convolution's input and output
// gradient, sums their products at each of the nine points, and interpolates
// the sums.
func (b *stageBackwardPass) computeWeightGradToomCook() {
	m, p := &b.toomCookBuffers, &b.toomCookArgs
	b.applyToomCookInputTransform(b.threadState, b.exampleGroupIndex, &m.transformedInput)
	*p = lanePoints{
		xElementStride: vectorBytes, xStrideBetweenTransforms: uintptr(b.convOutputScratch.rowBytes()), yElementStride: uintptr(m.transformedConvOutputGrad.planeBytes()), yStrideBetweenTransforms: vectorBytes,
		numTransforms: uintptr(b.convOutputH + 2), transformMatrix: &toomCookOutputTransform,
	}
	// the output gradient's padding rows are zero, so their transforms are
	// too
	for i := range m.transformedConvOutputGrad.h {
		p.x, p.y = b.convOutputScratch.pixelAddress(0, i/b.toomCookTilesPerRow, -1, i%b.toomCookTilesPerRow*toomCookTileWidth), m.transformedConvOutputGrad.pixelAddress(0, 0, i, 0)
		p.runOnAllLanes(loops.Active().toomCookEvaluate[lanePoints5])
	}
	taps := split.EvenPartition(b.Conv.KH, maxTapsPerMicroKernel)
	panels := split.EvenPartition(b.Conv.O, loops.Active().maxWeightGradChannels[taps.MaxPartLength()])
	for i := range panels.NumParts {
		o, outputs := panels.Part(i)
		for j := range numToomCookPoints {
			for k := range taps.NumParts {
				kh, n := taps.Part(k)
				b.sumWeightGradAtToomCookPoint(j, o, outputs, kh, n)
			}
		}
		b.interpolateToomCookWeightGrad(o, outputs)
	}
}

// sumWeightGradAtToomCookPoint sums the products of the transformed input and the
// transformed output gradient at one Toom-Cook point. It covers numChannels
// output channels beginning with o, and numKernelRows kernel rows beginning
// with kh.
func (b *stageBackwardPass) sumWeightGradAtToomCookPoint(point, o, numChannels, kh, numKernelRows int) {
	c, m, s, f := b.Conv, &b.toomCookBuffers, &b.weightGradArgs, loops.Active().weightGradByTapsAndChannels[numKernelRows][numChannels]
	*s = laneSum{
		inputStridePerOutputPixel: vectorBytes, inputRowSkipBytes: uintptr(m.transformedInput.rowBytes() - b.convOutputH*vectorBytes),
		outputGradChannelStride: uintptr(b.toomCookTilesPerRow * m.transformedConvOutputGrad.rowBytes()), outputGradRowSkipBytes: uintptr(m.transformedConvOutputGrad.rowBytes() - b.convOutputH*vectorBytes),
		numOutputRows: uintptr(b.toomCookTilesPerRow), numOutputColumns: uintptr(b.convOutputH), weightGradOutChannelStride: uintptr(c.C * m.transformedWeightGrad.planeBytes()),
	}
	for ch := range c.C {
		s.input, s.outputGrad = m.transformedInput.pixelAddress(0, point, ch*b.toomCookTilesPerRow, kh), m.transformedConvOutputGrad.pixelAddress(0, point, o*b.toomCookTilesPerRow, 1)
		s.weightGrad = m.transformedWeightGrad.pixelAddress(0, ch, point, kh)
		s.runOnAllLanes(f)
	}
}

// interpolateToomCookWeightGrad turns the sums at the nine Toom-Cook points into each
// example's weight gradient, for numChannels output channels beginning with o.
func (b *stageBackwardPass) interpolateToomCookWeightGrad(o, numChannels int) {
	c, m, p := b.Conv, &b.toomCookBuffers, &b.toomCookArgs
	*p = lanePoints{
		xElementStride: uintptr(m.transformedWeightGrad.rowBytes()), xStrideBetweenTransforms: vectorBytes, yElementStride: vectorBytes, yStrideBetweenTransforms: toomCookTaps * vectorBytes,
		numTransforms: uintptr(c.KH), transformMatrix: &toomCookWeightGradTransform, bias: negativeZeroBias[0], clampMin: tensor.NoClampMin,
	}
	for i := range numChannels * c.C {
		p.x, p.y = m.transformedWeightGrad.pixelAddress(0, i, 0, 0), b.paramGradAddress((o*c.C+i)*c.KH*toomCookTaps)
		p.runOnAllLanes(loops.Active().toomCookInterpolate[lanePoints5])
	}
}

// computeInputGradToomCook computes the gradient of the stage's input by the
// Toom-Cook algorithm. It reads the transformed output gradient, so
// computeWeightGradToomCook must have run first.
func (b *stageBackwardPass) computeInputGradToomCook() {
	c, m, t, p, gx := b.Conv, &b.toomCookBuffers, &b.tileArgs, &b.toomCookArgs, &b.gx
	clear(gx.data[:gx.floatsPerExample()*numLanes])
	*t = laneTile{
		xColumnStride: vectorBytes, xRowStride: uintptr(m.transformedConvOutputGrad.rowBytes()), xTileStride: 2 * vectorBytes, numKernelRows: 1, numInputChannels: uintptr(c.O),
		yColumnStride: vectorBytes, yRowStride: uintptr(m.transformedInputGrad.rowBytes()), yTileStride: 2 * vectorBytes, yChannelStride: uintptr(b.toomCookTilesPerRow * m.transformedInputGrad.rowBytes()),
		bias: unsafe.Pointer(&negativeZeroBias), clampMin: tensor.NoClampMin,
	}
	for _, panel := range b.inputGradPanels {
		for i := range numToomCookPoints {
			b.sumInputGradAtToomCookPoint(i, panel)
		}
		*p = lanePoints{
			xElementStride: uintptr(m.transformedInputGrad.planeBytes()), xStrideBetweenTransforms: vectorBytes, yElementStride: vectorBytes, yStrideBetweenTransforms: uintptr(gx.rowBytes()),
			numTransforms: uintptr(c.H), transformMatrix: &toomCookInputTransform,
		}
		for i := range panel.numChannels * b.toomCookTilesPerRow {
			p.x, p.y = m.transformedInputGrad.pixelAddress(0, 0, i, 0), gx.pixelAddress(0, panel.firstChannel+i/b.toomCookTilesPerRow, 0, i%b.toomCookTilesPerRow*toomCookTileWidth)
			p.runOnAllLanes(loops.Active().toomCookInterpolate[lanePoints9])
		}
	}
}

// sumInputGradAtToomCookPoint computes the transformed input gradient at one Toom-Cook
// point, for all rows of one panel of input channels. Successive pairs of rows
// that need the same kernel rows share one call of the micro-kernel.
func (b *stageBackwardPass) sumInputGradAtToomCookPoint(point int, panel weightPanel) {
	c, t, m, rows := b.Conv, &b.tileArgs, &b.toomCookBuffers, b.inputGradStridePhasesByAxis[0][0]
	for row := 0; row < c.H; {
		first := row
		top, bottom := rows.tapRangeOfPixelPair(row)
		t.numTiles = 0
		for low, high := top, bottom; row < c.H && low == top && high == bottom; low, high = rows.tapRangeOfPixelPair(row) {
			t.numTiles, row = t.numTiles+1, row+2
		}
		t.numKernelColumns = uintptr(bottom - top)
		t.xChannelSkipBytes = uintptr(b.toomCookTilesPerRow*m.transformedConvOutputGrad.rowBytes() - (bottom-top)*vectorBytes)
		t.weightsChannelSkipBytes = uintptr(4 * (c.KH - bottom + top) * panel.numChannels)
		for tile := 0; tile < b.toomCookTilesPerRow; tile += toomCookTilesPerMicroKernel {
			t.weights = unsafe.Pointer(&b.packedInputGradWeights[panel.weightOffset+(point*c.O*c.KH+top)*panel.numChannels])
			t.x, t.y = m.transformedConvOutputGrad.pixelAddress(0, point, tile, 1+rows.FirstOutputPosition+first+top), m.transformedInputGrad.pixelAddress(0, point, tile, first)
			t.runOnAllLanes(loops.Active().convByChannels[panel.numChannels])
		}
	}
}
