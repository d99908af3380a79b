package kernels

import (
	"sync"
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/linear"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// A FullyConnected is the execution plan of a fully connected layer. It holds scratch memory that grows
// to the largest batch seen, and is not safe for concurrent use. The weights [O][I] take up to 400 MB,
// so each pass reads or writes them once, in place. Only small weight matrices are packed completely.
// Each example is a row: x is [N][I], and y is [N][O].
//
// Each pass is a GEMM whose sums are cut into K blocks of 256 products, counted from the first product.
// Forward sums over i, BackwardData over o, and BackwardWeights over the examples of a micro-batch. A K
// block is one FMA chain from +0. The K blocks are added in order to the bias, or to the first K block if
// there is no bias.
type FullyConnected struct{ plan *linear.Plan }

// NewFullyConnected plans the layer s, and panics if s.Check returns an error.
func NewFullyConnected(s Linear) *FullyConnected {
	panicOnError(s.Check())
	return &FullyConnected{linear.New(linear.Shape(s))}
}

// Bytes returns how many bytes of memory the plan holds for n examples.
func (l *FullyConnected) Bytes(n int) int { return l.plan.MemoryBytes(n) }

// Pack prepares the weights w for Forward, which also takes w as an argument. It packs the weights into
// GEMM panels only if they are small. Call Pack again whenever w changes.
func (l *FullyConnected) Pack(p *Pool, w []float32) { l.plan.PackWeights(p.threadPool(), w) }

// Share makes l use the packed weights of from, another plan of the same layer. See Convolution.Share.
func (l *FullyConnected) Share(from *FullyConnected) { l.plan.ShareWeights(from.plan) }

// Forward computes y[n][o] = b[o] + Σ w[o][i]·x[n][i] for n examples. w must be the weights of the last
// Pack. With relu, y is max(0, y). b is [O], or nil for no bias.
func (l *FullyConnected) Forward(p *Pool, n int, x, w, b []float32, relu bool, y []float32) {
	l.plan.Forward(p.threadPool(), n, x, w, b, relu, y)
}

// BackwardData computes gx[n][i] = Σ gy[n][o]·w[o][i] for n examples.
func (l *FullyConnected) BackwardData(p *Pool, n int, gy, w, gx []float32) {
	l.plan.BackwardData(p.threadPool(), n, gy, w, gx)
}

// BackwardWeights computes gw[o][i] = Σ gy[n][o]·x[n][i] and gb[o] = Σ gy[n][o] over the examples of
// each micro-batch m, from cuts[m] up to cuts[m+1]. Then it adds the non-empty micro-batches in the
// fixed binary tree of tree.Sum. The number of micro-batches, len(cuts)−1, must be a power of two, and
// there must be at least one example. gb is nil if there is no bias.
func (l *FullyConnected) BackwardWeights(p *Pool, x, gy []float32, cuts []int, gw, gb []float32) {
	l.plan.BackwardWeights(p.threadPool(), x, gy, cuts, gw, gb)
}

// A LinearFactors is the gradient of a fully connected layer in factored form. It holds the layer's
// inputs x and output gradients gy, whose outer products sum to the gradient. Write and Apply compute
// the gradient block by block, so the complete gradient is never stored:
//
//	g[o·I+i] = Σ gy[n][o]·x[n][i] / N    the weights [O][I]
//	g[O·I+o] = Σ gy[n][o] / N            the bias, which follows the weights
//
// The sums are over N examples, and are bit-identical to those of FullyConnected.BackwardWeights. After
// Set, several goroutines may call Write and Apply concurrently.
type LinearFactors struct {
	shape                  Linear
	gemm                   *gemm.Kernels
	numExamples            int
	inputAndOutputGradRows []float32 // one row for each example: the layer's input x, then its output gradient gy
	exampleRowStride       int
	panelWidth             int       // columns of x in a packed panel, which stays in L1 for many weight rows
	packedInputs           []float32 // x as [⌈I/panelWidth⌉][example][panelWidth], plus one vector of slack
	tileRows               int       // rows of the weight gradient that one micro-kernel call computes
	onesForBiasGradient    []float32 // a 1 for each example, so that the bias gradient is a GEMM too
	summationTreeLeaves    []gemm.TreeLeaf
	summationStackFloats   int
}

// NewLinearFactors returns an empty factored gradient for the layer s. Call Set before using it.
func NewLinearFactors(s Linear) *LinearFactors {
	panicOnError(s.Check())
	return &LinearFactors{shape: s, gemm: gemm.Active()}
}

// Set sets the factors of the gradient. rows has one row for each example, pitch floats apart: the input
// x, followed by the output gradient gy. cuts are the boundaries of the micro-batches. The caller must
// not change rows until the next Set.
func (f *LinearFactors) Set(rows []float32, pitch int, cuts []int) {
	const op = "LinearFactors.Set"
	f.numExamples = tensor.CheckedBatchSize(op, cuts)
	tensor.CheckMinLength(op, "rows", len(rows), (f.numExamples-1)*pitch+f.shape.I+f.shape.O)
	f.inputAndOutputGradRows, f.exampleRowStride, f.panelWidth = rows, pitch, max(32, min(targetInputPanelFloats/f.numExamples, 128)&^15)
	f.tileRows = f.gemm.PreferredTreeSumTileRows()
	if f.numExamples >= minExamplesForLargeTiles {
		f.tileRows = f.gemm.TileHeight
	}
	f.summationTreeLeaves = gemm.SummationTreeLeaves(f.summationTreeLeaves, cuts)
	f.summationStackFloats = gemm.SummationStackFloats(cuts, f.gemm)
	f.onesForBiasGradient = floats.GrownAligned(f.onesForBiasGradient, f.numExamples)
	for i := range f.onesForBiasGradient {
		f.onesForBiasGradient[i] = 1
	}
	panels := (f.shape.I + f.panelWidth - 1) / f.panelWidth
	f.packedInputs = floats.GrownAligned(f.packedInputs, panels*f.numExamples*f.panelWidth+tensor.MaxVectorFloats)
	for i := range panels {
		for n := range f.numExamples {
			x := rows[n*pitch:][:f.shape.I]
			copy(f.packedInputs[(i*f.numExamples+n)*f.panelWidth:][:f.panelWidth], x[i*f.panelWidth:])
		}
	}
}

const (
	// targetInputPanelFloats is the target size of one packed panel of a layer's inputs: half of an L1 cache.
	// A much larger panel would be evicted between the tiles that reuse it.
	targetInputPanelFloats = 4 << 10
	// minExamplesForLargeTiles is the batch size from which a factored gradient uses the largest GEMM
	// tiles. With so many examples, the arithmetic takes longer than loading the parameters. The packed
	// panels then have 32 columns.
	minExamplesForLargeTiles = targetInputPanelFloats / 32
	// maxGradientBlockHeightInTiles limits the height, in GEMM tiles, of the blocks in
	// which a factored weight gradient is computed. Such a block, and the
	// parameters that it updates, must fit the L2 cache.
	maxGradientBlockHeightInTiles = 12
	// gradientBlockColumns limits the width of the blocks in which a factored
	// weight gradient is computed, so that a block and the parameters that it
	// updates fit the L2 cache.
	gradientBlockColumns = 512
	// gradientBlockStride is the row stride of a computed block of the weight
	// gradient, in floats. It leaves room for a vector store past the last
	// column.
	gradientBlockStride = gradientBlockColumns + tensor.MaxVectorFloats
)

// Write computes len(dst) elements of the gradient, beginning at index first, and stores them in dst.
func (f *LinearFactors) Write(dst []float32, first int) {
	e := f.acquireExpander(first)
	e.gradientDst = dst
	e.expandRange(first, first+len(dst))
	e.release()
}

// Apply runs the optimizer r on n elements of params and of each optimizer
// slot, beginning at index firstParam. It computes the matching n elements of
// the gradient, beginning at index firstGradient, without storing them.
func (f *LinearFactors) Apply(r Rule, s Scalars, params []float32, slots [][]float32, firstParam, n, firstGradient int) {
	e := f.acquireExpander(firstGradient)
	e.optimizerRule = r
	e.optimizerBlock = Block{Scalars: s, Params: params, Slots: slots, Pitch: f.shape.I, GradPitch: gradientBlockStride}
	e.optimizerBlock.checkLengths("LinearFactors.Apply", firstParam+n)
	e.gradientToParamOffset, e.paramEndIndex = firstParam-firstGradient, firstParam+n
	if e.scaleDividesByBatchSize = e.numExamples&(e.numExamples-1) == 0 && s.Scale == 1; e.scaleDividesByBatchSize {
		e.optimizerBlock.Scale = 1 / float32(e.numExamples) // the batch size is a power of two, so this equals a division
	}
	e.expandRange(firstGradient, firstGradient+n)
	e.release()
}

// A factoredGradExpander computes a range of a factored gradient (LinearFactors), in blocks that stay in the
// cache. It either stores each block, or updates the parameters with it. One call of Write or Apply owns
// the expander, and takes it from factoredGradExpanderPool.
type factoredGradExpander struct {
	*LinearFactors
	firstGradientIndex      int       // index, in the layer's gradient, of gradientDst[0]
	gradientDst             []float32 // receives the gradient; nil if optimizerRule updates the parameters instead
	optimizerRule           Rule
	optimizerBlock          Block
	gradientToParamOffset   int  // added to a gradient index, it gives the index in optimizerBlock.Params
	paramEndIndex           int  // index after the last parameter to update
	scaleDividesByBatchSize bool // optimizerBlock.Scale already divides by the number of examples

	packedOutputGrads, gradientBlockSums, summationTreeStack []float32 // packed output gradients; one block of the gradient; the tree sum's stack
	treeTileArgs                                             gemm.TreeTile
	divideLoopArgs                                           elementwise.Rows
}

var factoredGradExpanderPool = sync.Pool{New: func() any { return new(factoredGradExpander) }}

func (f *LinearFactors) acquireExpander(firstGradient int) *factoredGradExpander {
	e := factoredGradExpanderPool.Get().(*factoredGradExpander)
	e.LinearFactors, e.firstGradientIndex = f, firstGradient
	e.gradientBlockSums = floats.GrownAligned(e.gradientBlockSums, maxGradientBlockHeightInTiles*f.gemm.TileHeight*gradientBlockStride)
	e.summationTreeStack = floats.GrownAligned(e.summationTreeStack, f.summationStackFloats)
	return e
}

func (e *factoredGradExpander) release() {
	*e = factoredGradExpander{packedOutputGrads: e.packedOutputGrads, gradientBlockSums: e.gradientBlockSums, summationTreeStack: e.summationTreeStack}
	factoredGradExpanderPool.Put(e)
}

// expandRange computes the gradient elements [low, high), and stores or applies them. The weights come
// first in the gradient, and the biases follow.
func (e *factoredGradExpander) expandRange(low, high int) {
	weights := e.shape.Weights()
	if low < min(high, weights) {
		e.expandWeightGradients(low, min(high, weights))
	}
	e.expandBiasGradients(max(low, weights)-weights, high-weights)
}

// expandWeightGradients computes the weight gradients [low, high), and stores or applies them. If the range
// starts or ends within a row, it still computes that complete row together with the others. A separate
// pass would read all inputs x for only one row.
func (e *factoredGradExpander) expandWeightGradients(low, high int) {
	in := e.shape.I
	blocks := split.EvenPartition((high-1)/in+1-low/in, maxGradientBlockHeightInTiles*e.gemm.PreferredTreeSumTileRows())
	for i := range blocks.NumParts {
		o, rows := blocks.Part(i)
		o += low / in
		e.packOutputGradients(o, rows)
		for column := 0; column < in; column += gradientBlockColumns {
			width := min(gradientBlockColumns, in-column)
			e.computeBlock(o, rows, column, width)
			e.storeOrApplyBlockInRange(low, high, o*in+column, rows, width)
		}
	}
}

// storeOrApplyBlockInRange stores or applies those elements of the computed gradient block whose indices are
// in [low, high). at is the index of the block's first element in the layer's gradient.
func (e *factoredGradExpander) storeOrApplyBlockInRange(low, high, at, rows, width int) {
	for r := 0; r < rows; {
		row := at + r*e.shape.I
		first, end, count := max(row, low), min(row+width, high), 1
		if end-first == width {
			count = min(rows-r, (high-end)/e.shape.I+1)
		}
		if first < end {
			e.averageThenStoreOrApply(e.gradientBlockSums[r*gradientBlockStride+first-row:], first, count, end-first)
		}
		r += count
	}
}

// packOutputGradients copies the output gradients of some output features, beginning with feature o, to
// e.packedOutputGrads. Each GEMM tile's part becomes contiguous, as [example][tile row].
func (e *factoredGradExpander) packOutputGradients(o, rows int) {
	e.packedOutputGrads = floats.GrownAligned(e.packedOutputGrads, e.numExamples*rows)
	tiles := split.EvenPartition(rows, e.tileRows)
	for q := range tiles.NumParts {
		r, n := tiles.Part(q)
		gemm.PackSubmatrix(e.packedOutputGrads[e.numExamples*r:], n, e.inputAndOutputGradRows[e.shape.I+o+r:], e.exampleRowStride, e.numExamples)
	}
}

// computeBlock computes a block of the weight gradient into gradientBlockSums, one packed panel of the inputs
// at a time. Each tile prefetches a share of the next panel.
func (e *factoredGradExpander) computeBlock(o, rows, column, width int) {
	tiles := split.EvenPartition(rows, e.tileRows)
	share := (4*e.panelWidth + tiles.NumParts - 1) / tiles.NumParts // bytes of the next panel that one tile prefetches per example
	for end := column + width; column < end; {
		i := column % e.panelWidth
		n := min(e.panelWidth-i, end-column)
		x := e.packedInputs[(column-i)*e.numExamples+i:]
		for q := range tiles.NumParts {
			r, count := tiles.Part(q)
			e.treeTileArgs.NextBPrefetchOffset, e.treeTileArgs.NextBPrefetchStride = uintptr(e.numExamples*(4*e.panelWidth+q*share)), uintptr(share)
			e.computeTile((o+r)*e.shape.I+column, e.packedOutputGrads[e.numExamples*r:], count, x, e.panelWidth, e.gradientBlockSums[r*gradientBlockStride+width-(end-column):], n)
		}
		column += n
	}
}

// expandBiasGradients computes the bias gradients of the outputs [low, high), and stores or applies them. It
// treats the biases as one more row of weights, whose inputs are all 1.
func (e *factoredGradExpander) expandBiasGradients(low, high int) {
	for low < high {
		e.packedOutputGrads = floats.GrownAligned(e.packedOutputGrads, e.numExamples*gradientBlockColumns)
		width := min(high-low, gradientBlockColumns)
		for n := range e.numExamples {
			copy(e.packedOutputGrads[n*gradientBlockColumns:][:width], e.inputAndOutputGradRows[n*e.exampleRowStride+e.shape.I+low:])
		}
		at := e.shape.Weights() + low
		e.computeTile(at, e.onesForBiasGradient, 1, e.packedOutputGrads, gradientBlockColumns, e.gradientBlockSums, width)
		e.averageThenStoreOrApply(e.gradientBlockSums, at, 1, width)
		low += width
	}
}

// computeTile computes the GEMM tile c = aᵀ·b of the gradient. at is the gradient index of the tile's
// first element. a is [example][rows], and the rows of b are pitch floats apart. The micro-kernel also
// writes past the last column of c, up to the end of a vector.
func (e *factoredGradExpander) computeTile(at int, a []float32, rows int, b []float32, pitch int, c []float32, width int) {
	e.treeTileArgs = gemm.TreeTile{
		A: unsafe.Pointer(&a[0]), AKStride: uintptr(4 * rows),
		B: unsafe.Pointer(&b[0]), BKStride: uintptr(4 * pitch),
		C: unsafe.Pointer(&c[0]), CRowStride: 4 * gradientBlockStride,
		Leaves: unsafe.Pointer(&e.summationTreeLeaves[0]), NumLeaves: uintptr(len(e.summationTreeLeaves)), PartialSumStack: unsafe.Pointer(&e.summationTreeStack[0]),
		NextBPrefetchOffset: e.treeTileArgs.NextBPrefetchOffset, NextBPrefetchStride: e.treeTileArgs.NextBPrefetchStride,
	}
	// Prefetch the parameters that the tile will update. A row that is computed completely may extend
	// past the parameters of this call, and is then not prefetched.
	if first := at + e.gradientToParamOffset; e.optimizerRule != nil && first >= 0 && first+width <= e.paramEndIndex {
		e.treeTileArgs.PrefetchRowStride = uintptr(4 * e.shape.I)
		e.treeTileArgs.MatricesToPrefetch[0] = unsafe.Pointer(&e.optimizerBlock.Params[first])
		if len(e.optimizerBlock.Slots) > 0 {
			e.treeTileArgs.MatricesToPrefetch[1] = unsafe.Pointer(&e.optimizerBlock.Slots[0][first])
		}
	}
	e.gemm.RunTreeSumTile(&e.treeTileArgs, rows, (width+tensor.MaxVectorFloats-1)&^(tensor.MaxVectorFloats-1))
}

// averageThenStoreOrApply divides count rows of gradient sums by the number of examples. It then stores them
// in gradientDst, or updates the parameters with them. at is the gradient index of the first sum.
func (e *factoredGradExpander) averageThenStoreOrApply(sums []float32, at, count, width int) {
	r, block := &e.divideLoopArgs, unsafe.Pointer(&sums[0])
	*r = elementwise.Rows{X: block, XRowStride: 4 * gradientBlockStride, Y: block, YRowStride: 4 * gradientBlockStride, NumRows: uintptr(count), RowLength: uintptr(width)}
	r.Scalars[0] = float32(e.numExamples)
	if e.optimizerRule == nil {
		r.Y, r.YRowStride = unsafe.Pointer(&e.gradientDst[at-e.firstGradientIndex]), uintptr(4*e.shape.I)
	}
	if !e.scaleDividesByBatchSize {
		r.Apply(elementwise.OpDivide)
	}
	if e.optimizerRule != nil {
		e.optimizerBlock.Rows, e.optimizerBlock.Len, e.optimizerBlock.First, e.optimizerBlock.Grad = count, width, at+e.gradientToParamOffset, sums
		e.optimizerRule.Update(&e.optimizerBlock)
	}
}

// Fix prepares the layer for inference: calls of Forward with few examples and constant weights. Pack
// then also packs weights that exceed the cache. So the micro-kernel can vectorise over the outputs,
// because a single example cannot fill a vector. The results do not change. Call Fix before Pack or
// Share.
func (l *FullyConnected) Fix() { l.plan.PrepareForInference() }
