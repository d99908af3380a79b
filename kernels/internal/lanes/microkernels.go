package lanes

import (
	"math/bits"
	"unsafe"

	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/isa"
)

// numLanes is the number of examples that are computed side by side, one in
// each lane of a vector. It is the same for all instruction sets: those with
// narrower SIMD registers process a vector in several parts.
const numLanes = 16

// vectorBytes is the size of a vector of 16 float32 values, which holds one
// element of the feature maps for 16 examples.
const vectorBytes = 4 * numLanes

const (
	// maxChannelsPerMicroKernel is the highest number of channels that one call of a
	// convolution or weight-gradient micro-kernel computes, on any instruction
	// set. The SIMD registers limit it.
	maxChannelsPerMicroKernel = 6
	// maxTapsPerMicroKernel is the highest number of adjacent kernel taps whose
	// gradients one call of a weight-gradient micro-kernel computes, on any
	// instruction set.
	maxTapsPerMicroKernel = 5
)

// A microKernels holds one instruction set's inner loops for feature maps with
// 16 examples in the lanes. The generated files loops_*.go fill it at start-up,
// by field name.
type microKernels struct {
	// vectorLanes is the number of floats in a SIMD register. One call of a
	// convolution, weight-gradient or Toom-Cook micro-kernel computes only this
	// many of the 16 examples.
	vectorLanes int
	// maxConvChannels is the highest number of channels that this instruction
	// set's convolution micro-kernels compute in one call.
	maxConvChannels int
	// maxWeightGradChannels is the highest number of output channels that this
	// instruction set's weight-gradient micro-kernels compute in one call. Its
	// index is the number of kernel taps.
	maxWeightGradChannels [maxTapsPerMicroKernel + 1]int
	// convByChannels holds the convolution micro-kernels, indexed by the number
	// of channels that they compute.
	convByChannels [maxChannelsPerMicroKernel + 1]func(t *laneTile)
	// convAndMaxPool holds the convolution micro-kernels that include 2×2 max
	// pooling, indexed by the number of channels that they compute.
	convAndMaxPool [maxChannelsPerMicroKernel + 1]func(t *laneTile)
	// weightGradByTapsAndChannels holds the weight-gradient micro-kernels,
	// indexed by their numbers of kernel taps and of output channels.
	weightGradByTapsAndChannels [maxTapsPerMicroKernel + 1][maxChannelsPerMicroKernel + 1]func(s *laneSum)
	// maxPool computes 2×2 max pooling, and stores the position of each maximum
	// (argmax).
	maxPool func(w *laneWindows)
	// maxPoolBackward computes the backward pass of 2×2 max pooling: it routes
	// each window's gradient to the position of the window's maximum.
	maxPoolBackward func(w *laneWindows)
	// activateAndAvgPool holds, for each activation, a loop that applies the
	// activation and then 2×2 average pooling. The entry for ReLU is unused,
	// because the convolution micro-kernels apply ReLU themselves.
	activateAndAvgPool [elementwise.NumActivations]func(w *laneWindows)
	// avgPoolBackward holds, for each activation, a loop that computes the
	// backward pass of 2×2 average pooling and of the activation before it.
	avgPoolBackward [elementwise.NumActivations]func(w *laneWindows)
	// toomCookEvaluate holds the Toom-Cook transforms from 5 or 9 coefficients
	// to values at the nine points, and toomCookInterpolate holds the
	// transposed transforms. The index is lanePoints5 or lanePoints9.
	toomCookEvaluate, toomCookInterpolate [numToomCookTransformSizes]func(p *lanePoints)
	// transposeToLanes transposes four examples from NCHW layout into four SIMD
	// lanes of the feature maps.
	transposeToLanes func(b *laneBlocks)
	// transposeFromLanes transposes four SIMD lanes of the feature maps back
	// into four examples in NCHW layout.
	transposeFromLanes func(b *laneBlocks)
	// horizontalSumByLog2Lanes holds the horizontal sums over 4, 8 and 16 lanes
	// of a vector. Its index is log₂ of the number of lanes.
	horizontalSumByLog2Lanes [5]func(f *laneFold)
}

// A laneTile is the argument of a convolution micro-kernel, which computes the
// forward pass or the input gradient with one example in each SIMD lane. A tile
// is 2×2 pixels of the result. For each tile, each of a few channels o and each
// of the tile's four pixels q, the micro-kernel computes
//
//	sum[o][q] = Σ x[plane][row][tap, from pixel q on] · weights[plane][row][tap][o]
//
// in one FMA chain from +0 over (plane, row, tap). A plane is a channel of x.
// The plain micro-kernels then store
//
//	y[o][q] = max(clampMin, ((y[o][q] if addsToOutput) + sum[o][q]) + bias[o])
//
// The micro-kernels with max pooling take the first maximum m of the four sums
// and its position q, and store
//
//	y[o] = max(clampMin, m + bias[o]), argmax[o] = q
//
// All strides are in bytes. The pointers x and weights advance by one tap after
// each product. They also advance by their skips after the last tap of a row
// and after the last row of a plane. internal/gen depends on the names and the
// layout of the fields.
type laneTile struct {
	x unsafe.Pointer
	// xColumnStride and xRowStride are the byte offsets in the convolution's
	// input x from one pixel of a 2×2 tile to the tile's next column and next
	// row.
	xColumnStride, xRowStride uintptr
	xTileStride               uintptr // stride in the convolution's input x from one 2×2 tile to the next, in bytes
	// xKernelRowSkipBytes and xChannelSkipBytes are the bytes that the input
	// pointer x skips after each kernel row and after each input channel.
	xKernelRowSkipBytes, xChannelSkipBytes uintptr
	weights                                unsafe.Pointer
	// weightsKernelRowSkipBytes and weightsChannelSkipBytes are the bytes that
	// the weight pointer skips after each kernel row and after each input
	// channel. They omit the taps that would read outside of x.
	weightsKernelRowSkipBytes, weightsChannelSkipBytes uintptr
	// numKernelColumns, numKernelRows and numInputChannels are the numbers of
	// kernel columns, kernel rows and input channels over which the
	// micro-kernel sums. Each is at least 1.
	numKernelColumns, numKernelRows, numInputChannels uintptr
	numTiles                                          uintptr // number of adjacent 2×2 output tiles that one call computes, at least 1
	y                                                 unsafe.Pointer
	// yColumnStride, yRowStride, yTileStride and yChannelStride are the byte
	// strides of the result y: between the two columns of a 2×2 tile, between
	// its two rows, between tiles, and between channels.
	yColumnStride, yRowStride, yTileStride, yChannelStride uintptr
	// argmax receives the argmax of max pooling: the position of each 2×2
	// tile's maximum, 0 to 3, as a float. The vectors of successive tiles are
	// contiguous.
	argmax              unsafe.Pointer
	argmaxChannelStride uintptr        // stride between the channels of the argmax output, in bytes
	bias                unsafe.Pointer // the bias of each output channel, or negativeZeroBias to add no bias
	addsToOutput        uintptr        // 1 to add the sums to the existing output y, 0 to overwrite y
	clampMin            float32        // lower clamp of the result: 0 for ReLU, tensor.NoClampMin for none
	// argmaxIndex1, argmaxIndex2 and argmaxIndex3 hold the constants 1, 2 and
	// 3, which the assembly of max pooling stores as argmax positions.
	argmaxIndex1, argmaxIndex2, argmaxIndex3 float32
}

// A laneSum is the argument of a weight-gradient micro-kernel, which has one
// example in each SIMD lane. For a few output channels o and adjacent kernel
// taps k, the micro-kernel computes
//
//	weightGrad[o][k] = (weightGrad[o][k] if addsToWeightGrad) + Σ outputGrad[o][row][col] · input[row][col, from tap k on]
//
// in one FMA chain from +0 over (row, col). All strides are in bytes. After
// each product, input advances by inputStridePerOutputPixel and outputGrad by
// one pixel. After each row, both also advance by their skips. internal/gen
// depends on the names and the layout of the fields.
type laneSum struct {
	input                     unsafe.Pointer
	inputStridePerOutputPixel uintptr // bytes that the input pointer advances for each pixel of the output gradient
	inputRowSkipBytes         uintptr // bytes that the input pointer skips after each row of the output gradient
	outputGrad                unsafe.Pointer
	outputGradChannelStride   uintptr // stride between the channels of the output gradient, in bytes
	outputGradRowSkipBytes    uintptr // bytes that the pointer into the output gradient skips after each row
	// numOutputRows and numOutputColumns are the height and width of the part
	// of the output gradient over which the micro-kernel sums. Each is at least
	// 1.
	numOutputRows, numOutputColumns uintptr
	weightGrad                      unsafe.Pointer
	weightGradOutChannelStride      uintptr // stride between the output channels of the weight gradient, in bytes
	addsToWeightGrad                uintptr // 1 to add the sums to the existing weight gradient, 0 to overwrite it
}

// A laneWindows is the argument of the 2×2 pooling loops, for one channel with
// 16 examples in the lanes. pooled and unpooled are the feature maps after and
// before pooling; in the backward pass they are the gradients. Window (row,
// col) connects the value of pooled at (row, col) with the four pixels a, b, c
// and d of unpooled at rows 2·row and 2·row+1 and columns 2·col and 2·col+1.
//
//   - maxPool computes pooled = max(clampMin, m + bias), where m is the
//     window's first maximum. It stores the position of m in argmax.
//   - maxPoolBackward writes pooled to the pixel whose position is in argmax,
//     and +0 to the other three pixels.
//   - activateAndAvgPool applies the activation to the pixels in place, and
//     computes pooled = ((a+b)+(c+d))/4.
//   - avgPoolBackward writes pooled/4 · act′ to each pixel. It computes the
//     derivative act′ from the pixel's activated value in savedActivation.
//
// All strides are in bytes. internal/gen depends on the names and the layout of
// the fields.
type laneWindows struct {
	pooled                          unsafe.Pointer // the pooled feature map, or its gradient, with one value for each 2×2 window
	pooledRowStride                 uintptr        // stride between the rows of the pooled feature map, in bytes
	argmax                          unsafe.Pointer // the argmax of each 2×2 pooling window, without gaps between the rows
	unpooled                        unsafe.Pointer // the feature map before pooling, or its gradient
	unpooledRowStride               uintptr        // stride between the rows of the feature map before pooling, in bytes
	numWindowRows, numWindowColumns uintptr        // numbers of rows and columns of 2×2 pooling windows, each at least 1
	savedActivation                 unsafe.Pointer // the activation's saved output, for the backward pass of average pooling
	savedActivationRowStride        uintptr
	avgPoolScale                    float32 // the constant 0.25, by which the assembly of 2×2 average pooling multiplies
	bias, clampMin                  float32 // the bias that max pooling adds to each maximum, and the result's lower clamp
	// argmaxIndex1, argmaxIndex2 and argmaxIndex3 hold the constants 1, 2 and
	// 3, which the assembly of max pooling uses as argmax positions.
	argmaxIndex1, argmaxIndex2, argmaxIndex3 float32
}

// A laneBlocks is the argument of the loops that transpose four examples
// between NCHW layout and four SIMD lanes, in blocks of 4 pixels × 4 examples.
// Each pointer in nchwExamples has the contiguous pixels of one example. In
// batchInLanes, the four examples' values of each pixel are adjacent.
// transposeToLanes copies from nchwExamples to batchInLanes, and
// transposeFromLanes copies back. internal/gen depends on the names and the
// layout of the fields.
type laneBlocks struct {
	nchwExamples             [4]unsafe.Pointer
	nchwRowSkipBytes         uintptr // bytes that the pointers into the NCHW examples skip after each row
	batchInLanes             unsafe.Pointer
	batchInLanesRowSkipBytes uintptr // bytes that the pointer into the transposed feature maps skips after each row
	numRows, columnsDiv4     uintptr // number of image rows to transpose, and of 4-pixel blocks in a row; each at least 1
}

// A laneFold is the argument of a horizontal-sum loop. For each of numVectors
// vectors of 16 lanes, the loop adds 4, 8 or 16 adjacent lanes as a binary
// tree, and stores the sum as one float in sums. numVectors must be a multiple
// of 4. internal/gen depends on the names and the layout of the fields.
type laneFold struct {
	vectors, sums unsafe.Pointer
	numVectors    uintptr
}

// advanceUnlessNil returns the pointer p advanced by the given number of bytes,
// or nil if p is nil.
func advanceUnlessNil(p unsafe.Pointer, bytes int) unsafe.Pointer {
	if p == nil {
		return nil
	}
	return unsafe.Add(p, bytes)
}

// runOnAllLanes calls the convolution micro-kernel f until all 16 lanes are
// computed. Each call covers the lanes of one SIMD register. runOnAllLanes
// advances the pointers in t between the calls, and does not restore them.
func (t *laneTile) runOnAllLanes(f func(t *laneTile)) {
	f(t)
	for done := loops.Active().vectorLanes; done < numLanes; done += loops.Active().vectorLanes {
		by := 4 * loops.Active().vectorLanes
		t.x, t.y, t.argmax = advanceUnlessNil(t.x, by), advanceUnlessNil(t.y, by), advanceUnlessNil(t.argmax, by)
		f(t)
	}
}

func (s *laneSum) runOnAllLanes(f func(s *laneSum)) {
	f(s)
	for done := loops.Active().vectorLanes; done < numLanes; done += loops.Active().vectorLanes {
		by := 4 * loops.Active().vectorLanes
		s.input, s.outputGrad, s.weightGrad = advanceUnlessNil(s.input, by), advanceUnlessNil(s.outputGrad, by), advanceUnlessNil(s.weightGrad, by)
		f(s)
	}
}

// A laneVector holds one element of a tensor for 16 examples, one example in
// each SIMD lane.
type laneVector = [numLanes]float32

func vectorAt(p unsafe.Pointer, byteOffset uintptr) *laneVector {
	return (*laneVector)(unsafe.Add(p, int(byteOffset)))
}

var loops = isa.Table[microKernels]{isa.Generic: newGenericMicroKernels()}

func newGenericMicroKernels() microKernels {
	v := microKernels{
		vectorLanes: numLanes, maxConvChannels: maxChannelsPerMicroKernel,
		maxPool: genericMaxPool, maxPoolBackward: genericMaxPoolBackward,
		transposeToLanes:   func(b *laneBlocks) { b.forEachElement(func(lanes, example *float32) { *lanes = *example }) },
		transposeFromLanes: func(b *laneBlocks) { b.forEachElement(func(lanes, example *float32) { *example = *lanes }) },
	}
	for i, f := range elementwise.GenericActivations {
		v.activateAndAvgPool[i] = func(w *laneWindows) { w.genericAveragePool(f.Forward) }
		v.avgPoolBackward[i] = func(w *laneWindows) { w.genericAveragePoolBackward(f.Backward) }
	}
	for o := 1; o <= maxChannelsPerMicroKernel; o++ {
		v.convByChannels[o] = func(t *laneTile) { t.computeGeneric(o, false) }
		v.convAndMaxPool[o] = func(t *laneTile) { t.computeGeneric(o, true) }
		for k := 1; k <= maxTapsPerMicroKernel; k++ {
			v.maxWeightGradChannels[k] = maxChannelsPerMicroKernel
			v.weightGradByTapsAndChannels[k][o] = func(s *laneSum) { s.computeGeneric(o, k) }
		}
	}
	for form, n := range [numToomCookTransformSizes]int{toomCookTaps, numToomCookPoints} {
		v.toomCookEvaluate[form] = func(p *lanePoints) { p.genericEvaluate(n) }
		v.toomCookInterpolate[form] = func(p *lanePoints) { p.genericInterpolate(n) }
	}
	for n := 4; n <= numLanes; n *= 2 {
		v.horizontalSumByLog2Lanes[bits.Len(uint(n))-1] = func(f *laneFold) { f.computeGeneric(n) }
	}
	return v
}

func (t *laneTile) computeGeneric(outputs int, maxPool bool) {
	for i := range t.numTiles {
		for o := range outputs {
			bias := *isa.Float32At(t.bias, 0, o)
			var sums [4]laneVector
			var y [4]*laneVector
			for q := range sums {
				right, down := uintptr(q&1), uintptr(q>>1)
				t.accumulateProducts(&sums[q], i*t.xTileStride+right*t.xColumnStride+down*t.xRowStride, outputs, o)
				y[q] = vectorAt(t.y, i*t.yTileStride+uintptr(o)*t.yChannelStride+right*t.yColumnStride+down*t.yRowStride)
				if t.addsToOutput != 0 {
					sums[q] = addVectors(y[q], &sums[q])
				}
			}
			if maxPool {
				maxAndArgmaxOfFour(&sums, y[0], vectorAt(t.argmax, i*vectorBytes+uintptr(o)*t.argmaxChannelStride))
				addBiasAndClamp(y[0], y[0], bias, t.clampMin)
				continue
			}
			for q := range sums {
				addBiasAndClamp(&sums[q], y[q], bias, t.clampMin)
			}
		}
	}
}

func addVectors(a, b *laneVector) (sum laneVector) {
	for l := range sum {
		sum[l] = a[l] + b[l]
	}
	return sum
}

// addBiasAndClamp computes y = max(low, v + bias) for each of the 16 lanes of
// the vector v.
func addBiasAndClamp(v, y *laneVector, bias, low float32) {
	for l, f := range v {
		f += bias
		if low > f {
			f = low
		}
		y[l] = f
	}
}

// accumulateProducts adds to s the convolution's products for channel o of one
// output pixel, as an FMA chain in each lane. The pixel's inputs begin xOffset
// bytes after t.x. outputs is the number of channels in the weight panel.
func (t *laneTile) accumulateProducts(s *laneVector, xOffset uintptr, outputs, o int) {
	var w uintptr
	for range t.numInputChannels {
		for range t.numKernelRows {
			for range t.numKernelColumns {
				f := *isa.Float32At(t.weights, w, o)
				for l, v := range vectorAt(t.x, xOffset) {
					s[l] = isa.FMA(v, f, s[l])
				}
				xOffset += vectorBytes
				w += uintptr(4 * outputs)
			}
			xOffset += t.xKernelRowSkipBytes
			w += t.weightsKernelRowSkipBytes
		}
		xOffset += t.xChannelSkipBytes
		w += t.weightsChannelSkipBytes
	}
}

// maxAndArgmaxOfFour computes, for each lane, the maximum of the four vectors v
// and the index of its first occurrence. A NaN counts as greater than any
// number.
func maxAndArgmaxOfFour(v *[4]laneVector, maximum, argmax *laneVector) {
	for l := range maximum {
		best := 0
		for q := 1; q < 4; q++ {
			if b := v[best][l]; !(b >= v[q][l]) && b == b {
				best = q
			}
		}
		maximum[l], argmax[l] = v[best][l], float32(best)
	}
}

func (s *laneSum) computeGeneric(outputs, taps int) {
	for o := range outputs {
		for k := range taps {
			var sum laneVector
			x, g := uintptr(k*vectorBytes), uintptr(o)*s.outputGradChannelStride
			for range s.numOutputRows {
				for range s.numOutputColumns {
					v := vectorAt(s.input, x)
					for l, f := range vectorAt(s.outputGrad, g) {
						sum[l] = isa.FMA(f, v[l], sum[l])
					}
					x += s.inputStridePerOutputPixel
					g += vectorBytes
				}
				x += s.inputRowSkipBytes
				g += s.outputGradRowSkipBytes
			}
			out := vectorAt(s.weightGrad, uintptr(o)*s.weightGradOutChannelStride+uintptr(k*vectorBytes))
			if s.addsToWeightGrad != 0 {
				sum = addVectors(out, &sum)
			}
			*out = sum
		}
	}
}

// forEachWindow calls f for each 2×2 pooling window. f gets the window's pooled
// value, its argmax (nil if w has no argmax buffer), and its four pixels in
// row-major order.
func (w *laneWindows) forEachWindow(f func(small, arg *laneVector, q [4]*laneVector)) {
	for row := range w.numWindowRows {
		for col := range w.numWindowColumns {
			var arg *laneVector
			if w.argmax != nil {
				arg = vectorAt(w.argmax, (row*w.numWindowColumns+col)*vectorBytes)
			}
			up, left := 2*row*w.unpooledRowStride, 2*col*vectorBytes
			down, right := up+w.unpooledRowStride, left+vectorBytes
			f(vectorAt(w.pooled, row*w.pooledRowStride+col*vectorBytes), arg, [4]*laneVector{
				vectorAt(w.unpooled, up+left), vectorAt(w.unpooled, up+right),
				vectorAt(w.unpooled, down+left), vectorAt(w.unpooled, down+right),
			})
		}
	}
}

func genericMaxPool(w *laneWindows) {
	w.forEachWindow(func(small, arg *laneVector, q [4]*laneVector) {
		maxAndArgmaxOfFour(&[4]laneVector{*q[0], *q[1], *q[2], *q[3]}, small, arg)
		addBiasAndClamp(small, small, w.bias, w.clampMin)
	})
}

func genericMaxPoolBackward(w *laneWindows) {
	w.forEachWindow(func(small, arg *laneVector, q [4]*laneVector) {
		for i, p := range q {
			for l, v := range small {
				p[l] = 0
				if arg[l] == float32(i) {
					p[l] = v
				}
			}
		}
	})
}

func (w *laneWindows) genericAveragePool(activate func(x, _ float32) float32) {
	w.forEachWindow(func(small, _ *laneVector, q [4]*laneVector) {
		for l := range small {
			for _, p := range q {
				p[l] = activate(p[l], 0)
			}
			small[l] = float32((q[0][l]+q[1][l])+(q[2][l]+q[3][l])) * 0.25
		}
	})
}

func (w *laneWindows) genericAveragePoolBackward(activationBackward func(y, g float32) float32) {
	y := *w
	y.unpooled, y.unpooledRowStride = w.savedActivation, w.savedActivationRowStride
	var activated [][4]*laneVector
	y.forEachWindow(func(_, _ *laneVector, q [4]*laneVector) { activated = append(activated, q) })
	w.forEachWindow(func(small, _ *laneVector, q [4]*laneVector) {
		for i, p := range q {
			for l, v := range small {
				p[l] = activationBackward(activated[0][i][l], float32(v*0.25))
			}
		}
		activated = activated[1:]
	})
}

// forEachElement calls f for each float that the transposition copies. f gets
// the float's address in the layout with examples in the lanes, and its address
// in the NCHW example.
func (b *laneBlocks) forEachElement(f func(lanes, example *float32)) {
	var at, lanes uintptr
	for range b.numRows {
		for range 4 * b.columnsDiv4 {
			for e, p := range b.nchwExamples {
				f(isa.Float32At(b.batchInLanes, lanes, e), isa.Float32At(p, at, 0))
			}
			at += 4
			lanes += vectorBytes
		}
		at += b.nchwRowSkipBytes
		lanes += b.batchInLanesRowSkipBytes
	}
}

func (f *laneFold) computeGeneric(lanes int) {
	for i := range f.numVectors {
		v := *vectorAt(f.vectors, i*vectorBytes)
		*isa.Float32At(f.sums, 4*i, 0) = sumLanesAsTree(&v, 0, lanes)
	}
}
