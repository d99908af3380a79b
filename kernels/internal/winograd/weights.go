package winograd

import (
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// A weightGradientPass computes the backward-weights pass of a Winograd
// convolution. A task transforms tiles of x and gy, and sums their products for
// a weight block: a range of input channels and a panel of output channels. It
// does so at all 36 points, so that the sums can be transformed and added in
// the summation tree without leaving the core's cache. There are five
// strategies for dividing the work among threads:
//
//   - runPerWeightPart, the default, gives each task a part of the weights.
//   - runPerMicroBatch gives each task a micro-batch, if the weights are few.
//   - runSplitK gives many threads different K blocks of one micro-batch.
//   - runSharedTransforms lets many threads share the transformed tiles.
//   - runShortMicroBatches has a fused kernel for micro-batches with few tiles.
//
// A weightGradientPass holds the state of the current call, so only one goroutine
// may call it at a time.
type weightGradientPass struct {
	shape       tensor.Conv
	gemmKernels *gemm.Kernels
	x, gy       imagePatches
	// kBlockTileLimit is the most Winograd tiles that one K block of the sum
	// may have.
	kBlockTileLimit int
	// skipsEdgeProducts is the result of SkipsEdgeProducts.
	skipsEdgeProducts bool
	// MaxTransformedGyFloats is the most floats of transformed gy tiles that a task of
	// runPerWeightPart holds at a time. Tests lower it to force small groups of
	// tiles.
	MaxTransformedGyFloats int
	// MinTilesPerMicroBatchTask is the fewest Winograd tiles per micro-batch at which each
	// micro-batch may become a separate task.
	MinTilesPerMicroBatchTask int
	// MaxShortMicroBatchTiles is the most Winograd tiles per micro-batch at which the fused
	// kernel for short micro-batches is used.
	MaxShortMicroBatchTiles int

	// pool is the thread pool of the current call. The fields below hold that
	// call's arguments and intermediate sums.
	pool    *threads.Pool
	kBlocks []tileKBlock
	// longestKBlockTiles is the number of Winograd tiles in the current call's
	// longest K block.
	longestKBlockTiles int
	// firstKBlockByMicroBatch holds the index in kBlocks of each non-empty
	// micro-batch's first K block, followed by the total number of K blocks.
	firstKBlockByMicroBatch []int
	microBatchBounds        []int
	gw                      []float32
	// partialSums holds the weight gradients of single micro-batches or K
	// blocks until they are added. It lies in the pool's shared memory.
	partialSums []float32
	// tilesStayCached is true if the transformed tiles of a K block stay in the
	// cache. The micro-kernels then prefetch the next feature maps instead of
	// the transformed tiles.
	tilesStayCached bool
	biasGradient    biasGradientPass

	// currentTileGroup is the K blocks that the threads are processing at the moment, in
	// runSplitK, runSharedTransforms and runShortMicroBatches.
	currentTileGroup tileGroup
	// shortMicroBatchInChannelParts and shortMicroBatchOutChannelParts divide the input and the output
	// channels, in units of 16, among the tasks of runShortMicroBatches.
	shortMicroBatchInChannelParts, shortMicroBatchOutChannelParts split.Partition

	// inChannelPartition and panelPartition divide the weights among the tasks
	// of runPerWeightPart. inChannelPartition divides the input channels in
	// units of 16, and panelPartition divides the panels of output channels.
	inChannelPartition, panelPartition split.Partition
	// largestTileGroupTiles is the most Winograd tiles that a task of runPerWeightPart
	// processes in one tile group. maxMicroBatchTilesInGroup is the most tiles of a
	// single micro-batch within one tile group. They determine the sizes of the
	// task's buffers.
	largestTileGroupTiles, maxMicroBatchTilesInGroup int
	// crossGroupPointSumFloats and numCrossGroupChannelBlocks size the sums that a task
	// of runPerWeightPart carries from one group of tiles to the next.
	// crossGroupPointSumFloats is the size of a weight block's Winograd-domain
	// sums, or 0 if no micro-batch spans two tile groups. numCrossGroupChannelBlocks
	// is how many blocks of input channels need their own sums.
	crossGroupPointSumFloats, numCrossGroupChannelBlocks int
	// weightPartBuffers holds the carried sums and the transformed tiles of each task
	// of runPerWeightPart, one task after another. It lies in the pool's shared
	// memory.
	weightPartBuffers []float32
}

// A tileKBlock is one K block of the weight gradient's sum: consecutive
// Winograd tiles whose products form one FMA chain. It also holds its position
// in the fixed summation tree of the micro-batches.
type tileKBlock struct {
	firstTile, numTiles int
	// startsMicroBatch and endsMicroBatch are true for the first and for the
	// last K block of a micro-batch.
	startsMicroBatch, endsMicroBatch bool
	// treeSumStackDepth is how many sums of earlier micro-batches are on the
	// summation tree's stack when this K block's micro-batch begins.
	treeSumStackDepth int
	// numTreeSumMergesAfter is how many sums on the summation tree's stack are merged
	// with the micro-batch's sum after this K block. It is 0 unless the K block
	// ends its micro-batch.
	numTreeSumMergesAfter int
}

// maxInChannelVectorsPerBlock is the most input channels in one block of the
// weight gradient, in units of 16. The block's sums at all 36 points should
// stay in the core's cache.
const maxInChannelVectorsPerBlock = 4

// defaultMaxTransformedGyFloats is the most floats of transformed output
// gradient tiles that a weight gradient task holds at a time (3 MiB). Only
// tests use another limit.
const defaultMaxTransformedGyFloats = 3 << 18

func newWeightGradientPass(s tensor.Conv, quantised bool) weightGradientPass {
	grid := newTileGrid(s.OutH(), s.OutW(), 7-s.KH)
	return weightGradientPass{
		kBlockTileLimit: KBlockTileLimit(s), skipsEdgeProducts: SkipsEdgeProducts(s, grid.tilesPerImage()),
		biasGradient: biasGradientPass{shape: s, gemmKernels: gemm.Active()},
		shape:        s, gemmKernels: chooseGEMMKernels(quantised, min(s.C, 16*maxInChannelVectorsPerBlock), s.O), MaxTransformedGyFloats: defaultMaxTransformedGyFloats, MinTilesPerMicroBatchTask: minTilesPerMicroBatchTask(s), MaxShortMicroBatchTiles: defaultMaxShortMicroBatchTiles,
		x: imagePatches{channels: s.C, imageH: s.H, imageW: s.W, padH: s.PadH, padW: s.PadW, grid: grid, patchSize: 6, transformKind: Inputs6},
		gy: imagePatches{
			channels: s.O, imageH: s.OutH(), imageW: s.OutW(), grid: grid,
			patchSize: grid.tileSize, transformKind: Kernel2 + grid.tileSize - 2,
		},
	}
}

func (g *weightGradientPass) numPanels() int {
	return (g.shape.O + g.gemmKernels.TileWidth - 1) / g.gemmKernels.TileWidth
}

// inChannelsPerBlock returns the number of input channels, a multiple of 16, in
// one block of the weight gradient and of the transformed tiles of x.
func (g *weightGradientPass) inChannelsPerBlock() int {
	groups := split.EvenPartition(tensor.RoundUp16(g.shape.C)/16, maxInChannelVectorsPerBlock)
	return 16 * ((groups.NumItems + groups.NumParts - 1) / groups.NumParts)
}

// blockGradMatrixFloats returns the size of one weight block's gradient sums at a
// single Winograd point or kernel tap, with one cache line of padding.
func (g *weightGradientPass) blockGradMatrixFloats() int {
	return g.inChannelsPerBlock()*g.gemmKernels.TileWidth + 16
}

func (g *weightGradientPass) blockWinogradDomainSumFloats() int {
	return pointsPerTile * g.blockGradMatrixFloats()
}

func (g *weightGradientPass) blockSpatialGradFloats() int {
	return g.shape.KH * g.shape.KW * g.blockGradMatrixFloats()
}

// treeSumStackFloats returns the size of the summation tree's stack for one weight
// block. Each entry holds a gradient for all kernel taps. The stack omits the
// top entry of the deepest case, because pushMicroBatchSum adds that sum to the
// entries below without storing it there.
func (g *weightGradientPass) treeSumStackFloats() int {
	return max(split.MaxTreeStackDepth(g.microBatchBounds)-1, 1) * g.blockSpatialGradFloats()
}

// run computes the weight gradient gw and, unless gb is nil, the bias gradient.
// It chooses the strategy for dividing the work from the layer's shape, the
// micro-batches and the number of threads.
func (g *weightGradientPass) run(p *threads.Pool, x, gy tensor.Maps, cuts []int, gw, gb []float32) {
	g.pool, g.x.maps, g.gy.maps, g.microBatchBounds, g.gw = p, x, gy, cuts, gw
	g.listKBlocks()
	batches := g.shouldUseTaskPerMicroBatch(p.Threads())
	kBlocks := !batches && p.Threads() > 1 && g.shouldUseSplitK(p.Threads())
	g.tilesStayCached = (batches || kBlocks) && g.kBlockTileLimit < maxKBlockTiles
	g.partitionWeights(p.Threads())
	switch {
	case g.shouldUseShortMicroBatchKernel(p.Threads()):
		g.runShortMicroBatches()
	case batches:
		g.runPerMicroBatch()
	case kBlocks:
		g.runSplitK()
	case g.shouldShareTransformedTiles(p.Threads()):
		g.runSharedTransforms()
	default:
		g.runPerWeightPart()
	}
	if gb != nil {
		g.biasGradient.run(p, gy, cuts, gb)
	}
	g.pool, g.x.maps, g.gy.maps, g.microBatchBounds, g.gw, g.partialSums, g.weightPartBuffers = nil, tensor.Maps{}, tensor.Maps{}, nil, nil, nil, nil
}

// listKBlocks cuts the Winograd tiles of each micro-batch into K blocks, and
// stores them in g.kBlocks in summation order.
func (g *weightGradientPass) listKBlocks() {
	g.kBlocks, g.firstKBlockByMicroBatch, g.longestKBlockTiles = g.kBlocks[:0], append(g.firstKBlockByMicroBatch[:0], 0), 0
	tiles := g.x.grid.tilesPerImage()
	for m, high := range g.microBatchBounds[1:] {
		depth, additions := split.TreeSumStackStep(g.microBatchBounds, m)
		start, end := g.microBatchBounds[m]*tiles, high*tiles
		for first := start; first < end; {
			n := KBlockTiles(tiles, g.kBlockTileLimit, first, end)
			kb := tileKBlock{firstTile: first, numTiles: n, startsMicroBatch: first == start, treeSumStackDepth: depth}
			if first += n; first == end {
				kb.endsMicroBatch, kb.numTreeSumMergesAfter, g.firstKBlockByMicroBatch = true, additions, append(g.firstKBlockByMicroBatch, len(g.kBlocks)+1)
			}
			g.kBlocks, g.longestKBlockTiles = append(g.kBlocks, kb), max(g.longestKBlockTiles, n)
		}
	}
}

// KBlockTiles returns the number of tiles in the weight gradient's K block that begins at firstTile. That is
// either several whole examples or a part of one example. limit is the result of KBlockTileLimit, and
// microBatchEnd is the first tile of the next micro-batch.
func KBlockTiles(tilesPerExample, limit, firstTile, microBatchEnd int) int {
	if tilesPerExample <= limit {
		return min(limit/tilesPerExample*tilesPerExample, microBatchEnd-firstTile)
	}
	parts := split.EvenPartition(tilesPerExample, limit)
	_, n := parts.Part(parts.PartStartingAt(firstTile % tilesPerExample))
	return n
}

// SkipsEdgeProducts reports whether the weight gradient of s leaves out the products at the points ∞ of
// tiles that cross the image's edge (see tileRunsNeedingPoint). Those products are ±0, so they could change
// only the sign of a zero.
func SkipsEdgeProducts(s tensor.Conv, tilesPerExample int) bool {
	return s.NoBias && tilesPerExample <= KBlockTileLimit(s)
}

// A weightBlockAccumulators holds the gradient accumulators of one block of the
// weights: a range of input channels, and one panel of output channels.
type weightBlockAccumulators struct {
	firstInChannel, numInChannels int
	firstOutChannel, panelWidth   int
	// winogradDomainSums accumulates the current micro-batch in the Winograd domain, as
	// [36 points][input channel][column of the panel].
	winogradDomainSums []float32
	// treeSumStack holds the gradients of finished micro-batches that wait for
	// their siblings in the summation tree, as [depth][kernel tap][input
	// channel][column of the panel].
	treeSumStack []float32
	// spatialGradScratch holds one micro-batch's gradient before it is added to the
	// summation tree's stack, as [kernel tap][input channel][column of the
	// panel].
	spatialGradScratch []float32
	// transformScratch holds the intermediate results of Winograd's output
	// transform.
	transformScratch []float32
}

// gemmRowTiling divides the rows of a rows × width matrix of gradient sums into
// micro-kernel tiles. Only the special 16×16 micro-kernel has a tile with more
// than gemm.MaxTileHeight rows.
func (g *weightGradientPass) gemmRowTiling(rows, width int) split.LongTilesFirstTiling {
	if rows == 16 && width == 16 && !g.gemmKernels.IsInt16 && loops.Active().columnMajorGEMM16x16 != nil {
		return split.NewLongTilesFirstTiling(rows, rows)
	}
	return split.NewLongTilesFirstTiling(rows, g.gemmKernels.TileHeight)
}

// accumulatePoints adds the products of some K blocks of one micro-batch to the
// weight block's sums, with one GEMM at each of the Winograd points
// [firstPoint, endPoint). xTiles and gyTiles hold the transformed tiles,
// beginning with the tile firstTile.
func (g *weightGradientPass) accumulatePoints(t *gemm.Tile, s *weightBlockAccumulators, xTiles, gyTiles transformedChannelBlock, firstTile int, kBlocks []tileKBlock, firstPoint, endPoint int) {
	size, rows, f := g.blockGradMatrixFloats(), g.gemmRowTiling(s.numInChannels, s.panelWidth), &g.gemmKernels.TileColumnMajorA[s.panelWidth/16]
	t.ARowStride, t.AKStride, t.BKStride = 4, uintptr(4*xTiles.tileStride), uintptr(4*gyTiles.tileStride)
	t.CRowStride, t.AddendRowStride, t.ClampMin = uintptr(4*s.panelWidth), uintptr(4*s.panelWidth), tensor.NoClampMin
	tiles := countTiles(kBlocks)
	iterations := rows.NumTiles * g.gemmKernels.NumUnrolledIterations(g.gemmKernels.NumKSteps(tiles))
	for point := firstPoint; point < endPoint; point++ {
		if next, skipped := point+1, kBlocks[0].firstTile-firstTile; next < endPoint && !g.tilesStayCached {
			t.PrefetchStreams[0].SetRange(gyTiles.data[next*gyTiles.pointStride+skipped*gyTiles.tileStride:][:tiles*gyTiles.tileStride], iterations)
			t.PrefetchStreams[1].SetRange(xTiles.data[next*xTiles.pointStride+skipped*xTiles.tileStride:][:tiles*xTiles.tileStride], iterations)
		}
		sums := s.winogradDomainSums[point*size:][:s.numInChannels*s.panelWidth]
		for _, kb := range kBlocks {
			g.setReductionRange(t, point, kb.numTiles)
			if t.KPerSegment == 0 {
				clear(sums)
				break
			}
			a := xTiles.address(point, kb.firstTile-firstTile, 0)
			t.B, t.Addend = gyTiles.address(point, kb.firstTile-firstTile, 0), nil
			for i := 0; i < rows.NumTiles; {
				r, n := rows.Tile(i)
				t.A, t.C = unsafe.Add(a, 4*r), unsafe.Pointer(&sums[r*s.panelWidth])
				if !kb.startsMicroBatch {
					t.Addend = t.C
				}
				kernel := loops.Active().columnMajorGEMM16x16
				if n <= gemm.MaxTileHeight {
					kernel = f[n]
				}
				i += t.RunTiles(g.gemmKernels, kernel, rows.NumSameLengthTilesFrom(i), nil)
			}
		}
	}
}

// tileRunsNeedingPoint returns which tiles of a K block must be multiplied at a
// Winograd point: runs runs of runLength consecutive tiles, which begin period
// tiles apart. If the last row or column of tiles crosses the image's edge, its
// transformed gy is zero at the points ∞. Layers without a bias skip these
// products, if the K block consists of whole examples.
func (g *weightGradientPass) tileRunsNeedingPoint(point, tiles int) (runs, runLength, period int) {
	switch grid := &g.gy.grid; {
	case !g.skipsEdgeProducts:
	case point/6 == 5 && grid.outputH%grid.tileSize != 0:
		return tiles / grid.tilesPerImage(), grid.tilesPerImage() - grid.tileColumns, grid.tilesPerImage()
	case point%6 == 5 && grid.outputW%grid.tileSize != 0:
		return tiles / grid.tileColumns, grid.tileColumns - 1, grid.tileColumns
	}
	return 1, tiles, tiles
}

// setReductionRange sets the length and the segments of the sum in t, for a K
// block of the given number of tiles at one Winograd point. The segments skip
// the edge tiles that do not need the point.
func (g *weightGradientPass) setReductionRange(t *gemm.Tile, point, tiles int) {
	runs, run, period := g.tileRunsNeedingPoint(point, tiles)
	if g.gemmKernels.IsInt16 {
		t.KPerSegment, t.NumKSegments = uintptr(g.gemmKernels.NumKSteps(runs*run)), 1
		return
	}
	t.KPerSegment, t.NumKSegments = uintptr(run), uintptr(runs)
	t.ASegmentSkipBytes, t.BSegmentSkipBytes = uintptr(period-run)*t.AKStride, uintptr(period-run)*t.BKStride
}

// flushFinishedSums runs after the GEMMs of some K blocks for one weight block. If
// lastKBlock ends a micro-batch, it pushes that micro-batch's sum onto the
// summation tree's stack. If endsCall is true, it writes the total to the
// weight gradient gw.
func (g *weightGradientPass) flushFinishedSums(th *threads.Thread, s *weightBlockAccumulators, lastKBlock tileKBlock, endsCall bool) {
	if lastKBlock.endsMicroBatch {
		g.pushMicroBatchSum(th, s, lastKBlock)
	}
	if endsCall {
		g.writeGradients(th, s, s.spatialGradScratch)
	}
}

// pushMicroBatchSum applies Winograd's output transform to a finished
// micro-batch's sums, which gives the gradients of the kernel taps. It pushes
// them onto the summation tree's stack, or adds them to the sums that wait
// there.
func (g *weightGradientPass) pushMicroBatchSum(th *threads.Thread, s *weightBlockAccumulators, lastKBlock tileKBlock) {
	k, size := g.shape.KH, g.blockGradMatrixFloats()
	taps := func(depth int) []float32 { return s.treeSumStack[depth*k*k*size:][:k*k*size] }
	sum, t := s.spatialGradScratch, &threadStates.Of(th).transformArgs
	if lastKBlock.numTreeSumMergesAfter == 0 {
		sum = taps(lastKBlock.treeSumStackDepth)
	}
	*t = transform{
		src: unsafe.Pointer(&s.winogradDomainSums[0]), srcRowStride: uintptr(4 * 6 * size), srcColumnStride: uintptr(4 * size),
		dst: unsafe.Pointer(&sum[0]), dstRowStride: uintptr(4 * k * size), dstColumnStride: uintptr(4 * size),
		scratch: unsafe.Pointer(&s.transformScratch[0]), constants: &transformCoefficients,
		channelsDiv16: uintptr(s.numInChannels * s.panelWidth / 16),
	}
	loops.Active().transforms[Outputs2+k-2](t)
	*t = transform{}
	for i := 1; i < lastKBlock.numTreeSumMergesAfter; i++ {
		elementwise.AddTo(th, sum, taps(lastKBlock.treeSumStackDepth-i))
	}
	if lastKBlock.numTreeSumMergesAfter > 0 {
		elementwise.AddTo(th, taps(lastKBlock.treeSumStackDepth-lastKBlock.numTreeSumMergesAfter), sum)
	}
}

// writeGradients copies a weight block's total from the bottom of the summation
// tree's stack to the weight gradient gw, in PyTorch's layout. temp must have
// blockSpatialGradFloats floats.
func (g *weightGradientPass) writeGradients(th *threads.Thread, s *weightBlockAccumulators, temp []float32) {
	n := g.shape.KH * g.shape.KW
	sums := gemm.WeightGradientPanel{Sums: s.treeSumStack, NumTaps: n, TapStride: g.blockGradMatrixFloats(), InChannels: s.numInChannels, PanelWidth: s.panelWidth, OutChannels: min(s.panelWidth, g.shape.O-s.firstOutChannel)}
	sums.WriteOIHW(th, g.gemmKernels, g.gw[(s.firstOutChannel*g.shape.C+s.firstInChannel)*n:], g.shape.C*n, n, temp)
}

// A biasGradientPass computes only the gradient of a convolution's bias:
//
//	gb[o] = Σ gy[oh][ow][o]
//
// It uses the same K blocks and the same reduction order as the direct
// convolution's backward-weights pass. Each task sums one K block, whose pixels
// are contiguous in memory. The calling thread then adds the K blocks.
type biasGradientPass struct {
	shape       tensor.Conv
	gemmKernels *gemm.Kernels

	// gy is the output gradient of the current call. The fields below belong to
	// that call too.
	gy      tensor.Maps
	kBlocks []split.TreeSumKBlock
	// kBlockSums holds the partial bias gradients, as [K block][output
	// channel]. The channels are padded to whole GEMM panels.
	kBlockSums []float32
}

func (g *biasGradientPass) run(p *threads.Pool, gy tensor.Maps, cuts []int, gb []float32) {
	g.gy, g.kBlocks = gy, split.NewWeightGradKBlockLayout(g.shape).ListKBlocks(g.kBlocks, cuts)
	g.kBlockSums = floats.GrownAligned(g.kBlockSums, len(g.kBlocks)*g.paddedOutChannels())
	p.Reserve(split.MaxKBlockSize * g.gemmKernels.TileWidth)
	p.Run(len(g.kBlocks), (*biasGradientJob)(g))
	sum := func(i int) []float32 { return tensor.NthSlice(g.kBlockSums, i, g.paddedOutChannels()) }
	for i := range g.kBlocks {
		// The summation tree's stack reuses the memory of the K blocks that
		// have already been added.
		g.kBlocks[i].AddToTreeStack(p.Caller(), sum(i), sum)
	}
	copy(gb, g.kBlockSums)
	g.gy = tensor.Maps{}
}

// paddedOutChannels returns the number of output channels, rounded up to whole GEMM
// panels.
func (g *biasGradientPass) paddedOutChannels() int {
	return split.EvenPartition(g.shape.O, g.gemmKernels.TileWidth).NumParts * g.gemmKernels.TileWidth
}

// A biasGradientJob is the thread pool job of the bias gradient. Each task sums
// the output gradient over one K block of pixels.
type biasGradientJob biasGradientPass

func (j *biasGradientJob) Do(th *threads.Thread, task int) {
	g := (*biasGradientPass)(j)
	q, cols := g.kBlocks[task], g.gemmKernels.TileWidth
	t := &threadStates.Of(th).microKernelArgs
	for o := 0; o < g.shape.O; o += cols {
		*t = gemm.Tile{
			A: unsafe.Pointer(&gemm.OnesVector[0]), B: g.gy.Address(q.FirstPixel, o), BKStride: uintptr(4 * g.gy.Pitch),
			C: unsafe.Pointer(&g.kBlockSums[task*g.paddedOutChannels()+o]), KPerSegment: uintptr(q.NumPixels()), NumKSegments: 1, ClampMin: tensor.NoClampMin,
		}
		if present := g.shape.O - o; present < cols {
			copied := th.Space(split.MaxKBlockSize * cols)
			g.gemmKernels.PackPixelsIntoPanel(th, copied, g.gy.FromPixel(q.FirstPixel).ChannelWindow(o), q.NumPixels(), present, cols)
			t.B, t.BKStride = unsafe.Pointer(&copied[0]), uintptr(4*cols)
		}
		g.gemmKernels.TileColumnMajorA[cols/16][1](t)
	}
	*t = gemm.Tile{}
}
