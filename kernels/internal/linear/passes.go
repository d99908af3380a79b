package linear

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

var (
	tileArgs     = threads.NewLocal[gemm.Tile]()
	treeTileArgs = threads.NewLocal[gemm.TreeTile]()
)

// maxTransposeInputsPerTask is the most input features that one task transposes. It bounds the task's
// scratch memory, and lets several threads share a wide layer even if there are few examples.
const maxTransposeInputsPerTask = 512

// maxOutputTilesPerTask is the most tiles of outputs that one forward task computes. The tiles of a task
// reuse the same cached panel of inputs. More tiles would leave fewer tasks to divide among the threads.
const maxOutputTilesPerTask = 4

// A transposeInputsJob is the thread pool job that fills transposedInputs for the forward pass. Each task
// transposes a range of the input features of 16 examples.
type transposeInputsJob Plan

func (j *transposeInputsJob) Do(th *threads.Thread, task int) {
	l := (*Plan)(j)
	args := &l.args
	e := task / args.inputPartition.NumParts * 16
	i, inputs := args.inputPartition.Part(task % args.inputPartition.NumParts)
	panel := e / l.gemm.TileWidth * l.gemm.TileWidth
	width := gemm.PanelWidth(args.numExamples-panel, l.gemm.TileWidth)
	src, pitch := args.x[e*l.shape.I+i:], l.shape.I
	present := min(16, args.numExamples-e)
	if present < 16 {
		pitch = inputs
		src = th.Space(16 * inputs)
		for r := range present {
			copy(src[r*inputs:][:inputs], args.x[(e+r)*l.shape.I+i:])
		}
		clear(src[present*inputs:])
	}
	l.gemm.TransposeTo(th, 16, inputs, src, pitch, l.transposedInputs[panel*l.shape.I+i*width+e-panel:], width)
}

// A forwardJob is the thread pool job of a fully connected layer's forward pass. Each task computes a
// range of outputs for some panels of examples.
type forwardJob Plan

func (j *forwardJob) Do(th *threads.Thread, task int) {
	l := (*Plan)(j)
	args, s := &l.args, l.shape
	o, outputs := args.outputPartition.Part(task / args.examplePartition.NumParts)
	first, panels := args.examplePartition.Part(task % args.examplePartition.NumParts)
	first *= l.gemm.TileWidth
	last := min(first+panels*l.gemm.TileWidth, args.numExamples)
	space := th.Space(outputs * gemm.PaddedColumns(last-first, l.gemm.TileWidth))
	l.fillBias(space, first, last, o, outputs)
	t := tileArgs.Of(th)
	*t = gemm.Tile{ARowStride: uintptr(4 * s.I), NumKSegments: 1, ClampMin: tensor.NoClampMin}
	tiles := split.EvenPartition(outputs, l.gemm.TileHeight)
	for i := 0; i < s.I; i += split.MaxKBlockSize {
		t.KPerSegment = uintptr(min(split.MaxKBlockSize, s.I-i))
		if i+split.MaxKBlockSize >= s.I {
			t.ClampMin = args.outputClampMin
		}
		for e := first; e < last; e += l.gemm.TileWidth {
			width := gemm.PanelWidth(args.numExamples-e, l.gemm.TileWidth)
			t.BKStride, t.CRowStride, t.AddendRowStride = uintptr(4*width), uintptr(4*width), uintptr(4*width)
			t.B = unsafe.Pointer(&l.transposedInputs[e*s.I+i*width])
			for q := range tiles.NumParts {
				r, rows := tiles.Part(q)
				t.A, t.C = unsafe.Pointer(&args.w[(o+r)*s.I+i]), unsafe.Pointer(&space[(e-first)*outputs+r*width])
				t.Addend = nil
				if i > 0 || args.b != nil {
					t.Addend = t.C
				}
				l.gemm.TileRowMajorPrefetchingA[width/16][rows](t)
			}
		}
	}
	*t = gemm.Tile{}
	for e := first; e < last; e += l.gemm.TileWidth {
		width := gemm.PanelWidth(args.numExamples-e, l.gemm.TileWidth)
		l.gemm.TransposeTo(th, outputs, min(width, args.numExamples-e), space[(e-first)*outputs:], width, args.y[e*s.O+o:], s.O)
	}
}

// fillBias initialises the accumulators in sums with the bias, if the layer has one. It covers the given
// number of outputs from o on, and the examples [first, last).
func (l *Plan) fillBias(sums []float32, first, last, o, outputs int) {
	if l.args.b == nil {
		return
	}
	for e := first; e < last; e += l.gemm.TileWidth {
		width := gemm.PanelWidth(l.args.numExamples-e, l.gemm.TileWidth)
		for r, v := range l.args.b[o:][:outputs] {
			row := sums[(e-first)*outputs+r*width:][:width]
			for i := range row {
				row[i] = v
			}
		}
	}
}

// maxInputPanelsPerTask is the most panels of input features that one backward-data task computes. The
// task reads that much of each weight row at a time. More panels would need more scratch memory for
// packed weights.
const maxInputPanelsPerTask = 8

// maxExampleTilesUnpackedWeights is the most tiles of examples for which the backward-data pass reads the
// weights in place. Packing the weights is faster only if more tiles reuse them.
const maxExampleTilesUnpackedWeights = 2

// backwardDataScratchFloats returns the scratch memory of a backward-data task. It holds one K block of packed
// weight panels, and the sums of the last, partial panel.
func (l *Plan) backwardDataScratchFloats() int {
	return (split.MaxKBlockSize*l.args.inputPartition.MaxPartLength() + l.args.examplePartition.MaxPartLength()) * l.gemm.TileWidth
}

// A backwardDataJob is the thread pool job of BackwardData. Each task computes the gradients of some
// panels of input features, for a range of examples.
type backwardDataJob Plan

func (j *backwardDataJob) Do(th *threads.Thread, task int) {
	l := (*Plan)(j)
	args, cols := &l.args, l.gemm.TileWidth
	first, panels := args.inputPartition.Part(task / args.examplePartition.NumParts)
	n, examples := args.examplePartition.Part(task % args.examplePartition.NumParts)
	space := th.Space(l.backwardDataScratchFloats())
	t := tileArgs.Of(th)
	*t = gemm.Tile{ARowStride: uintptr(4 * l.shape.O), NumKSegments: 1, ClampMin: tensor.NoClampMin, CRowStride: uintptr(4 * l.shape.I)}
	whole := min(panels, l.shape.I/cols-first)
	for o := 0; o < l.shape.O && whole > 0; o += split.MaxKBlockSize {
		rows, i := min(split.MaxKBlockSize, l.shape.O-o), first*cols
		b, bStep, panel := unsafe.Pointer(&args.w[o*l.shape.I+i]), 4*l.shape.I, 4*cols
		if examples > maxExampleTilesUnpackedWeights*l.gemm.TileHeight && !l.weightsFitCache() {
			l.gemm.PackPanels(th, gemm.PanelGather{
				Src: b, SrcRowStride: uintptr(bStep), Dst: unsafe.Pointer(&space[0]), DstPanelStride: uintptr(4 * rows * cols),
				NumRows: uintptr(rows), NumPanels: uintptr(whole), PanelColumnsDiv16: uintptr(cols / 16),
			})
			b, bStep, panel = unsafe.Pointer(&space[0]), 4*cols, 4*rows*cols
		}
		l.prefetchWeights(t, o, i, whole, examples)
		for q := range whole {
			t.B, t.BKStride = unsafe.Add(b, q*panel), uintptr(bStep)
			t.C = unsafe.Pointer(&args.gx[n*l.shape.I+i+q*cols])
			l.accumulateInputGradientTiles(t, n, examples, o, cols)
		}
	}
	if whole < panels {
		l.backwardDataRemainder(t, space, n, examples, (first+whole)*cols)
	}
	*t = gemm.Tile{}
}

// prefetchWeights makes the micro-kernels prefetch the next block of weights, while they work on the
// block at output o and input i. A block consists of short parts of many rows, which the hardware
// prefetcher misses.
func (l *Plan) prefetchWeights(t *gemm.Tile, o, i, panels, examples int) {
	width := panels * l.gemm.TileWidth
	iterations := panels * split.EvenPartition(examples, l.gemm.TileHeight).NumParts * l.gemm.NumUnrolledIterations(min(split.MaxKBlockSize, l.shape.O-o))
	if o += split.MaxKBlockSize; o >= l.shape.O {
		o, i = 0, i+width
	}
	if !l.weightsFitCache() && i < l.shape.I {
		t.PrefetchStreams[0].SetFeatureMaps(tensor.Maps{V: l.args.w[o*l.shape.I+i:], Pitch: l.shape.I}, min(split.MaxKBlockSize, l.shape.O-o), min(width, l.shape.I-i), iterations)
	}
}

// accumulateInputGradientTiles adds one K block of the layer's outputs, beginning at output o, to one panel of the
// input gradient. It covers the given number of examples, beginning with example n.
func (l *Plan) accumulateInputGradientTiles(t *gemm.Tile, n, examples, o, width int) {
	t.KPerSegment = uintptr(min(split.MaxKBlockSize, l.shape.O-o))
	t.AddendRowStride = t.CRowStride
	c := t.C
	tiles := split.EvenPartition(examples, l.gemm.TileHeight)
	for q := range tiles.NumParts {
		r, rows := tiles.Part(q)
		t.A, t.C = unsafe.Pointer(&l.args.gy[(n+r)*l.shape.O+o]), unsafe.Add(c, r*int(t.CRowStride))
		t.Addend = nil
		if o > 0 {
			t.Addend = t.C
		}
		t.RunTiles(l.gemm, l.gemm.TileRowMajorA[width/16][rows], 1, nil)
	}
}

// backwardDataRemainder computes the gradients of the last input features, from i on, which do not fill a
// panel.
func (l *Plan) backwardDataRemainder(t *gemm.Tile, space []float32, n, examples, i int) {
	s, present := l.shape, l.shape.I-i
	width := gemm.PanelWidth(present, l.gemm.TileWidth)
	b, c := space[:split.MaxKBlockSize*width], space[split.MaxKBlockSize*width:]
	for o := 0; o < s.O; o += split.MaxKBlockSize {
		for k := range min(split.MaxKBlockSize, s.O-o) {
			row := b[k*width:][:width]
			clear(row[copy(row, l.args.w[(o+k)*s.I+i:][:present]):])
		}
		t.B, t.BKStride = unsafe.Pointer(&b[0]), uintptr(4*width)
		t.C, t.CRowStride = unsafe.Pointer(&c[0]), uintptr(4*width)
		l.accumulateInputGradientTiles(t, n, examples, o, width)
	}
	for r := range examples {
		copy(l.args.gx[(n+r)*s.I+i:][:present], c[r*width:])
	}
}
