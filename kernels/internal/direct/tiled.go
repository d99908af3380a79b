package direct

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/integer"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A Correlation computes feature maps of outH×outW pixels by direct
// convolution, as an implicit GEMM:
//
//	out[r][q][o] = init + Σ in[inputOriginRow+r·strideH+i][inputOriginColumn+q·strideW+j][c] · w[o][c][i][j]
//
// The sum runs over (i, j, c) in that order. The input has inH×inW pixels, and
// is zero outside of them. The forward pass is one correlation, and
// backward-data is one correlation for each phase of a stride. A Correlation
// holds the state of the current call, so only one goroutine may call it at a
// time.
//
// A row of the GEMM's A is the inputs under the kernel at one output pixel,
// which are read in place. The columns of B are the output channels. The loops
// are, from the outermost:
//
//	blocks of pixels, which stay in the L2 cache     correlationJob.Do
//	panels of 16 to 64 output channels               correlationJob.Do
//	K blocks of at most 256 products                 computeOutChannelPanel
//	tiles of up to 14 pixels                         computeOutChannelPanel
//	the products of a tile, summed in registers      gemm.Tile
type Correlation struct {
	gemmKernels             *gemm.Kernels
	inChannels, outChannels int
	// canSkipZeroInputs is true if the sparse micro-kernels, which skip zero inputs,
	// support this shape and all packed weights are finite. See sparse.go.
	canSkipZeroInputs bool
	// paddingWorthSkipping is true if so many kernel rows lie in the zero
	// padding that skipping their products saves time. skipsPadding is true if
	// they are in fact skipped, which also requires finite float32 weights. See
	// padding.go.
	paddingWorthSkipping, skipsPadding bool
	kh, kw                             int
	inH, inW                           int
	inputOriginRow, inputOriginColumn  int
	strideH, strideW                   int
	outH, outW                         int
	outGrid                            stridedPixelGrid
	weightStrides                      weightStrides

	// kBlocks divides each output's sum into K blocks. If it is nil, the first
	// call of Pack sets it to the result of split.ConvKBlocks.
	kBlocks []split.ConvKBlock
	// packedWeights is the GEMM's matrix B, in the layout [panel][kh][kw][input
	// channel][column of the panel]. Zero columns pad the last panel.
	packedWeights []float32
	// unpackedWeights is the caller's weights while Pack runs, and nil
	// otherwise.
	unpackedWeights []float32
	currentCall     correlationCall
}

// A stridedPixelGrid is the subset of the pixels of a fullMapHeight×fullMapWidth feature map
// that a correlation writes: every strideH-th row from firstRow on, and in
// these rows every strideW-th pixel from firstColumn on.
type stridedPixelGrid struct{ fullMapHeight, fullMapWidth, firstRow, firstColumn, strideH, strideW int }

// weightStrides describes the memory layout of unpacked weights, in floats. The
// index of a weight is baseOffset plus its output channel, input channel,
// kernel row and kernel column, each multiplied by the field of that name.
type weightStrides struct{ baseOffset, outChannel, inChannel, kernelRow, kernelColumn int }

// A correlationCall holds the arguments of one call of Correlation.Run, and the
// division of its work among tasks. The output pixels are divided into blocks,
// and the output channels into groups of weight panels. A task computes a range
// of the panel groups for a range of the pixel blocks.
type correlationCall struct {
	in  strips.ConvInput
	out strips.ConvOutput
	tensor.Epilogue
	// treatsPixelsAsOneRow is true if the pixels of all examples are treated as one
	// long row, as for a 1×1 convolution of stride 1. A pixel block then
	// consists of micro-kernel tiles. Otherwise it consists of whole image
	// rows.
	treatsPixelsAsOneRow bool
	// numOutputPixels is the total number of output pixels in all examples of
	// the call.
	numOutputPixels int
	// maxTilePixels is the height of the largest micro-kernel tile, whose rows
	// are output pixels.
	maxTilePixels int
	// pixelBlockPartition divides the output rows (or the tiles, if treatsPixelsAsOneRow is
	// set) into cache-sized blocks. blockTaskPartition divides these blocks
	// among the tasks.
	pixelBlockPartition, blockTaskPartition split.Partition
	// panelGroupPartition divides the weight panels into groups that one micro-kernel
	// computes together. Only the sparse micro-kernels take more than one panel
	// at a time.
	panelGroupPartition split.Partition
	// panelTaskPartition divides the groups of weight panels, and so the output
	// channels, among the tasks.
	panelTaskPartition split.Partition
	// skipsZeroInputs is true if this call uses the sparse micro-kernels, which skip
	// zero inputs.
	skipsZeroInputs bool
	// copiesPaddedInput is true if each task copies its input rows to scratch
	// memory and adds the zero padding, instead of reading the input in place.
	copiesPaddedInput bool
}

func newForwardCorrelation(s tensor.Conv, mixedPrecision bool) Correlation {
	c := Correlation{
		inChannels: s.C, outChannels: s.O, kh: s.KH, kw: s.KW,
		inH: s.H, inW: s.W, inputOriginRow: -s.PadH, inputOriginColumn: -s.PadW, strideH: s.StrideH, strideW: s.StrideW,
		outH: s.OutH(), outW: s.OutW(), outGrid: stridedPixelGrid{s.OutH(), s.OutW(), 0, 0, 1, 1},
		weightStrides: weightStrides{0, s.NumWeights() / s.O, s.KH * s.KW, s.KW, 1}, paddingWorthSkipping: nonPaddingPercent(s, false) <= maxNonPadPercentForSkipping,
	}
	c.chooseMicroKernels(mixedPrecision)
	return c
}

// NewLinear returns a Correlation that computes a fully connected layer, as a
// 1×1 convolution of images with one pixel. Each sum is cut into K blocks of
// 256 products, and only the last K block may be shorter.
func NewLinear(inputs, outputs int) *Correlation {
	c := &Correlation{
		gemmKernels: gemm.Active(), inChannels: inputs, outChannels: outputs, kh: 1, kw: 1, inH: 1, inW: 1, strideH: 1, strideW: 1,
		outH: 1, outW: 1, outGrid: stridedPixelGrid{1, 1, 0, 0, 1, 1}, weightStrides: weightStrides{outChannel: inputs, inChannel: 1},
	}
	for i := 0; i < inputs; i += split.MaxKBlockSize {
		c.kBlocks = append(c.kBlocks, split.ConvKBlock{NumKernelRows: 1, FirstProductInRow: i, ProductsPerRow: min(split.MaxKBlockSize, inputs-i)})
	}
	return c
}

// chooseMicroKernels selects the GEMM micro-kernels whose tile shape suits the
// correlation. With mixedPrecision, it selects the 16-bit integer micro-kernels
// if the layer is large enough to gain speed.
func (c *Correlation) chooseMicroKernels(mixedPrecision bool) {
	if mixedPrecision && integer.ShouldQuantise(c.inChannels, c.reductionLength(), c.outChannels) {
		c.gemmKernels = gemm.ActiveInt16Kernels()
		return
	}
	gemmRows := c.outW
	if c.writesAllPixels() && c.kh*c.kw*c.strideH*c.strideW == 1 {
		gemmRows = gemm.TileHeightCommonMultiple
	}
	c.gemmKernels = gemm.Active().WithBestTileShape(gemmRows, c.outChannels)
}

// reductionLength returns the GEMM's K dimension: the number of products in the
// sum of one output.
func (c *Correlation) reductionLength() int { return c.kh * c.kw * c.inChannels }

// PackedWeightFloats returns about how much memory the correlation's packed weights take,
// in floats.
func (c *Correlation) PackedWeightFloats() int {
	return gemm.PaddedColumns(c.outChannels, c.gemmKernels.TileWidth)*(c.packedFloatsPerOutChannel()+1) + c.gemmKernels.TileHeight*c.gemmKernels.TileWidth
}

// ShareWeights makes c use the packed weights of from, a correlation of the same
// shape, without copying them.
func (c *Correlation) ShareWeights(from *Correlation) {
	c.gemmKernels, c.canSkipZeroInputs, c.skipsPadding, c.kBlocks, c.packedWeights = from.gemmKernels, from.canSkipZeroInputs, from.skipsPadding, from.kBlocks, from.packedWeights
}

// Run convolves the input feature maps of a batch with the packed weights,
// applies the epilogue e, and writes the result to out.
func (c *Correlation) Run(p *threads.Pool, examples int, in strips.ConvInput, e tensor.Epilogue, out strips.ConvOutput) {
	if examples == 0 {
		return
	}
	c.currentCall = correlationCall{in: in, out: out, Epilogue: e}
	c.currentCall.skipsZeroInputs = c.canSkipZeroInputs && c.gemmKernels.ShouldSkipZeros(p.Caller(), &c.currentCall.in, examples*c.inH*c.inW, c.inChannels)
	c.partitionWork(p, examples, 1)
	p.Reserve(c.scratchFloats())
	p.Run(len(out.MeanSamplePixels), (*precomputeSamplePixelsJob)(c))
	out.ReportMeanSamplePixelsWritten()
	p.Run(c.currentCall.blockTaskPartition.NumParts*c.currentCall.panelTaskPartition.NumParts, (*correlationJob)(c))
	c.currentCall = correlationCall{}
}

// A correlationJob is the thread pool job of Correlation.Run. Each task
// computes a range of output channels for a range of pixel blocks.
type correlationJob Correlation

func (j *correlationJob) Do(th *threads.Thread, task int) {
	c := (*Correlation)(j)
	call := &c.currentCall
	ts, scratch := threadStateOf(th), th.Space(c.scratchFloats())
	b, sparseFloats := &ts.pixelBlock, c.sparseScratchFloats()
	// The next pixel block is prefetched only during the last panel groups of
	// the current block. If the prefetch began earlier, the weights of the
	// remaining panels would evict the prefetched data.
	first, groups := call.panelTaskPartition.Part(task % call.panelTaskPartition.NumParts)
	task /= call.panelTaskPartition.NumParts
	last := min(groups, max(gemm.L2OperandBudgetFloats/(call.panelGroupPartition.MaxPartLength()*c.gemmKernels.TileWidth*c.packedFloatsPerOutChannel()), 2))
	for i, end := call.blockTaskPartition.PartStart(task), call.blockTaskPartition.PartStart(task+1); i < end; i++ {
		low, high := c.blockPixelRange(i)
		c.preparePixelBlock(ts, low, high, scratch[sparseFloats:])
		iterations := c.numPanelPrefetchIterations(b)
		if call.skipsZeroInputs {
			b.microKernelArgs, iterations = &ts.sparseArgs.Tile, c.numSparsePrefetchIterations(b)
			c.computeNonZeroMask(ts, scratch[:sparseFloats])
		}
		for group := first; group < first+groups; group++ {
			if group == first+groups-last && i+1 < end {
				c.prefetchBlock(b, i+1, last*iterations)
			}
			if call.skipsZeroInputs {
				c.computeSparsePanelGroup(ts, call.panelGroupPartition, group)
			} else {
				c.computeOutChannelPanel(b, group*c.gemmKernels.TileWidth)
			}
		}
		if o := call.panelGroupPartition.PartStart(first) * c.gemmKernels.TileWidth; c.writesAllPixels() {
			call.out.ReportFinishedStrip(ts.thread, strips.Strip{FirstPixel: low, NumPixels: high - low, FirstChannel: o, NumChannels: min(call.panelGroupPartition.PartStart(first+groups)*c.gemmKernels.TileWidth, c.outChannels) - o})
		}
	}
	ts.clearPointers()
}

// computeOutChannelPanel computes one weight panel's output channels, beginning with
// panelFirstChannel, for all pixels of the block b. It loops over the K blocks, the
// block's rows, and the micro-kernel tiles of each row.
func (c *Correlation) computeOutChannelPanel(b *pixelBlock, panelFirstChannel int) {
	t, width := b.microKernelArgs, gemm.PanelWidth(c.outChannels-panelFirstChannel, c.gemmKernels.TileWidth)
	t.CRowStride, t.ResidualRowStride = uintptr(b.outPixelStrideBytes), uintptr(b.residualPixelStrideBytes)
	if missing := panelFirstChannel + width - c.outChannels; missing > 0 && (missing != 8 || !c.usesHalfVectorTiles(panelFirstChannel, width)) {
		t.ValidTailColumns = uintptr(16 - missing)
	}
	for i := range c.kBlocks {
		f, in, accumulate := c.setTileArgsForKBlock(b, panelFirstChannel, width, i)
		addsResidual := c.currentCall.Residual.V != nil && i == len(c.kBlocks)-1
		weights := t.B
		for l := range b.rows {
			row := &b.rows[l]
			a, out := unsafe.Add(row.input, in), unsafe.Add(row.output, 4*(panelFirstChannel-b.firstOutChannel))
			if c.skipsPadding {
				a = unsafe.Add(a, c.skipPaddingRows(b, row, c.kBlocks[i], weights))
			}
			for j := 0; j < b.rowTiling.NumTiles; {
				q, n := b.rowTiling.Tile(j)
				t.A, t.C = unsafe.Add(a, q*b.inPixelStrideBytes), unsafe.Add(out, q*b.outPixelStrideBytes)
				if accumulate {
					t.Addend = t.C
				}
				if addsResidual {
					t.Residual = unsafe.Add(row.residual, 4*panelFirstChannel+q*b.residualPixelStrideBytes)
				}
				j += t.RunTiles(c.gemmKernels, f[n], b.rowTiling.NumSameLengthTilesFrom(j), b.prefetchQueue)
			}
		}
	}
	t.ValidTailColumns = 0
}

// setTileArgsForKBlock sets the micro-kernel arguments in b.microKernelArgs for one K block of
// the weight panel that begins at the output channel panelFirstChannel. It returns
// the micro-kernels, indexed by tile height, and the byte offset from a pixel's
// first input to the K block's first input. If accumulate is true, the caller
// must set Tile.Addend to Tile.C.
func (c *Correlation) setTileArgsForKBlock(b *pixelBlock, panelFirstChannel, width, kBlock int) (kernelsByTileHeight *[gemm.MaxTileHeight + 1]gemm.MicroKernel, inputOffsetBytes int, accumulate bool) {
	t, k := b.microKernelArgs, c.kBlocks[kBlock]
	weights := c.packedWeights[panelFirstChannel*c.packedFloatsPerOutChannel()+(k.FirstKernelRow*c.kw*c.inChannels+k.FirstProductInRow)*width:]
	t.B, t.BKStride = unsafe.Pointer(&weights[0]), uintptr(4*width)
	if size := k.NumKernelRows * k.ProductsPerRow * width; b.weightsUncached || !c.weightsFitCache() {
		t.PrefetchStreams[1].SetRange(weights[size:min(2*size, len(weights))], c.numPrefetchIterations(b, k.NumKernelRows, k.ProductsPerRow))
	}
	const step = 4
	kernelsByTileHeight = &c.gemmKernels.TileRowMajorA[width/16]
	if c.usesHalfVectorTiles(panelFirstChannel, width) {
		kernelsByTileHeight = &c.gemmKernels.TileOmitLast8Columns[width/16]
	}
	t.ARowStride, t.AKStride, t.ASegmentSkipBytes = uintptr(b.inPixelStrideBytes), step, uintptr(b.inRowStrideBytes-step*k.ProductsPerRow)
	t.KPerSegment, t.NumKSegments = uintptr(k.ProductsPerRow), uintptr(k.NumKernelRows)
	return kernelsByTileHeight, k.FirstKernelRow*b.inRowStrideBytes + step*k.FirstProductInRow, c.setEpilogue(t, panelFirstChannel, kBlock)
}

// setEpilogue sets the epilogue of the tile t for one K block. The first K
// block adds the bias, unless the call accumulates into the output, and only
// the last K block clamps. setEpilogue clears the residual input. If accumulate
// is true, the caller must set t.Addend to t.C, so that the sums are added to
// the output.
func (c *Correlation) setEpilogue(t *gemm.Tile, panelFirstChannel, kBlock int) (accumulate bool) {
	t.Addend, t.AddendRowStride, t.Residual, t.ClampMin, t.ClampMax = nil, 0, nil, tensor.NoClampMin, 0
	if kBlock == len(c.kBlocks)-1 {
		t.ClampMin, t.ClampMax = c.currentCall.ClampMin, c.currentCall.ClampMax
	}
	if accumulate = kBlock > 0 || c.currentCall.Accumulate; accumulate {
		t.AddendRowStride = t.CRowStride
	} else if c.currentCall.Bias != nil {
		t.Addend = unsafe.Pointer(&c.currentCall.Bias[panelFirstChannel])
	}
	return accumulate
}

// usesHalfVectorTiles reports whether the weight panel at panelFirstChannel uses the
// micro-kernels that omit the last 8 columns (gemm's TileOmitLast8Columns),
// because these columns are only padding.
func (c *Correlation) usesHalfVectorTiles(panelFirstChannel, width int) bool {
	return panelFirstChannel+width-8 >= c.outChannels && c.gemmKernels.TileOmitLast8Columns[width/16][1] != nil
}

// numPrefetchIterations returns how many loop iterations the micro-kernels make
// for all tiles of the block b, if each sum has the given number of segments of
// k products. Each iteration can issue a prefetch.
func (c *Correlation) numPrefetchIterations(b *pixelBlock, segments, k int) int {
	return len(b.rows) * b.rowTiling.NumTiles * segments * c.gemmKernels.NumUnrolledIterations(k)
}

// numPanelPrefetchIterations returns how many loop iterations the micro-kernels
// make to compute one whole weight panel for the block b. Each iteration can
// issue a prefetch.
func (c *Correlation) numPanelPrefetchIterations(b *pixelBlock) int {
	if c.gemmKernels.IsInt16 {
		return c.numPrefetchIterations(b, 1, integer.NumInt16Pairs(c.reductionLength()))
	}
	return c.numPrefetchIterations(b, c.kh, c.kw*c.inChannels)
}

// A precomputeSamplePixelsJob computes in advance the few output pixels that the output's
// listener needs first (strips.ConvOutput.MeanSamplePixels). Each task computes one such
// pixel, and the rest of its image row unless the call flattens the pixels.
type precomputeSamplePixelsJob Correlation

func (j *precomputeSamplePixelsJob) Do(th *threads.Thread, task int) {
	c, n := (*Correlation)(j), j.outW
	if c.currentCall.treatsPixelsAsOneRow {
		n = 1
	}
	samples := c.currentCall.out.MeanSamplePixels
	if task > 0 && samples[task-1]/n == samples[task]/n {
		return
	}
	ts, first := threadStateOf(th), samples[task]/n*n
	c.preparePixelBlock(ts, first, first+n, th.Space(c.scratchFloats()))
	for o := 0; o < c.outChannels; o += c.gemmKernels.TileWidth {
		c.computeOutChannelPanel(&ts.pixelBlock, o)
	}
	ts.clearPointers()
}
