// Package linear computes fully connected layers. It reads large weights in place.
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

// A Plan computes one layer, as kernels.FullyConnected describes it. Each direction is a GEMM.
type Plan struct {
	s      Shape
	gemm   *gemm.Kernels
	small  *direct.Correlation // Forward with packed weights, if these fit into a cache or are fixed; else nil
	bias   []float32           // padded for small
	xt     []float32           // x in panels [n/cols][I][cols], zeros for missing examples
	packed []float32           // x in chunks [I/chunk][n][chunk] if its rows would evict each other from the cache
	tail   []float32           // [n][16]: the rest of x's rows after whole 16s, then a one
	leaves []gemm.TreeLeaf     // of BackwardWeights' examples
	call   arguments
}

// Shape is the shape of a layer, whose weights are [O][I].
type Shape struct{ I, O int }

func (s Shape) Weights() int { return s.I * s.O }

// arguments are those of the current call.
type arguments struct {
	n          int
	x, w, b, y []float32
	gy, gx     []float32
	low        float32
	cuts       []int
	gw, gb     []float32
	// How the work is divided into tasks.
	outputs, inputs, examples split.Partition
}

func New(s Shape) *Plan {
	l := &Plan{s: s, gemm: gemm.Active()}
	if s.O >= 16 && l.few() {
		l.small = direct.NewLinear(s.I, s.O)
	}
	return l
}

// smallWeights is how many weights are packed at most: a quarter of a second-level cache.
const smallWeights = 64 << 10

// few reports whether the weights, and all that the backward passes read with them, stay in a
// cache. Then reading them in place takes less time than copying them.
func (l *Plan) few() bool { return l.s.Weights() <= smallWeights }

func (l *Plan) Bytes(n int) int {
	floats := l.packedFloats(n) + 16*n
	if l.small != nil {
		return 4 * (floats + l.small.Floats())
	}
	return 4 * (floats + l.s.I*gemm.Padded(n, l.gemm.Cols))
}

func (l *Plan) Pack(p *threads.Pool, w []float32) {
	tensor.Length("FullyConnected.Pack", "w", len(w), l.s.Weights())
	if l.small != nil {
		l.small.Pack(p, w)
	}
}

// Forward is a GEMM. w's rows are the rows of its tiles, and examples are their columns.
func (l *Plan) Forward(p *threads.Pool, n int, x, w, b []float32, relu bool, y []float32) {
	const op = "FullyConnected.Forward"
	tensor.Length(op, "x", len(x), n*l.s.I)
	tensor.Length(op, "w", len(w), l.s.Weights())
	tensor.Length(op, "y", len(y), n*l.s.O)
	if b != nil {
		tensor.Length(op, "b", len(b), l.s.O)
	}
	if n == 0 {
		return
	}

	if l.small != nil {
		e := tensor.Epilogue{Bias: tensor.PadBias(&l.bias, l.s.O, b, false), Low: tensor.LowOf(relu)}
		l.small.Run(p, n, strips.Input{Maps: tensor.Maps{V: x, Pitch: l.s.I}}, e, strips.Sink{Maps: tensor.Maps{V: y, Pitch: l.s.O}})
		return
	}
	l.call = arguments{n: n, x: x, w: w, b: b, y: y, low: tensor.LowOf(relu)}
	call := &l.call
	l.xt = floats.GrownAligned(l.xt, gemm.Padded(call.n, l.gemm.Cols)*l.s.I)
	p.Reserve(max(16*transposeChunk, groupTiles*gemm.MaxRows*gemm.Padded(call.n, l.gemm.Cols)))
	call.inputs = split.Even(l.s.I, transposeChunk)
	call.examples = split.Even(gemm.Padded(call.n, 16)/16, 1)
	p.Run(call.examples.Parts*call.inputs.Parts, (*transposeJob)(l))

	tiles := (l.s.O + l.gemm.Rows - 1) / l.gemm.Rows
	group := min(groupTiles, max(1, tiles/(4*p.Threads())))
	call.outputs = split.Even(l.s.O, l.gemm.Rows*group)
	panels := (call.n + l.gemm.Cols - 1) / l.gemm.Cols
	call.examples = split.Partition{N: panels, Parts: p.Parts(call.outputs.Parts, panels)}
	p.Run(call.outputs.Parts*call.examples.Parts, (*forwardJob)(l))
	l.call = arguments{}
}

// BackwardData is a GEMM. gy's rows are the rows of its tiles, and w's columns are their columns.
func (l *Plan) BackwardData(p *threads.Pool, n int, gy, w, gx []float32) {
	const op = "FullyConnected.BackwardData"
	tensor.Length(op, "gy", len(gy), n*l.s.O)
	tensor.Length(op, "w", len(w), l.s.Weights())
	tensor.Length(op, "gx", len(gx), n*l.s.I)
	if n == 0 {
		return
	}
	l.call = arguments{n: n, gy: gy, w: w, gx: gx}
	call := &l.call
	panels := (l.s.I + l.gemm.Cols - 1) / l.gemm.Cols
	call.inputs = split.Even(panels, max(1, min(dataPanels, panels/(4*p.Threads()))))
	tiles := (call.n + l.gemm.Rows - 1) / l.gemm.Rows
	call.examples = split.Even(call.n, l.gemm.Rows*((tiles+p.Parts(call.inputs.Parts, tiles)-1)/p.Parts(call.inputs.Parts, tiles)))
	p.Reserve(l.dataSpace())
	p.Run(call.inputs.Parts*call.examples.Parts, (*dataJob)(l))
	l.call = arguments{}
}

// BackwardWeights computes the gradients of the weights and the bias, some outputs per task.
func (l *Plan) BackwardWeights(p *threads.Pool, x, gy []float32, cuts []int, gw, gb []float32) {
	const op = "FullyConnected.BackwardWeights"
	n := tensor.LastCut(op, cuts)
	tensor.Length(op, "x", len(x), n*l.s.I)
	tensor.Length(op, "gy", len(gy), n*l.s.O)
	tensor.Length(op, "gw", len(gw), l.s.Weights())
	if gb != nil {
		tensor.Length(op, "gb", len(gb), l.s.O)
	}
	l.call = arguments{n: n, x: x, gy: gy, cuts: cuts, gw: gw, gb: gb}
	call := &l.call
	l.makeTail()
	if l.packedFloats(call.n) > 0 {
		l.packed = floats.GrownAligned(l.packed, l.packedFloats(call.n))
		p.Run((l.s.I+treeChunk(call.n)-1)/treeChunk(call.n), (*chunkJob)(l))
	}
	l.leaves = gemm.TreeLeaves(l.leaves, call.cuts)
	rows := l.gemm.Rows * max(1, min(8, l.s.O/l.gemm.Rows/(4*p.Threads())))
	call.outputs = split.Even(l.s.O, rows)
	p.Reserve(l.weightsSpace())
	p.Run(call.outputs.Parts, (*weightsJob)(l))
	l.call = arguments{}
}

// fixedWeights is how many weights Fix packs at most. A copy of more would cost too much memory.
const fixedWeights = 4 << 20

func (l *Plan) Fix() {
	if l.s.O >= 16 && l.s.Weights() <= fixedWeights {
		l.small = direct.NewLinear(l.s.I, l.s.O)
	}
}

func (l *Plan) Share(from *Plan) {
	if l.s != from.s {
		panic(fmt.Sprintf("kernels: FullyConnected.Share: %+v cannot use the weights of %+v", l.s, from.s))
	}
	if l.small != nil {
		l.small.Share(from.small)
	}
}

// treeChunk returns how many columns a call of a tree kernel computes if its sums have n
// products: a multiple of 16. A call writes one chunk of each row of C, and long ones suit the
// memory. But B must stay in a core's cache. With many products the chunk is short, because
// nothing interrupts a call.
func treeChunk(n int) int {
	return max(16, min(max(treeFloats/n, min(128, treeProducts/n)), 2048)&^15)
}

const (
	treeFloats   = 16 << 10
	treeProducts = 256 << 10 // of a row, in some 30 µs
)

// streamFloats is the smallest gradient, in floats, that is written with non-temporal stores.
// One of this size would leave the cache before it is read.
const streamFloats = 4 << 20

// weightsSpace returns the scratch floats of a weightsJob: for the gradients of its
// outputs, the last columns of a tile, and the stack.
func (l *Plan) weightsSpace() int {
	return l.call.n*l.call.outputs.Longest() + 16*l.gemm.Rows + gemm.TreeStack(l.call.cuts, l.gemm)
}

// packedFloats returns the size of packed, or 0 if the rows of x are read in place. Only rows
// that are a multiple of 4 KiB apart share one or two sets of a first-level cache.
func (l *Plan) packedFloats(n int) int {
	if l.s.I%1024 != 0 {
		return 0
	}
	return n * l.s.I
}

// A chunkJob packs a chunk of inputs per task.
type chunkJob Plan

func (j *chunkJob) Do(_ *threads.Thread, task int) {
	l := (*Plan)(j)
	chunk := treeChunk(l.call.n)
	i := task * chunk
	width := min(chunk, l.s.I-i)
	dst := l.packed[l.call.n*i:]
	for n := range l.call.n {
		copy(dst[n*width:][:width], l.call.x[n*l.s.I+i:])
	}
}

// makeTail fills tail.
func (l *Plan) makeTail() {
	l.tail = floats.GrownAligned(l.tail, 16*l.call.n)
	clear(l.tail)
	whole := l.s.I &^ 15
	for n := range l.call.n {
		row := l.tail[16*n:][:16]
		row[copy(row, l.call.x[n*l.s.I+whole:(n+1)*l.s.I])] = 1
	}
}

// A weightsJob computes the gradients of some outputs' weights per task.
type weightsJob Plan

func (j *weightsJob) Do(th *threads.Thread, task int) {
	l := (*Plan)(j)
	call, s := &l.call, l.s
	o, outputs := call.outputs.Part(task)
	tiles := split.Even(outputs, l.gemm.TreeRows())
	space := th.Space(l.weightsSpace())
	gy, space := space[:call.n*outputs], space[call.n*outputs:]
	last, stack := space[:16*l.gemm.Rows], space[16*l.gemm.Rows:]
	for q := 0; q < tiles.Parts && !l.few(); q++ {
		r, rows := tiles.Part(q)
		gemm.GatherColumns(gy[call.n*r:], rows, call.gy[o+r:], s.O, call.n)
	}
	t := linearTrees.Of(th)
	stream := uintptr(0)
	if len(call.gw) >= streamFloats && uintptr(unsafe.Pointer(&call.gw[0]))%floats.Alignment == 0 && s.I%16 == 0 {
		stream = 1
	}
	whole, chunk := s.I&^15, treeChunk(call.n)
	for i := 0; i < whole; i += chunk {
		width := min(chunk, whole-i)
		b, bStep := &call.x[i], s.I
		if l.packedFloats(call.n) > 0 {
			b, bStep = &l.packed[call.n*i], width
		}
		for q := range tiles.Parts {
			r, rows := tiles.Part(q)
			l.prepareTree(t, gy, o, r, rows, stack)
			t.B, t.BStep, t.Stream = unsafe.Pointer(b), uintptr(4*bStep), stream
			t.C, t.CRow = unsafe.Pointer(&call.gw[(o+r)*s.I+i]), uintptr(4*s.I)
			l.gemm.Tree(t, rows, width)
		}
	}
	for q := range tiles.Parts {
		r, rows := tiles.Part(q)
		l.prepareTree(t, gy, o, r, rows, stack)
		t.B, t.BStep = unsafe.Pointer(&l.tail[0]), 4*16
		t.C, t.CRow = unsafe.Pointer(&last[0]), 4*16
		l.gemm.Tree(t, rows, 16)
		for i := range rows {
			left := copy(call.gw[(o+r+i)*s.I+whole:(o+r+i+1)*s.I], last[16*i:])
			if call.gb != nil {
				call.gb[o+r+i] = last[16*i+left]
			}
		}
	}
	*t = gemm.TreeTile{}
}

// prepareTree sets t up for some rows from r on of a task's gy, which begins at output o. If
// the weights are few, gy is read in place; else it is gathered, [n][rows] for each tile.
func (l *Plan) prepareTree(t *gemm.TreeTile, gy []float32, o, r, rows int, stack []float32) {
	a, pitch := &gy[l.call.n*r], rows
	if l.few() {
		a, pitch = &l.call.gy[o+r], l.s.O
	}
	*t = gemm.TreeTile{
		A: unsafe.Pointer(a), AStep: uintptr(4 * pitch),
		Leaves: unsafe.Pointer(&l.leaves[0]), Count: uintptr(len(l.leaves)), Stack: unsafe.Pointer(&stack[0]),
	}
}
