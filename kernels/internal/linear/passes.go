package linear

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

var (
	linearTiles = threads.NewLocal[gemm.Tile]()
	linearTrees = threads.NewLocal[gemm.TreeTile]()
)

// transposeChunk is how many inputs a task transposes at most.
const transposeChunk = 512

// groupTiles is how many tiles of outputs a task computes together, so that they share the
// panel of x in the cache.
const groupTiles = 4

// A transposeJob copies some inputs of 16 examples to xt per task.
type transposeJob Plan

func (j *transposeJob) Do(th *threads.Thread, task int) {
	l := (*Plan)(j)
	call := &l.call
	e := task / call.inputs.Parts * 16
	i, inputs := call.inputs.Part(task % call.inputs.Parts)
	panel := e / l.gemm.Cols * l.gemm.Cols
	width := gemm.PanelWidth(call.n-panel, l.gemm.Cols)
	src, pitch := call.x[e*l.s.I+i:], l.s.I
	present := min(16, call.n-e)
	if present < 16 {
		pitch = inputs
		src = th.Space(16 * inputs)
		for r := range present {
			copy(src[r*inputs:][:inputs], call.x[(e+r)*l.s.I+i:])
		}
		clear(src[present*inputs:])
	}
	l.gemm.TransposeTo(th, 16, inputs, src, pitch, l.xt[panel*l.s.I+i*width+e-panel:], width)
}

// A forwardJob computes a group of outputs for some panels of examples per task.
type forwardJob Plan

func (j *forwardJob) Do(th *threads.Thread, task int) {
	l := (*Plan)(j)
	call, s := &l.call, l.s
	o, outputs := call.outputs.Part(task / call.examples.Parts)
	first, panels := call.examples.Part(task % call.examples.Parts)
	first *= l.gemm.Cols
	last := min(first+panels*l.gemm.Cols, call.n)
	space := th.Space(outputs * gemm.Padded(last-first, l.gemm.Cols))
	l.fillBias(space, first, last, o, outputs)
	t := linearTiles.Of(th)
	*t = gemm.Tile{ARow: uintptr(4 * s.I), Segs: 1, Low: tensor.NoLow}
	tiles := split.Even(outputs, l.gemm.Rows)
	for i := 0; i < s.I; i += split.Piece {
		t.K = uintptr(min(split.Piece, s.I-i))
		if i+split.Piece >= s.I {
			t.Low = call.low
		}
		for e := first; e < last; e += l.gemm.Cols {
			width := gemm.PanelWidth(call.n-e, l.gemm.Cols)
			t.BStep, t.CRow, t.InitRow = uintptr(4*width), uintptr(4*width), uintptr(4*width)
			t.B = unsafe.Pointer(&l.xt[e*s.I+i*width])
			for q := range tiles.Parts {
				r, rows := tiles.Part(q)
				t.A, t.C = unsafe.Pointer(&call.w[(o+r)*s.I+i]), unsafe.Pointer(&space[(e-first)*outputs+r*width])
				t.Init = nil
				if i > 0 || call.b != nil {
					t.Init = t.C
				}
				l.gemm.TileLongRows[width/16][rows](t)
			}
		}
	}
	*t = gemm.Tile{}
	for e := first; e < last; e += l.gemm.Cols {
		width := gemm.PanelWidth(call.n-e, l.gemm.Cols)
		l.gemm.TransposeTo(th, outputs, min(width, call.n-e), space[(e-first)*outputs:], width, call.y[e*s.O+o:], s.O)
	}
}

// fillBias sets the sums of some outputs of examples first to last−1 to the bias.
func (l *Plan) fillBias(sums []float32, first, last, o, outputs int) {
	if l.call.b == nil {
		return
	}
	for e := first; e < last; e += l.gemm.Cols {
		width := gemm.PanelWidth(l.call.n-e, l.gemm.Cols)
		for r, v := range l.call.b[o:][:outputs] {
			row := sums[(e-first)*outputs+r*width:][:width]
			for i := range row {
				row[i] = v
			}
		}
	}
}

// dataPanels is how many panels of inputs a task has at most. It reads that much of each row
// of w at a time.
const dataPanels = 8

// fewExamples is up to how many tiles of examples read w in place. A copy pays only if more of
// them use it.
const fewExamples = 2

// dataSpace returns the scratch floats of a dataJob: for a piece of w's panels, and for
// the sums of the last panel.
func (l *Plan) dataSpace() int {
	return (split.Piece*l.call.inputs.Longest() + l.call.examples.Longest()) * l.gemm.Cols
}

// A dataJob computes some panels of inputs for some examples per task.
type dataJob Plan

func (j *dataJob) Do(th *threads.Thread, task int) {
	l := (*Plan)(j)
	call, cols := &l.call, l.gemm.Cols
	first, panels := call.inputs.Part(task / call.examples.Parts)
	n, examples := call.examples.Part(task % call.examples.Parts)
	space := th.Space(l.dataSpace())
	t := linearTiles.Of(th)
	*t = gemm.Tile{ARow: uintptr(4 * l.s.O), Segs: 1, Low: tensor.NoLow, CRow: uintptr(4 * l.s.I)}
	whole := min(panels, l.s.I/cols-first)
	for o := 0; o < l.s.O && whole > 0; o += split.Piece {
		rows, i := min(split.Piece, l.s.O-o), first*cols
		b, bStep, panel := unsafe.Pointer(&call.w[o*l.s.I+i]), 4*l.s.I, 4*cols
		if examples > fewExamples*l.gemm.Rows && !l.few() {
			l.gemm.Pack(th, gemm.PanelGather{
				Src: b, SrcRow: uintptr(bStep), Dst: unsafe.Pointer(&space[0]), DstPanel: uintptr(4 * rows * cols),
				Rows: uintptr(rows), Panels: uintptr(whole), Width: uintptr(cols / 16),
			})
			b, bStep, panel = unsafe.Pointer(&space[0]), 4*cols, 4*rows*cols
		}
		l.prefetchWeights(t, o, i, whole, examples)
		for q := range whole {
			t.B, t.BStep = unsafe.Add(b, q*panel), uintptr(bStep)
			t.C = unsafe.Pointer(&call.gx[n*l.s.I+i+q*cols])
			l.dataTiles(t, n, examples, o, cols)
		}
	}
	if whole < panels {
		l.lastInputs(t, space, n, examples, (first+whole)*cols)
	}
	*t = gemm.Tile{}
}

// prefetchWeights makes the tiles of some panels from output o and input i on fetch the weights that
// follow. They are short parts of many rows, which the processor does not foresee.
func (l *Plan) prefetchWeights(t *gemm.Tile, o, i, panels, examples int) {
	width := panels * l.gemm.Cols
	iterations := panels * split.Even(examples, l.gemm.Rows).Parts * l.gemm.Iterations(min(split.Piece, l.s.O-o))
	if o += split.Piece; o >= l.s.O {
		o, i = 0, i+width
	}
	if !l.few() && i < l.s.I {
		t.Fetch[0].Maps(tensor.Maps{V: l.call.w[o*l.s.I+i:], Pitch: l.s.I}, min(split.Piece, l.s.O-o), min(width, l.s.I-i), iterations)
	}
}

// dataTiles adds the products of a piece of outputs from o on to the sums of
// examples from n on.
func (l *Plan) dataTiles(t *gemm.Tile, n, examples, o, width int) {
	t.K = uintptr(min(split.Piece, l.s.O-o))
	t.InitRow = t.CRow
	c := t.C
	tiles := split.Even(examples, l.gemm.Rows)
	for q := range tiles.Parts {
		r, rows := tiles.Part(q)
		t.A, t.C = unsafe.Pointer(&l.call.gy[(n+r)*l.s.O+o]), unsafe.Add(c, r*int(t.CRow))
		t.Init = nil
		if o > 0 {
			t.Init = t.C
		}
		t.Run(l.gemm, l.gemm.TileRows[width/16][rows], 1, nil)
	}
}

// lastInputs computes the inputs from i on, which are fewer than a panel is wide.
func (l *Plan) lastInputs(t *gemm.Tile, space []float32, n, examples, i int) {
	s, present := l.s, l.s.I-i
	width := gemm.PanelWidth(present, l.gemm.Cols)
	b, c := space[:split.Piece*width], space[split.Piece*width:]
	for o := 0; o < s.O; o += split.Piece {
		for k := range min(split.Piece, s.O-o) {
			row := b[k*width:][:width]
			clear(row[copy(row, l.call.w[(o+k)*s.I+i:][:present]):])
		}
		t.B, t.BStep = unsafe.Pointer(&b[0]), uintptr(4*width)
		t.C, t.CRow = unsafe.Pointer(&c[0]), uintptr(4*width)
		l.dataTiles(t, n, examples, o, width)
	}
	for r := range examples {
		copy(l.call.gx[(n+r)*s.I+i:][:present], c[r*width:])
	}
}
