// Package direct computes a convolution by its definition, as a tiled, implicit
// GEMM. With the channels innermost (NHWC), the GEMM needs no im2col matrix, as
// in Dukhan, "The Indirect Convolution Algorithm", 2019, and in oneDNN.
//
// Plan is the algorithm of one layer. Its forward pass and its backward-data
// pass are values of type Correlation, and its backward-weights pass is a
// weightGradientPass. Start with tiled.go, which leads from the shape of the GEMM
// to the calls of the micro-kernels. The other files are:
//
//	pack.go       packing of the weights into panels
//	blocks.go     cache blocking of the output pixels, and their division among threads
//	direct.go     Plan, and backward-data: one Correlation for each phase of a stride
//	weights*.go   backward-weights, a GEMM that sums over the pixels
//	integer.go    quantisation of the operands to 16-bit integers
//	sparse.go     skipping of the zero inputs after a ReLU, in float32
//	padding.go    skipping of the zero padding above and below the image
//	inverted*.go  fused inverted residual blocks, for inference
//	pooled.go     a network's stem convolution, fused with its max pooling
//
// The tests are in package kernels: go test ./kernels
package direct

import (
	"slices"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/depthwise"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/interleaved"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A Plan computes the forward, backward-data and backward-weights passes of one
// convolution layer, without transforming an operand. In NHWC order, the inputs
// under one kernel row are a contiguous run of KW·C floats, so the
// micro-kernels read the image in place (after Georganas et al., "Anatomy of
// high-performance deep learning convolutions on SIMD architectures", 2018). A
// Plan holds the state of the current call, so only one goroutine may call it
// at a time.
//
// The reduction order is fixed. The forward pass sums over (kh, kw, c) in that
// order. Backward-data sums over (oh, ow, o), for the kernel rows and columns
// that reach the input pixel. One kernel row contributes a run of KW·C products
// in the forward pass. In backward-data, the run has O products for each kernel
// column that reaches the pixel.
//
// If a run has at most 256 products, a K block is as many whole kernel rows as
// fit into 256 products, and the rows are spread evenly over the K blocks.
// Otherwise each run is cut evenly into the fewest K blocks of at most 256
// products. A K block is one FMA chain from +0. The K blocks are added in order
// to the bias, or to the contents of gx, or else to the first K block. Products
// with the zero padding are part of the sum.
//
// Backward-weights sums over a micro-batch's (n, oh, ow) in that order. An
// example has P = OutH·OutW products. If P is at most 256, a K block is 256/P
// whole examples, counted from the micro-batch's first example. If P is above
// 256, a K block is whole output rows of one example, and the rows are spread
// evenly over the fewest K blocks of at most 256 products. If OutW is above 256
// too, each output row is cut evenly.
type Plan struct {
	shape          tensor.Conv
	mixedPrecision bool
	forward        Correlation
	// rowStridePhases and columnStridePhases group the input rows and columns by their
	// remainder modulo the stride, for backward-data. They omit the phases that
	// no kernel tap reaches.
	rowStridePhases, columnStridePhases []tensor.BackwardDataStridePhase
	// backwardDataPhases holds one backward-data correlation for each pair of a row
	// phase and a column phase. It is nil until the weights are first packed
	// for the backward pass.
	backwardDataPhases backwardDataPhases
	// bandedForwardConv and bandedBackwardDataConv, unless nil, replace the direct GEMM of
	// the forward pass and of backward-data. They fill the SIMD vectors with
	// several vertical bands of the image, which suits channel counts that are
	// not a multiple of 16.
	bandedForwardConv, bandedBackwardDataConv *interleaved.VerticalBandConvolution
	inputGradZeroFillJob                      zeroFillJob
	weightGradientPass                        weightGradientPass
}

// New plans the direct convolution of the shape s. With mixedPrecision, each
// pass quantises its operands to 16-bit integers if the layer is large enough
// to gain speed.
func New(s tensor.Conv, mixedPrecision bool) *Plan {
	d := &Plan{shape: s, mixedPrecision: mixedPrecision, forward: newForwardCorrelation(s, mixedPrecision), weightGradientPass: newWeightGradientPass(s, mixedPrecision)}
	d.rowStridePhases, d.columnStridePhases = tensor.BackwardDataStridePhases(s.H, s.KH, s.StrideH, s.PadH), tensor.BackwardDataStridePhases(s.W, s.KW, s.StrideW, s.PadW)
	// If the channels fill whole SIMD vectors, package interleaved gains
	// nothing. Only such layers can be quantised, so a pass never uses both
	// interleaved bands and integers.
	if s.O%tensor.MaxVectorFloats != 0 {
		d.bandedForwardConv = interleaved.NewVerticalBandConvolution(s, false, unskippedProductsPercent(s, false))
	}
	if s.C%tensor.MaxVectorFloats != 0 && !s.IsPointwise() {
		d.bandedBackwardDataConv = interleaved.NewVerticalBandConvolution(s, true, unskippedProductsPercent(s, true))
	}
	return d
}

func (d *Plan) Name() string { return d.shape.DirectAlgorithmName() }

// QuantisedPasses reports which of the three passes quantise their operands to 16-bit
// integers. For the backward-data pass of a strided convolution, it checks only
// the first stride phase.
func (d *Plan) QuantisedPasses() (forward, backwardData, backwardWeights bool) {
	backwardData = len(d.rowStridePhases)*len(d.columnStridePhases) > 0 && d.newBackwardDataPhase(d.rowStridePhases[0], d.columnStridePhases[0]).gemmKernels.IsInt16
	return d.forward.gemmKernels.IsInt16, backwardData, d.weightGradientPass.gemmKernels.IsInt16
}

// UsesQuantisation reports whether any pass of the convolution, including any stride
// phase of backward-data, quantises its operands to 16-bit integers.
func (d *Plan) UsesQuantisation() bool {
	integer := func(c Correlation) bool { return c.gemmKernels.IsInt16 }
	return d.mixedPrecision && (integer(d.forward) || d.weightGradientPass.gemmKernels.IsInt16 || slices.ContainsFunc(d.newBackwardDataPhases(), integer))
}

func (d *Plan) Pack(p *threads.Pool, w []float32, backward bool) {
	if d.bandedForwardConv != nil {
		d.bandedForwardConv.Pack(w)
	} else {
		d.forward.Pack(p, w)
	}
	if !backward {
		return
	}
	if d.bandedBackwardDataConv != nil {
		d.bandedBackwardDataConv.Pack(w)
		return
	}
	if d.backwardDataPhases == nil {
		d.backwardDataPhases = d.newBackwardDataPhases()
	}
	for i := range d.backwardDataPhases {
		d.backwardDataPhases[i].Pack(p, w)
	}
}

func (d *Plan) Forward(p *threads.Pool, examples int, x strips.ConvInput, e tensor.Epilogue, y strips.ConvOutput) {
	if d.bandedForwardConv != nil {
		d.bandedForwardConv.Run(p, examples, x, e, y)
	} else {
		d.forward.Run(p, examples, x, e, y)
	}
}

func (d *Plan) Backward(p *threads.Pool, examples int, x, gy strips.ConvInput, cuts []int, gw, gb []float32, gx strips.ConvOutput, accumulate bool) {
	g, e := &d.weightGradientPass, tensor.Epilogue{Accumulate: accumulate, ClampMin: tensor.NoClampMin}
	if gw != nil {
		g.prepareCall(weightGradientCall{pool: p, x: x, gy: gy, microBatchBounds: cuts, gw: gw, gb: gb})
	}
	if gw != nil && gx.V != nil && g.canFuseBackwardData(d.backwardDataPhases) {
		c := &d.backwardDataPhases[0]
		g.currentCall.fusedBackwardData, c.currentCall = c, correlationCall{out: gx, Epilogue: e}
		gx.ReportMeanSamplePixelsWritten()
		g.run()
		c.currentCall = correlationCall{}
		return
	}
	// gy is computed lazily and would be read more than once, so compute
	// and store it once.
	if gx.V != nil && gy.Materialiser != nil && (gw != nil || len(d.backwardDataPhases) > 1) {
		gy = strips.ConvInput{Maps: gy.Materialiser.Materialise(p)}
	}
	if gw != nil {
		g.currentCall.gy = gy
		g.run()
	}
	if gx.V != nil {
		d.backwardData(p, examples, gy, e, gx)
	}
}

func (d *Plan) backwardData(p *threads.Pool, examples int, gy strips.ConvInput, e tensor.Epilogue, gx strips.ConvOutput) {
	if d.bandedBackwardDataConv != nil {
		d.bandedBackwardDataConv.Run(p, examples, gy, e, gx)
		return
	}
	if reached := len(d.backwardDataPhases) == min(d.shape.StrideH, d.shape.H)*min(d.shape.StrideW, d.shape.W); !reached && !e.Accumulate {
		d.inputGradZeroFillJob = zeroFillJob{gx.Maps, d.shape.H * d.shape.W, d.shape.C}
		p.Run(examples, &d.inputGradZeroFillJob)
		d.inputGradZeroFillJob = zeroFillJob{}
	}
	d.backwardDataPhases.run(p, examples, gy, e, gx)
}

func (*Plan) SupportsStripFusion() bool { return true }
func (d *Plan) CanFuseEpilogue(e tensor.Epilogue) bool {
	return d.bandedForwardConv == nil || e.Residual.V == nil
}
func (d *Plan) PrepareForInference() { d.forward.preferSparsePanelWidth() }

func (d *Plan) ShareWeights(from any) {
	packed := from.(*Plan)
	d.forward.ShareWeights(&packed.forward)
	if d.bandedForwardConv != nil {
		d.bandedForwardConv.ShareWeights(packed.bandedForwardConv)
	}
	if d.bandedBackwardDataConv != nil {
		d.bandedBackwardDataConv.ShareWeights(packed.bandedBackwardDataConv)
	}
	if d.backwardDataPhases == nil && packed.backwardDataPhases != nil {
		d.backwardDataPhases = d.newBackwardDataPhases()
	}
	for i := range packed.backwardDataPhases {
		d.backwardDataPhases[i].ShareWeights(&packed.backwardDataPhases[i])
	}
}

func (d *Plan) MultiplyAddsPerExample() (int, int, int) { return d.shape.MultiplyAddsPerExample() }

func (d *Plan) MemoryBytes([]int) int {
	forward, backward := d.forward.PackedWeightFloats(), d.backwardDataPackedWeightFloats()
	if d.bandedForwardConv != nil {
		forward = d.bandedForwardConv.PackedWeightFloats()
	}
	if d.bandedBackwardDataConv != nil {
		backward = d.bandedBackwardDataConv.PackedWeightFloats()
	}
	return 4 * (forward + backward)
}

// A zeroFillJob is a thread pool job that fills feature maps with zeros. Each
// task clears one example.
type zeroFillJob struct {
	maps                       tensor.Maps
	pixelsPerExample, channels int
}

func (j *zeroFillJob) Do(_ *threads.Thread, task int) {
	for q := range j.pixelsPerExample {
		clear(j.maps.FromPixel(task*j.pixelsPerExample + q).V[:j.channels])
	}
}

// A threadState holds one thread's micro-kernel arguments and its current block
// of work. Only the thread that owns it uses it during a task.
type threadState struct {
	thread              *threads.Thread
	microKernelArgs     gemm.Tile
	prefetchQueue       gemm.PrefetchQueue
	sparseArgs          gemm.SparseRows
	nonZeroMaskArgs     gemm.MaskScan
	pixelBlock          pixelBlock
	weightGradientBlock weightGradientBlock
	// depthwiseState holds the arguments of the depthwise kernels within a
	// fused inverted residual block.
	depthwiseState depthwise.ConvKernelState
	// sawNonFiniteWeight is true if this thread has packed a weight that is
	// infinite or NaN. Correlation.Pack reads and resets it.
	sawNonFiniteWeight bool
}

var threadStates = threads.NewLocal[threadState]()

func threadStateOf(th *threads.Thread) *threadState {
	ts := threadStates.Of(th)
	ts.thread = th
	return ts
}

// clearPointers zeroes the thread's micro-kernel arguments after a task, so
// that they keep no pointers to the caller's feature maps.
func (ts *threadState) clearPointers() {
	ts.microKernelArgs, ts.pixelBlock, ts.prefetchQueue, ts.sparseArgs, ts.nonZeroMaskArgs = gemm.Tile{}, pixelBlock{}, gemm.PrefetchQueue{}, gemm.SparseRows{}, gemm.MaskScan{}
}

// backwardDataPhases computes the input gradient of a convolution. It has one
// Correlation of stride 1 for each stride phase, which is the set of input
// pixels with the same position modulo the stride.
type backwardDataPhases []Correlation

// newBackwardDataPhases creates the backward-data correlations of a strided
// convolution: one for each pair of a row phase and a column phase of the
// stride.
func (d *Plan) newBackwardDataPhases() backwardDataPhases {
	all, worthSkipping := make(backwardDataPhases, 0, len(d.rowStridePhases)*len(d.columnStridePhases)), nonPaddingPercent(d.shape, true) <= maxNonPadPercentForSkipping
	for _, v := range d.rowStridePhases {
		for _, h := range d.columnStridePhases {
			c := d.newBackwardDataPhase(v, h)
			c.paddingWorthSkipping = worthSkipping
			all = append(all, c)
		}
	}
	return all
}

// backwardDataPackedWeightFloats returns the size of the packed weights of all
// backward-data stride phases, in floats. It does not allocate the phases,
// because a large stride has millions of them. Row phases with equally many
// kernel taps have the same size, which is computed only once.
func (d *Plan) backwardDataPackedWeightFloats() (floats int) {
	rowPhaseFloats := 0
	for i, v := range d.rowStridePhases {
		if i == 0 || v.NumTaps != d.rowStridePhases[i-1].NumTaps {
			rowPhaseFloats = 0
			for _, h := range d.columnStridePhases {
				c := d.newBackwardDataPhase(v, h)
				rowPhaseFloats += c.PackedWeightFloats()
			}
		}
		floats += rowPhaseFloats
	}
	return floats
}

// newBackwardDataPhase returns the correlation that computes the input gradient for
// one stride phase: the input pixels (ih, iw) with the same a = (ih+PadH) mod
// StrideH and b = (iw+PadW) mod StrideW. Only the kernel rows a, a+StrideH, …
// and the kernel columns b, b+StrideW, … reach these pixels. With these taps in
// reverse order, the gradient is a correlation of stride 1 over gy. rowPhase
// describes a, and columnPhase describes b.
func (d *Plan) newBackwardDataPhase(rowPhase, columnPhase tensor.BackwardDataStridePhase) Correlation {
	s := &d.shape
	c := Correlation{
		inChannels: s.O, outChannels: s.C, kh: rowPhase.NumTaps, kw: columnPhase.NumTaps,
		inH: s.OutH(), inW: s.OutW(), inputOriginRow: rowPhase.FirstOutputPosition, inputOriginColumn: columnPhase.FirstOutputPosition, strideH: 1, strideW: 1,
		outH: rowPhase.NumInputPositions, outW: columnPhase.NumInputPositions, outGrid: stridedPixelGrid{s.H, s.W, rowPhase.FirstInputPosition, columnPhase.FirstInputPosition, s.StrideH, s.StrideW},
		weightStrides: weightStrides{
			rowPhase.LastTap*s.KW + columnPhase.LastTap, s.KH * s.KW, s.C * s.KH * s.KW, -s.StrideH * s.KW, -s.StrideW,
		},
	}
	c.chooseMicroKernels(d.mixedPrecision)
	return c
}

// run computes the input gradient gx from the output gradient gy, for all
// stride phases. If e.Accumulate is set, it adds the result to gx.
func (ps *backwardDataPhases) run(p *threads.Pool, examples int, gy strips.ConvInput, e tensor.Epilogue, gx strips.ConvOutput) {
	list := *ps
	if examples == 0 || !list.canFusePhases() {
		for i := range list {
			list[i].Run(p, examples, gy, e, gx)
		}
		return
	}
	for i := range list {
		c := &list[i]
		c.currentCall = correlationCall{in: gy, out: gx, Epilogue: e}
		c.partitionWork(p, examples, len(list))
		c.currentCall.pixelBlockPartition, c.currentCall.blockTaskPartition = list[0].currentCall.pixelBlockPartition, list[0].currentCall.blockTaskPartition
		p.Reserve(c.scratchFloats())
	}
	p.Run(list[0].currentCall.blockTaskPartition.NumParts, ps)
	for i := range list {
		list[i].currentCall = correlationCall{}
	}
}

// canFusePhases reports whether one task can compute all stride phases of a
// block of pixels, so that the feature maps pass through the cache only once.
// The phases must have the same size, which gives them the same pixel blocks,
// and the weights of all phases must fit the cache.
func (ps backwardDataPhases) canFusePhases() bool {
	weights := 0
	for i := range ps {
		c := &ps[i]
		if c.outH*c.outGrid.strideH != c.outGrid.fullMapHeight || c.outW*c.outGrid.strideW != c.outGrid.fullMapWidth {
			return false
		}
		weights += len(c.packedWeights)
	}
	return len(ps) > 1 && weights <= gemm.L2OperandBudgetFloats
}

// Do runs one thread pool task, which computes the input gradient of all stride
// phases for a range of pixel blocks.
func (ps *backwardDataPhases) Do(th *threads.Thread, task int) {
	call := &(*ps)[0].currentCall
	ts := threadStateOf(th)
	b := &ts.pixelBlock
	for i, end := call.blockTaskPartition.PartStart(task), call.blockTaskPartition.PartStart(task+1); i < end; i++ {
		low, high := (*ps)[0].blockPixelRange(i)
		for j := range *ps {
			c := &(*ps)[j]
			c.preparePixelBlock(ts, low, high, th.Space(c.scratchFloats()))
			if j == 0 && i+1 < end {
				ps.prefetchBlock(b, i+1)
			}
			for o := 0; o < c.outChannels; o += c.gemmKernels.TileWidth {
				c.computeOutChannelPanel(b, o)
			}
		}
		call.out.ReportFinishedStrip(ts.thread, ps.outputStrip(i))
	}
	ts.clearPointers()
}

// outputStrip returns the range of input gradient pixels that all stride phases
// together write for the given pixel block.
func (ps backwardDataPhases) outputStrip(block int) strips.Strip {
	c := &ps[0]
	first, end := c.blockPixelRange(block)
	area := c.outGrid.strideH * c.outGrid.strideW
	return strips.Strip{FirstPixel: first * area, NumPixels: (end - first) * area, FirstChannel: 0, NumChannels: c.outChannels}
}

// prefetchBlock sets up software prefetching of the inputs and outputs of the
// pixel block nextBlock. The prefetches are spread over the micro-kernel calls
// of all stride phases of the current block b.
func (ps backwardDataPhases) prefetchBlock(b *pixelBlock, nextBlock int) {
	c, iterations := &ps[0], 0
	for j := range ps {
		iterations += ps[j].numPanelPrefetchIterations(b)
	}
	iterations *= split.EvenPartition(c.outChannels, c.gemmKernels.TileWidth).NumParts
	c.prefetchBlock(b, nextBlock, iterations)
	b.prefetchQueue.ScheduleStrip(b.microKernelArgs, 1, c.currentCall.out.Maps, c.currentCall.out.ListenerMapsToPrefetch, ps.outputStrip(nextBlock), iterations)
}
