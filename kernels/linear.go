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

// A FullyConnected is the plan of a fully connected layer. It holds working memory that grows
// to the largest batch seen, and serves one caller at a time. The weights [O][I] take up to
// 400 MB, so each direction reads or writes them once, in place. Only small weights are packed
// as a whole. Examples are rows: x is [N][I], y [N][O].
//
// Each direction is a GEMM with K blocks of 256 products, counted from the first. Forward
// sums over i, BackwardData over o, and BackwardWeights over the examples of a micro-batch. A
// block is one FMA chain from +0. The blocks are added in order to the bias, or else to the
// first of them.
type FullyConnected struct{ plan *linear.Plan }

// NewFullyConnected plans the layer s, and panics if s.Check returns an error.
func NewFullyConnected(s Linear) *FullyConnected {
	must(s.Check())
	return &FullyConnected{linear.New(linear.Shape(s))}
}

// Bytes returns how many bytes of memory the plan holds for n examples.
func (l *FullyConnected) Bytes(n int) int { return l.plan.Bytes(n) }

// Pack prepares the weights w for Forward, which also takes them as an argument. It packs them
// if they are small. Call it again whenever w changes.
func (l *FullyConnected) Pack(p *Pool, w []float32) { l.plan.Pack(p.inner(), w) }

// Share is to a FullyConnected what Convolution.Share is to a Convolution.
func (l *FullyConnected) Share(from *FullyConnected) { l.plan.Share(from.plan) }

// Forward computes y[n][o] = b[o] + Σ w[o][i]·x[n][i] for n examples. w must be that of the
// last Pack. With relu, y is max(0, y). b is [O], or nil for no bias.
func (l *FullyConnected) Forward(p *Pool, n int, x, w, b []float32, relu bool, y []float32) {
	l.plan.Forward(p.inner(), n, x, w, b, relu, y)
}

// BackwardData computes gx[n][i] = Σ gy[n][o]·w[o][i] for n examples.
func (l *FullyConnected) BackwardData(p *Pool, n int, gy, w, gx []float32) {
	l.plan.BackwardData(p.inner(), n, gy, w, gx)
}

// BackwardWeights computes gw[o][i] = Σ gy[n][o]·x[n][i] and gb[o] = Σ gy[n][o] over the
// examples of each micro-batch, from cuts[m] to cuts[m+1]. Then it adds the micro-batches as
// tree.Sum does, without those that are empty (cuts[m] == cuts[m+1]). len(cuts) is one more
// than a power of two, and there is at least one example. gb is nil if there is no bias.
func (l *FullyConnected) BackwardWeights(p *Pool, x, gy []float32, cuts []int, gw, gb []float32) {
	l.plan.BackwardWeights(p.inner(), x, gy, cuts, gw, gb)
}

// A LinearFactors is the gradient of a fully connected layer, given by its factors: the
// layer's inputs x and output gradients gy. It is computed block by block where it is used,
// and never stored as a whole:
//
//	g[o·I+i] = Σ gy[n][o]·x[n][i] / N    the weights [O][I]
//	g[O·I+o] = Σ gy[n][o] / N            the bias behind them
//
// over N examples, with the same bits as FullyConnected.BackwardWeights. After Set, several
// goroutines may call Write and Apply.
type LinearFactors struct {
	s      Linear
	gemm   *gemm.Kernels
	n      int
	rows   []float32 // x and gy of example n begin at n·pitch
	pitch  int
	panel  int       // columns of x that stay in a first-level cache for many rows of weights
	packed []float32 // x in panels [⌈I/panel⌉][n][panel], and what a vector reads beyond them
	tile   int       // rows of weights that are summed at a time
	ones   []float32
	leaves []gemm.TreeLeaf
	stack  int // floats
}

// NewLinearFactors returns the gradient of the layer s. Call Set before using it.
func NewLinearFactors(s Linear) *LinearFactors {
	must(s.Check())
	return &LinearFactors{s: s, gemm: gemm.Active()}
}

// Set sets the factors: rows has x, then gy, of each example, pitch floats apart. cuts are
// those of BackwardWeights. rows must not change until the next Set.
func (f *LinearFactors) Set(rows []float32, pitch int, cuts []int) {
	const op = "LinearFactors.Set"
	f.n = tensor.LastCut(op, cuts)
	tensor.AtLeast(op, "rows", len(rows), (f.n-1)*pitch+f.s.I+f.s.O)
	f.rows, f.pitch, f.panel = rows, pitch, max(32, min(panelFloats/f.n, 128)&^15)
	f.tile = f.gemm.TreeRows()
	if f.n >= manyExamples {
		f.tile = f.gemm.Rows
	}
	f.leaves = gemm.TreeLeaves(f.leaves, cuts)
	f.stack = gemm.TreeStack(cuts, f.gemm)
	f.ones = floats.GrownAligned(f.ones, f.n)
	for i := range f.ones {
		f.ones[i] = 1
	}
	panels := (f.s.I + f.panel - 1) / f.panel
	f.packed = floats.GrownAligned(f.packed, panels*f.n*f.panel+tensor.VectorGroup)
	for i := range panels {
		for n := range f.n {
			x := rows[n*pitch:][:f.s.I]
			copy(f.packed[(i*f.n+n)*f.panel:][:f.panel], x[i*f.panel:])
		}
	}
}

const (
	panelFloats = 4 << 10 // half of a first-level cache
	// With this many examples the arithmetic takes longer than the memory of the parameters, and
	// the largest tiles are the fastest. Panels have 32 columns then.
	manyExamples = panelFloats / 32
	// A block of sums, and what it updates, stay in a second-level cache.
	blockTiles   = 12
	blockColumns = 512
	blockPitch   = blockColumns + tensor.VectorGroup // a vector may reach beyond the last column
)

// Write writes the gradient's elements from first on into dst.
func (f *LinearFactors) Write(dst []float32, first int) {
	w := f.window(first)
	w.gradient = dst
	w.compute(first, first+len(dst))
	w.release()
}

// Apply updates n elements of params and of each slot, from element first on, with the
// gradient's elements from at on.
func (f *LinearFactors) Apply(r Rule, s Scalars, params []float32, slots [][]float32, first, n, at int) {
	w := f.window(at)
	w.rule = r
	w.update = Block{Scalars: s, Params: params, Slots: slots, Pitch: f.s.I, GradPitch: blockPitch}
	w.update.check("LinearFactors.Apply", first+n)
	w.offset, w.end = first-at, first+n
	if w.shift = w.n&(w.n-1) == 0 && s.Scale == 1; w.shift {
		w.update.Scale = 1 / float32(w.n) // exact, as the division is
	}
	w.compute(at, at+n)
	w.release()
}

// A factorsWindow computes some elements of a gradient, and writes them or updates
// parameters with them. It works on blocks that stay in the cache.
type factorsWindow struct {
	*LinearFactors
	first    int       // place of gradient's first element
	gradient []float32 // to write; nil: update with rule
	rule     Rule
	update   Block
	offset   int  // from an element's place in the gradient to its parameter's
	end      int  // of the parameters to update
	shift    bool // the update divides by the number of examples

	gy, block, waiting []float32 // some outputs of all examples, a block's sums, and the stack of their trees
	tree               gemm.TreeTile
	args               elementwise.Rows
}

var freeWindows = sync.Pool{New: func() any { return new(factorsWindow) }}

func (f *LinearFactors) window(first int) *factorsWindow {
	w := freeWindows.Get().(*factorsWindow)
	w.LinearFactors, w.first = f, first
	w.block = floats.GrownAligned(w.block, blockTiles*f.gemm.Rows*blockPitch)
	w.waiting = floats.GrownAligned(w.waiting, f.stack)
	return w
}

func (w *factorsWindow) release() {
	*w = factorsWindow{gy: w.gy, block: w.block, waiting: w.waiting}
	freeWindows.Put(w)
}

// compute handles elements [low, high): weights, then biases.
func (w *factorsWindow) compute(low, high int) {
	weights := w.s.Weights()
	if low < min(high, weights) {
		w.weights(low, min(high, weights))
	}
	w.biases(max(low, weights)-weights, high-weights)
}

// weights handles the weights [low, high). It sums the first and the last row whole, with the
// others: separately, each would read all of x for one row of sums.
func (w *factorsWindow) weights(low, high int) {
	in := w.s.I
	blocks := split.Even((high-1)/in+1-low/in, blockTiles*w.gemm.TreeRows())
	for i := range blocks.Parts {
		o, rows := blocks.Part(i)
		o += low / in
		w.gather(o, rows)
		for column := 0; column < in; column += blockColumns {
			width := min(blockColumns, in-column)
			w.sums(o, rows, column, width)
			w.useWithin(low, high, o*in+column, rows, width)
		}
	}
}

// useWithin uses those elements of the block that are in [low, high). at is the place of the
// block's first element.
func (w *factorsWindow) useWithin(low, high, at, rows, width int) {
	for r := 0; r < rows; {
		row := at + r*w.s.I
		first, end, count := max(row, low), min(row+width, high), 1
		if end-first == width {
			count = min(rows-r, (high-end)/w.s.I+1)
		}
		if first < end {
			w.use(w.block[r*blockPitch+first-row:], first, count, end-first)
		}
		r += count
	}
}

// gather makes the output gradients of each tile contiguous.
func (w *factorsWindow) gather(o, rows int) {
	w.gy = floats.GrownAligned(w.gy, w.n*rows)
	tiles := split.Even(rows, w.tile)
	for q := range tiles.Parts {
		r, n := tiles.Part(q)
		gemm.GatherColumns(w.gy[w.n*r:], n, w.rows[w.s.I+o+r:], w.pitch, w.n)
	}
}

// sums computes a block, panel by panel of x. Each tile prefetches a share of the next panel.
func (w *factorsWindow) sums(o, rows, column, width int) {
	tiles := split.Even(rows, w.tile)
	share := (4*w.panel + tiles.Parts - 1) / tiles.Parts // bytes for each example
	for end := column + width; column < end; {
		i := column % w.panel
		n := min(w.panel-i, end-column)
		x := w.packed[(column-i)*w.n+i:]
		for q := range tiles.Parts {
			r, count := tiles.Part(q)
			w.tree.Next, w.tree.NextStep = uintptr(w.n*(4*w.panel+q*share)), uintptr(share)
			w.sum((o+r)*w.s.I+column, w.gy[w.n*r:], count, x, w.panel, w.block[r*blockPitch+width-(end-column):], n)
		}
		column += n
	}
}

// biases handles the biases of outputs [low, high), as a row whose inputs are all 1.
func (w *factorsWindow) biases(low, high int) {
	for low < high {
		w.gy = floats.GrownAligned(w.gy, w.n*blockColumns)
		width := min(high-low, blockColumns)
		for n := range w.n {
			copy(w.gy[n*blockColumns:][:width], w.rows[n*w.pitch+w.s.I+low:])
		}
		at := w.s.Weights() + low
		w.sum(at, w.ones, 1, w.gy, blockColumns, w.block, width)
		w.use(w.block, at, 1, width)
		low += width
	}
}

// sum computes a tile, whose first element is at, from a, [n][rows], and b, whose rows are
// pitch apart. It also writes up to the next multiple of a vector behind the last column.
func (w *factorsWindow) sum(at int, a []float32, rows int, b []float32, pitch int, c []float32, width int) {
	w.tree = gemm.TreeTile{
		A: unsafe.Pointer(&a[0]), AStep: uintptr(4 * rows),
		B: unsafe.Pointer(&b[0]), BStep: uintptr(4 * pitch),
		C: unsafe.Pointer(&c[0]), CRow: 4 * blockPitch,
		Leaves: unsafe.Pointer(&w.leaves[0]), Count: uintptr(len(w.leaves)), Stack: unsafe.Pointer(&w.waiting[0]),
		Next: w.tree.Next, NextStep: w.tree.NextStep,
	}
	// A row that is summed whole may reach beyond the parameters.
	if first := at + w.offset; w.rule != nil && first >= 0 && first+width <= w.end {
		w.tree.AheadRow = uintptr(4 * w.s.I)
		w.tree.Ahead[0] = unsafe.Pointer(&w.update.Params[first])
		if len(w.update.Slots) > 0 {
			w.tree.Ahead[1] = unsafe.Pointer(&w.update.Slots[0][first])
		}
	}
	w.gemm.Tree(&w.tree, rows, (width+tensor.VectorGroup-1)&^(tensor.VectorGroup-1))
}

// use divides a part of the block by the number of examples, and writes it or updates with it.
// at is the place of its first element.
func (w *factorsWindow) use(sums []float32, at, count, width int) {
	r, block := &w.args, unsafe.Pointer(&sums[0])
	*r = elementwise.Rows{X: block, XRow: 4 * blockPitch, Y: block, YRow: 4 * blockPitch, Rows: uintptr(count), N: uintptr(width)}
	r.S[0] = float32(w.n)
	if w.rule == nil {
		r.Y, r.YRow = unsafe.Pointer(&w.gradient[at-w.first]), uintptr(4*w.s.I)
	}
	if !w.shift {
		r.Apply(elementwise.OpDivide)
	}
	if w.rule != nil {
		w.update.Rows, w.update.Len, w.update.First, w.update.Grad = count, width, at+w.offset, sums
		w.rule.Update(&w.update)
	}
}
