// Package linear computes fully connected layers with the micro-kernels of package gemm. It reads large
// weight matrices in place, without packing them.
//
// Start with Plan in linear.go, which also has the backward-weights pass. passes.go has the tasks of the
// forward and backward-data passes. To run the tests: go test ./kernels -run FullyConnected
package linear

import (
	"fmt"
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/direct"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A Plan computes one fully connected layer, as kernels.FullyConnected describes it. Each of the three
// passes is a GEMM. A Plan is not safe for concurrent use.
type Plan struct {
	shape                    Shape
	gemm                     *gemm.Kernels
	packedWeightsForwardPlan *direct.Correlation // forward pass with packed weights, for small layers and inference; else nil
	paddedBias               []float32           // the bias, padded for the vector loads of packedWeightsForwardPlan
	transposedInputs         []float32           // x transposed into panels [n/cols][I][cols], padded with zero examples
	// packedInputsForWeightGrad is a copy of the layer's input x for the weight gradient, as
	// [column chunk][example][column]. It is used only if the rows of x would
	// evict each other from the cache.
	packedInputsForWeightGrad []float32
	remainderInputsAndBiasOne []float32       // [n][16]: each example's last I mod 16 inputs, then a 1 for the bias
	summationTreeLeaves       []gemm.TreeLeaf // the summation tree over the examples, for BackwardWeights
	args                      callArgs
}

// Shape is the shape of a fully connected layer with I inputs and O outputs. Its weights are [O][I].
type Shape struct{ I, O int }

func (s Shape) NumWeights() int { return s.I * s.O }

// callArgs holds the arguments of the running Forward, BackwardData or BackwardWeights call.
type callArgs struct {
	numExamples    int
	x, w, b, y     []float32
	gy, gx         []float32
	outputClampMin float32
	microBatchCuts []int
	gw, gb         []float32
	// These partitions divide the layer's outputs, its inputs and the examples among the tasks.
	outputPartition, inputPartition, examplePartition split.Partition
}

func New(s Shape) *Plan {
	l := &Plan{shape: s, gemm: gemm.Active()}
	if s.O >= 16 && l.weightsFitCache() {
		l.packedWeightsForwardPlan = direct.NewLinear(s.I, s.O)
	}
	return l
}

// maxWeightsFittingCache is the size up to which a weight matrix counts as small: a quarter of an L2 cache.
// Small weights are packed for the forward pass. Packing larger weights in every step would cost another
// pass over memory.
const maxWeightsFittingCache = 64 << 10

// weightsFitCache reports whether the weights, and the other operands of the backward passes, stay in the
// cache. If so, reading the operands in place is faster than packing them.
func (l *Plan) weightsFitCache() bool { return l.shape.NumWeights() <= maxWeightsFittingCache }

func (l *Plan) MemoryBytes(numExamples int) int {
	floats := l.packedInputFloats(numExamples) + 16*numExamples
	if l.packedWeightsForwardPlan != nil {
		return 4 * (floats + l.packedWeightsForwardPlan.PackedWeightFloats())
	}
	return 4 * (floats + l.shape.I*gemm.PaddedColumns(numExamples, l.gemm.TileWidth))
}

func (l *Plan) PackWeights(p *threads.Pool, w []float32) {
	tensor.CheckLength("FullyConnected.Pack", "w", len(w), l.shape.NumWeights())
	if l.packedWeightsForwardPlan != nil {
		l.packedWeightsForwardPlan.Pack(p, w)
	}
}

// Forward computes the layer's output y = x·wᵀ + b for n examples. Unless the weights are packed, the
// rows of the GEMM tiles are the rows of w, and the columns of the tiles are the examples.
func (l *Plan) Forward(p *threads.Pool, n int, x, w, b []float32, relu bool, y []float32) {
	const op = "FullyConnected.Forward"
	tensor.CheckLength(op, "x", len(x), n*l.shape.I)
	tensor.CheckLength(op, "w", len(w), l.shape.NumWeights())
	tensor.CheckLength(op, "y", len(y), n*l.shape.O)
	if b != nil {
		tensor.CheckLength(op, "b", len(b), l.shape.O)
	}
	if n == 0 {
		return
	}

	if l.packedWeightsForwardPlan != nil {
		e := tensor.Epilogue{Bias: tensor.PadBias(&l.paddedBias, l.shape.O, b, false), ClampMin: tensor.ClampMinFor(relu)}
		l.packedWeightsForwardPlan.Run(p, n, strips.ConvInput{Maps: tensor.Maps{V: x, Pitch: l.shape.I}}, e, strips.ConvOutput{Maps: tensor.Maps{V: y, Pitch: l.shape.O}})
		return
	}
	l.args = callArgs{numExamples: n, x: x, w: w, b: b, y: y, outputClampMin: tensor.ClampMinFor(relu)}
	args := &l.args
	l.transposedInputs = floats.GrownAligned(l.transposedInputs, gemm.PaddedColumns(args.numExamples, l.gemm.TileWidth)*l.shape.I)
	p.Reserve(max(16*maxTransposeInputsPerTask, maxOutputTilesPerTask*gemm.MaxTileHeight*gemm.PaddedColumns(args.numExamples, l.gemm.TileWidth)))
	args.inputPartition = split.EvenPartition(l.shape.I, maxTransposeInputsPerTask)
	args.examplePartition = split.EvenPartition(gemm.PaddedColumns(args.numExamples, 16)/16, 1)
	p.Run(args.examplePartition.NumParts*args.inputPartition.NumParts, (*transposeInputsJob)(l))

	tiles := (l.shape.O + l.gemm.TileHeight - 1) / l.gemm.TileHeight
	group := min(maxOutputTilesPerTask, max(1, tiles/(4*p.Threads())))
	args.outputPartition = split.EvenPartition(l.shape.O, l.gemm.TileHeight*group)
	panels := (args.numExamples + l.gemm.TileWidth - 1) / l.gemm.TileWidth
	args.examplePartition = split.Partition{NumItems: panels, NumParts: p.Parts(args.outputPartition.NumParts, panels)}
	p.Run(args.outputPartition.NumParts*args.examplePartition.NumParts, (*forwardJob)(l))
	l.args = callArgs{}
}

// BackwardData computes the input gradient gx = gy·w for n examples. The rows of the GEMM tiles are the
// examples, and the columns of the tiles are the columns of w.
func (l *Plan) BackwardData(p *threads.Pool, n int, gy, w, gx []float32) {
	const op = "FullyConnected.BackwardData"
	tensor.CheckLength(op, "gy", len(gy), n*l.shape.O)
	tensor.CheckLength(op, "w", len(w), l.shape.NumWeights())
	tensor.CheckLength(op, "gx", len(gx), n*l.shape.I)
	if n == 0 {
		return
	}
	l.args = callArgs{numExamples: n, gy: gy, w: w, gx: gx}
	args := &l.args
	panels := (l.shape.I + l.gemm.TileWidth - 1) / l.gemm.TileWidth
	args.inputPartition = split.EvenPartition(panels, max(1, min(maxInputPanelsPerTask, panels/(4*p.Threads()))))
	tiles := (args.numExamples + l.gemm.TileHeight - 1) / l.gemm.TileHeight
	args.examplePartition = split.EvenPartition(args.numExamples, l.gemm.TileHeight*((tiles+p.Parts(args.inputPartition.NumParts, tiles)-1)/p.Parts(args.inputPartition.NumParts, tiles)))
	p.Reserve(l.backwardDataScratchFloats())
	p.Run(args.inputPartition.NumParts*args.examplePartition.NumParts, (*backwardDataJob)(l))
	l.args = callArgs{}
}

// BackwardWeights computes the gradients of the weights and the bias. Each task handles a range of the
// layer's outputs.
func (l *Plan) BackwardWeights(p *threads.Pool, x, gy []float32, cuts []int, gw, gb []float32) {
	const op = "FullyConnected.BackwardWeights"
	n := tensor.CheckedBatchSize(op, cuts)
	tensor.CheckLength(op, "x", len(x), n*l.shape.I)
	tensor.CheckLength(op, "gy", len(gy), n*l.shape.O)
	tensor.CheckLength(op, "gw", len(gw), l.shape.NumWeights())
	if gb != nil {
		tensor.CheckLength(op, "gb", len(gb), l.shape.O)
	}
	l.args = callArgs{numExamples: n, x: x, gy: gy, microBatchCuts: cuts, gw: gw, gb: gb}
	args := &l.args
	l.packRemainderInputsAndBiasOne()
	if l.packedInputFloats(args.numExamples) > 0 {
		l.packedInputsForWeightGrad = floats.GrownAligned(l.packedInputsForWeightGrad, l.packedInputFloats(args.numExamples))
		p.Run((l.shape.I+weightGradChunkColumns(args.numExamples)-1)/weightGradChunkColumns(args.numExamples), (*packWeightGradInputsJob)(l))
	}
	l.summationTreeLeaves = gemm.SummationTreeLeaves(l.summationTreeLeaves, args.microBatchCuts)
	rows := l.gemm.TileHeight * max(1, min(8, l.shape.O/l.gemm.TileHeight/(4*p.Threads())))
	args.outputPartition = split.EvenPartition(l.shape.O, rows)
	p.Reserve(l.backwardWeightsScratchFloats())
	p.Run(args.outputPartition.NumParts, (*backwardWeightsJob)(l))
	l.args = callArgs{}
}

// maxInferencePackedWeights is the size of the largest weight matrix that PrepareForInference packs. A
// packed copy of a larger matrix would cost too much memory.
const maxInferencePackedWeights = 4 << 20

func (l *Plan) PrepareForInference() {
	if l.shape.O >= 16 && l.shape.NumWeights() <= maxInferencePackedWeights {
		l.packedWeightsForwardPlan = direct.NewLinear(l.shape.I, l.shape.O)
	}
}

func (l *Plan) ShareWeights(from *Plan) {
	if l.shape != from.shape {
		panic(fmt.Sprintf("kernels: FullyConnected.Share: %+v cannot use the weights of %+v", l.shape, from.shape))
	}
	if l.packedWeightsForwardPlan != nil {
		l.packedWeightsForwardPlan.ShareWeights(from.packedWeightsForwardPlan)
	}
}

// weightGradChunkColumns returns how many columns of the weight gradient one micro-kernel call computes, for
// a batch of n examples. The result is a multiple of 16. Long chunks write memory efficiently, but the inputs
// of a chunk must stay in the core's cache. With many examples the chunk is short, because Go cannot preempt
// an assembly call.
func weightGradChunkColumns(n int) int {
	return max(16, min(max(targetInputFloatsPerGradChunk/n, min(128, maxProductsPerGradChunkRow/n)), 2048)&^15)
}

const (
	targetInputFloatsPerGradChunk = 16 << 10  // inputs of one chunk of columns, over all examples, that should stay in the cache
	maxProductsPerGradChunkRow    = 256 << 10 // limits one call's products for each gradient row, which take about 30 µs
)

// minNonTemporalWeightGradFloats is the size of the smallest weight gradient that is written with
// non-temporal stores. A gradient of this size would be evicted from the cache before it is read.
const minNonTemporalWeightGradFloats = 4 << 20

// backwardWeightsScratchFloats returns the scratch memory of a backward-weights task. It holds the task's packed
// output gradients, a tile for the last columns, and the stack of the summation tree.
func (l *Plan) backwardWeightsScratchFloats() int {
	return l.args.numExamples*l.args.outputPartition.MaxPartLength() + 16*l.gemm.TileHeight + gemm.SummationStackFloats(l.args.microBatchCuts, l.gemm)
}

// packedInputFloats returns the size of packedInputsForWeightGrad for n examples, or 0 if the rows of x are
// read in place. Packing is needed only if the rows are a multiple of 4 KiB apart, because they then compete
// for one or two sets of the L1 cache.
func (l *Plan) packedInputFloats(n int) int {
	if l.shape.I%1024 != 0 {
		return 0
	}
	return n * l.shape.I
}

// A packWeightGradInputsJob is the thread pool job that fills packedInputsForWeightGrad for the
// backward-weights pass. Each task packs one chunk of the input columns of all examples.
type packWeightGradInputsJob Plan

func (j *packWeightGradInputsJob) Do(_ *threads.Thread, task int) {
	l := (*Plan)(j)
	chunk := weightGradChunkColumns(l.args.numExamples)
	i := task * chunk
	width := min(chunk, l.shape.I-i)
	dst := l.packedInputsForWeightGrad[l.args.numExamples*i:]
	for n := range l.args.numExamples {
		copy(dst[n*width:][:width], l.args.x[n*l.shape.I+i:])
	}
}

// packRemainderInputsAndBiasOne fills remainderInputsAndBiasOne with the last I mod 16 inputs of each
// example, followed by a 1. So one more tile yields the last columns of the weight gradient, and the
// bias gradient.
func (l *Plan) packRemainderInputsAndBiasOne() {
	l.remainderInputsAndBiasOne = floats.GrownAligned(l.remainderInputsAndBiasOne, 16*l.args.numExamples)
	clear(l.remainderInputsAndBiasOne)
	whole := l.shape.I &^ 15
	for n := range l.args.numExamples {
		row := l.remainderInputsAndBiasOne[16*n:][:16]
		row[copy(row, l.args.x[n*l.shape.I+whole:(n+1)*l.shape.I])] = 1
	}
}

// A backwardWeightsJob is the thread pool job of BackwardWeights. Each task computes the weight and bias
// gradients of a range of outputs.
type backwardWeightsJob Plan

func (j *backwardWeightsJob) Do(th *threads.Thread, task int) {
	l := (*Plan)(j)
	args, s := &l.args, l.shape
	o, outputs := args.outputPartition.Part(task)
	tiles := split.EvenPartition(outputs, l.gemm.PreferredTreeSumTileRows())
	space := th.Space(l.backwardWeightsScratchFloats())
	gy, space := space[:args.numExamples*outputs], space[args.numExamples*outputs:]
	last, stack := space[:16*l.gemm.TileHeight], space[16*l.gemm.TileHeight:]
	for q := 0; q < tiles.NumParts && !l.weightsFitCache(); q++ {
		r, rows := tiles.Part(q)
		gemm.PackSubmatrix(gy[args.numExamples*r:], rows, args.gy[o+r:], s.O, args.numExamples)
	}
	t := treeTileArgs.Of(th)
	stream := uintptr(0)
	if len(args.gw) >= minNonTemporalWeightGradFloats && uintptr(unsafe.Pointer(&args.gw[0]))%floats.Alignment == 0 && s.I%16 == 0 {
		stream = 1
	}
	whole, chunk := s.I&^15, weightGradChunkColumns(args.numExamples)
	for i := 0; i < whole; i += chunk {
		width := min(chunk, whole-i)
		b, bStep := &args.x[i], s.I
		if l.packedInputFloats(args.numExamples) > 0 {
			b, bStep = &l.packedInputsForWeightGrad[args.numExamples*i], width
		}
		for q := range tiles.NumParts {
			r, rows := tiles.Part(q)
			l.initWeightGradTile(t, gy, o, r, rows, stack)
			t.B, t.BKStride, t.UsesNonTemporalStores = unsafe.Pointer(b), uintptr(4*bStep), stream
			t.C, t.CRowStride = unsafe.Pointer(&args.gw[(o+r)*s.I+i]), uintptr(4*s.I)
			l.gemm.RunTreeSumTile(t, rows, width)
		}
	}
	for q := range tiles.NumParts {
		r, rows := tiles.Part(q)
		l.initWeightGradTile(t, gy, o, r, rows, stack)
		t.B, t.BKStride = unsafe.Pointer(&l.remainderInputsAndBiasOne[0]), 4*16
		t.C, t.CRowStride = unsafe.Pointer(&last[0]), 4*16
		l.gemm.RunTreeSumTile(t, rows, 16)
		for i := range rows {
			left := copy(args.gw[(o+r+i)*s.I+whole:(o+r+i+1)*s.I], last[16*i:])
			if args.gb != nil {
				args.gb[o+r+i] = last[16*i+left]
			}
		}
	}
	*t = gemm.TreeTile{}
}

// initWeightGradTile points t at the output gradients of one tile. The task begins at output o, and the
// tile begins at row r of the task. If the weights fit the cache, the tile reads the output gradients in
// place. Otherwise it reads the task's packed copy gy, which is [n][rows] for each tile.
func (l *Plan) initWeightGradTile(t *gemm.TreeTile, gy []float32, o, r, rows int, stack []float32) {
	a, pitch := &gy[l.args.numExamples*r], rows
	if l.weightsFitCache() {
		a, pitch = &l.args.gy[o+r], l.shape.O
	}
	*t = gemm.TreeTile{
		A: unsafe.Pointer(a), AKStride: uintptr(4 * pitch),
		Leaves: unsafe.Pointer(&l.summationTreeLeaves[0]), NumLeaves: uintptr(len(l.summationTreeLeaves)), PartialSumStack: unsafe.Pointer(&stack[0]),
	}
}
