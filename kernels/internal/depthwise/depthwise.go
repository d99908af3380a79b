// Package depthwise computes depthwise convolutions, in which each channel is
// its own group. The SIMD lanes hold different channels. A task streams a block
// of channels through a ring buffer of image rows. It computes a strip of a few
// rows at a time, and prefetches the next strip meanwhile.
//
// Start with Plan and Pass in depthwise.go. The other files are:
//
//	job.go      division of a call into tasks and strips, and the main loop of a task
//	ring.go     the ring buffer of input rows, and software prefetching
//	vectors.go  the arguments of the SIMD kernels, and their pure Go versions
//	weights.go  the gradients of the weights and the bias
//	fused.go    loop fusion with the normalisations before and after the convolution
//
// The tests are in package kernels: go test ./kernels -run Depthwise
package depthwise

import (
	"math"
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A Plan computes a depthwise convolution, in which each input channel has one
// output channel. The SIMD lanes hold different channels. A task works on a
// strip of a few image rows and a block of channels at a time, which stays in
// the cache. Only Pack and Share modify a Plan; the state of a call is in a
// convolutionJob.
//
// Each channel has the reduction order of a direct convolution with one input
// and one output channel.
type Plan struct {
	shape                 tensor.Conv
	forward, backwardData Pass
}

func New(s tensor.Conv) *Plan {
	return &Plan{shape: s, forward: NewForwardPass(s), backwardData: Pass{
		rowStridePhases: tensor.BackwardDataStridePhases(s.H, s.KH, s.StrideH, s.PadH), columnStridePhases: tensor.BackwardDataStridePhases(s.W, s.KW, s.StrideW, s.PadW),
		inGeometry: stridedMapSize{s.OutH(), s.OutW(), 1, 1}, OutGeometry: stridedMapSize{s.H, s.W, s.StrideH, s.StrideW},
		phaseTapStepH: -s.StrideH, phaseTapStepW: -s.StrideW,
	}}
}

func (d *Plan) Name() string { return "depthwise" }

func (d *Plan) MemoryBytes([]int) int {
	return 4 * tensor.RoundUp16(d.shape.C) * (2*d.shape.KH*d.shape.KW + 1)
}

func (d *Plan) Pack(_ *threads.Pool, w []float32, backward bool) {
	d.forward.Pack(d.shape, w)
	if backward {
		d.backwardData.Pack(d.shape, w)
	}
}

func (d *Plan) Forward(p *threads.Pool, examples int, x strips.ConvInput, e tensor.Epilogue, y strips.ConvOutput) {
	jobsByThread.Of(p.Caller()).run(convolutionCall{pool: p, shape: &d.shape, numExamples: examples, pass: &d.forward, inputOrOutputGrad: x, Epilogue: e, out: y})
}

func (d *Plan) Backward(p *threads.Pool, examples int, x, gy strips.ConvInput, cuts []int, gw, gb []float32, gx strips.ConvOutput, accumulate bool) {
	call := convolutionCall{pool: p, shape: &d.shape, numExamples: examples, inputOrOutputGrad: gy, out: gx, Epilogue: tensor.Epilogue{Accumulate: accumulate, ClampMin: tensor.NoClampMin}}
	if gx.V != nil {
		call.pass = &d.backwardData
	}
	if gw != nil {
		call.savedInput, call.microBatchBounds, call.gw, call.gb = x, cuts, gw, gb
	}
	jobsByThread.Of(p.Caller()).run(call)
}

func (*Plan) QuantisedPasses() (bool, bool, bool)    { return false, false, false }
func (*Plan) SupportsStripFusion() bool              { return true }
func (*Plan) CanFuseEpilogue(e tensor.Epilogue) bool { return e.Residual.V == nil }
func (*Plan) PrepareForInference()                   {}
func (d *Plan) ShareWeights(from any) {
	d.forward, d.backwardData = from.(*Plan).forward, from.(*Plan).backwardData
}

func (d *Plan) MultiplyAddsPerExample() (int, int, int) { return d.shape.MultiplyAddsPerExample() }

// A Pass is the forward pass or the backward-data pass of a depthwise
// convolution, with its packed weights. It consists of one correlation for each
// stride phase, which is a pair of a row phase and a column phase. The forward
// pass has a single phase. A pass advances in row steps: step q computes output
// row q of every phase. After Pack, tasks only read the Pass.
type Pass struct {
	rowStridePhases, columnStridePhases []tensor.BackwardDataStridePhase
	inGeometry, OutGeometry             stridedMapSize
	// phaseTapStepH and phaseTapStepW are the distances in the kernel between successive
	// taps of one stride phase. They are 1 in the forward pass, and minus the
	// stride in backward-data.
	phaseTapStepH, phaseTapStepW int

	// simdKernels holds the SIMD kernels of the instruction set in use. The first
	// call of Pack sets it and the fields below.
	simdKernels  *isaKernels
	StridePhases []stridePhase
	// totalTaps is the number of kernel taps of all stride phases together.
	totalTaps int
	// PackedWeights has the layout [vector of channels][kernel tap][lane].
	// Zeros fill the lanes after the last channel.
	PackedWeights []float32
}

// A stridedMapSize is the height and width of a feature map in pixels, and the
// strides with which a convolution pass moves over that map.
type stridedMapSize struct{ height, Width, strideH, strideW int }

// A stridePhase is the output pixels of a pass that the same kernel taps reach.
// Backward-data has one phase for each position modulo the convolution's stride.
// The forward pass has a single phase.
type stridePhase struct {
	rowPhase, columnPhase tensor.BackwardDataStridePhase
	// firstPackedTap is the index of this stride phase's first kernel tap in the
	// packed weights, which hold the taps of all phases.
	firstPackedTap int
	kernelDispatch kernelDispatch
	kBlocks        []split.ConvKBlock
}

func NewForwardPass(s tensor.Conv) Pass {
	return Pass{
		rowStridePhases:    []tensor.BackwardDataStridePhase{{NumInputPositions: s.OutH(), FirstOutputPosition: -s.PadH, NumTaps: s.KH}},
		columnStridePhases: []tensor.BackwardDataStridePhase{{NumInputPositions: s.OutW(), FirstOutputPosition: -s.PadW, NumTaps: s.KW}},
		inGeometry:         stridedMapSize{s.H, s.W, s.StrideH, s.StrideW}, OutGeometry: stridedMapSize{s.OutH(), s.OutW(), 1, 1},
		phaseTapStepH: 1, phaseTapStepW: 1,
	}
}

func (d *Pass) planStridePhases() {
	d.simdKernels = loops.Active()
	for _, v := range d.rowStridePhases {
		for _, h := range d.columnStridePhases {
			shape := d.simdKernels.chooseRowLayout(h.NumTaps, d.inGeometry.strideW, false)
			d.StridePhases = append(d.StridePhases, stridePhase{v, h, d.totalTaps, shape, split.ConvKBlocks(v.NumTaps, h.NumTaps)})
			d.totalTaps += v.NumTaps * h.NumTaps
		}
	}
}

func (d *Pass) Pack(s tensor.Conv, w []float32) {
	if d.simdKernels == nil {
		d.planStridePhases()
	}
	lanes, kernel := d.simdKernels.lanes, s.KH*s.KW
	d.PackedWeights = floats.GrownAligned(d.PackedWeights, tensor.RoundUp16(s.C)*d.totalTaps)
	for c := 0; c < s.C; c += lanes {
		to := d.PackedWeights[c*d.totalTaps:]
		for i := range d.StridePhases {
			v, h := &d.StridePhases[i].rowPhase, &d.StridePhases[i].columnPhase
			for row := range v.NumTaps {
				for column := range h.NumTaps {
					tap := (v.LastTap+row*d.phaseTapStepH)*s.KW + h.LastTap + column*d.phaseTapStepW
					tensor.PackPaddedRow(to[:lanes], w[c*kernel+tap:], min(lanes, s.C-c), kernel)
					to = to[lanes:]
				}
			}
		}
	}
}

// outputRowsPerStridePhase returns how many row steps the pass takes for one example.
// A step computes one output row of every stride phase, so the result is the
// output height divided by the output stride, rounded up.
func (d *Pass) outputRowsPerStridePhase() int {
	return (d.OutGeometry.height + d.OutGeometry.strideH - 1) / d.OutGeometry.strideH
}

// writesAllPixels reports whether the pass's stride phases together write every
// output pixel. Backward-data leaves gaps if the stride is larger than the
// kernel.
func (d *Pass) writesAllPixels() bool {
	return len(d.StridePhases) == min(d.OutGeometry.strideH, d.OutGeometry.height)*min(d.OutGeometry.strideW, d.OutGeometry.Width)
}

// A receptiveField is the range [low, high) of input positions, along one axis,
// that the first output position reads. Negative positions lie in the padding.
type receptiveField struct{ low, high int }

// extendedBy returns the smallest range that contains r and the input positions
// that each of the given stride phases reads for its first output.
func (r receptiveField) extendedBy(phases []tensor.BackwardDataStridePhase) receptiveField {
	for _, p := range phases {
		r = receptiveField{min(r.low, p.FirstOutputPosition), max(r.high, p.FirstOutputPosition+p.NumTaps)}
	}
	return r
}

// inputRowsFor returns the range of input rows, including the padding, that a
// convolution with the given stride reads for a range of output rows.
func (r receptiveField) inputRowsFor(steps rowRange, stride int) rowRange {
	return rowRange{steps.example, steps.low*stride + r.low, (steps.high-1)*stride + r.high}
}

// inputLength returns how many input positions a convolution with the given
// stride reads for steps consecutive output positions.
func (r receptiveField) inputLength(steps, stride int) int { return (steps-1)*stride + r.high - r.low }

// A ConvKernelState is one thread's state for calling the depthwise convolution
// kernels: their argument struct, and the table of the input rows' byte
// offsets.
type ConvKernelState struct {
	args            depthwiseFilter
	InputRowOffsets []uintptr
	// callRecorder, unless it is nil, receives the kernel calls for a later
	// replay, and the kernels are not run. See fused.go.
	callRecorder *recordedKernelCalls
}

// AttachPrefetchQueue makes the depthwise kernels issue the software prefetches
// that are queued for the thread th. Call it on that thread before
// Pass.ConvolveRows.
func (f *ConvKernelState) AttachPrefetchQueue(th *threads.Thread) {
	f.args.prefetchQueue = unsafe.Pointer(strips.ThreadPrefetchQueue(th))
}

// A preparedOutputRows is a range of output rows of one stride phase that is ready to be
// computed. Its input rows are in a ring buffer.
type preparedOutputRows struct {
	*stridePhase
	inputRing *RowRing
	numRows   int
	// out begins at the first channel of the first output pixel. outPixelStride
	// and outRowStride are the distances, in floats, to the phase's next output
	// pixel and next output row.
	out                          []float32
	outPixelStride, outRowStride int
}

// PrepareInputRowOffsets fills f.InputRowOffsets with the ring buffer offsets of the inputs for
// numRows output rows of the stride phase p, beginning with firstRow. It
// returns these rows as the argument for ConvolveRows. out must begin at the
// first output pixel of row step firstRow.
func (d *Pass) PrepareInputRowOffsets(f *ConvKernelState, p *stridePhase, ring *RowRing, firstRow, numRows int, out tensor.Maps) preparedOutputRows {
	lines := p.kernelDispatch.offsetEntriesPerKernelRow
	ring.fillRowOffsets(f.InputRowOffsets[:((numRows-1)*d.inGeometry.strideH+p.rowPhase.NumTaps)*lines], firstRow*d.inGeometry.strideH+p.rowPhase.FirstOutputPosition, p.columnPhase.FirstOutputPosition, lines)
	return preparedOutputRows{p, ring, numRows, out.FromPixel(p.rowPhase.FirstInputPosition*d.OutGeometry.Width + p.columnPhase.FirstInputPosition).V, d.OutGeometry.strideW * out.Pitch, d.OutGeometry.strideH * d.OutGeometry.Width * out.Pitch}
}

// ConvolveRows runs the depthwise kernels on numChannels channels of the
// prepared rows r, and applies the epilogue e. The channels begin at
// localChannel in the ring buffer and in the output, and at weightChannel in
// the weights and the bias.
func (d *Pass) ConvolveRows(f *ConvKernelState, r *preparedOutputRows, e *tensor.Epilogue, weightChannel, localChannel, numChannels int) {
	a, shape, lanes := &f.args, &r.kernelDispatch, d.simdKernels.lanes
	a.channelBytes, a.fullVectorChannelBytes = uintptr(4*numChannels), uintptr(4*(numChannels&^(lanes-1)))
	a.numOutputRows, a.weightsChannelVectorStride = uintptr(r.numRows), uintptr(4*d.totalTaps*lanes)
	a.inputPixelStride, a.outputPixelStride = uintptr(4*shape.inputPixelStep*r.inputRing.pixelStride), uintptr(4*r.outPixelStride)
	a.offsetTableRowStride = unsafe.Sizeof(a.numOutputRows) * uintptr(d.inGeometry.strideH*shape.offsetEntriesPerKernelRow)
	a.clampMin, a.clampMax = e.ClampMin, e.ClampMax
	if e.ClampMax == 0 {
		a.clampMax = float32(math.Inf(1))
	}
	a.bias = nil
	if e.Bias != nil {
		a.bias = unsafe.Pointer(&e.Bias[weightChannel])
	}
	tiles := split.NewLongTilesFirstTiling(r.columnPhase.NumInputPositions, MaxTilePixels)
	for i, k := range r.kBlocks {
		a.weights = unsafe.Pointer(&d.PackedWeights[weightChannel*d.totalTaps+(r.firstPackedTap+k.FirstKernelRow*r.columnPhase.NumTaps+k.FirstProductInRow)*lanes])
		a.inputRowOffsets, a.numInputRowsPerSum = unsafe.Pointer(&f.InputRowOffsets[k.FirstKernelRow*shape.offsetEntriesPerKernelRow+k.FirstProductInRow]), uintptr(k.NumKernelRows*min(k.ProductsPerRow, shape.offsetEntriesPerKernelRow))
		a.addsToOutput, a.clampsOutput = isa.BoolToUintptr(e.Accumulate || i > 0), isa.BoolToUintptr(e.ClampMin != tensor.NoClampMin && i == len(r.kBlocks)-1)
		for tile := 0; tile < tiles.NumTiles; tile += int(a.tilesPerRow) {
			q, pixels := tiles.Tile(tile)
			a.tilesPerRow = uintptr(tiles.NumTiles - tile)
			if tile < tiles.NumLongTiles {
				a.tilesPerRow = uintptr(tiles.NumLongTiles)
			}
			a.input, a.output = unsafe.Pointer(&r.inputRing.data[q*d.inGeometry.strideW*r.inputRing.pixelStride+localChannel]), unsafe.Pointer(&r.out[q*r.outPixelStride+localChannel])
			a.inputTileStride, a.outputRowSkipBytes = uintptr(pixels*shape.specialisedStride)*a.inputPixelStride, uintptr(4*(r.outRowStride-int(a.tilesPerRow)*pixels*r.outPixelStride))
			if f.callRecorder != nil {
				f.callRecorder.convolutionCalls = append(f.callRecorder.convolutionCalls, recordedCall[depthwiseFilter]{shape.convByTilePixels[pixels], *a})
			} else {
				shape.convByTilePixels[pixels](a)
			}
		}
	}
}
