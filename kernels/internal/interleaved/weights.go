package interleaved

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A gradientJob computes backward-weights, all pieces of one slab per task. If there are too few
// slabs, threads take different pieces. The rows of its tiles are the (kh, kw, c) of a bundle, their columns
// its outputs, and their products are over pixels. A piece goes through the cache in blocks of rows, from
// which its chains resume. Backward-data follows each block, so that the maps are read from memory once.
type gradientJob struct {
	gradientCall
	pieces []split.Summand
	waves  split.Waves
}

type gradientCall struct {
	forth, back []*pass // back is nil without backward-data
	x, gy       strips.Input
	gw, gb      []float32
	gx          strips.Sink
	add         bool

	block, dataRows int // the rows of gy in a block, and the most rows of gx
	size            int // floats of a slab's sums: [bundle][kh][kw][c][output], and the bias's
	depth, space    int // of a task's stack of sums, and of its scratch memory
	total           []float32
}

func (j *gradientJob) run(p *threads.Pool, pieces split.PixelPieces, cuts []int) {
	widest, slabs := j.forth[0], len(j.forth)
	j.pieces = pieces.Summands(j.pieces, cuts)
	j.block = min(widest.blockRows(), max(split.Piece/widest.columns.out, 1))
	j.size, j.depth = tensor.Round16(len(widest.phases[0].packed))+widest.out.floats, split.StackDepth(cuts)
	j.space = bufferFloats(widest) + widest.taskFloats(j.block) + (j.depth+1)*j.size
	rows := max(widest.depth(), widest.out.floats)
	if j.back != nil {
		j.dataRows = j.block * split.Even(widest.rows.in, widest.rows.out).Parts
		j.space += j.back[0].taskFloats(j.dataRows)
		rows = max(rows, j.dataRows*widest.columns.in)
		j.gx.Begin()
	}
	reserve(p, j.space, rows)
	if len(j.pieces) == 1 || split.Balanced(slabs, p.Threads()) {
		p.Run(slabs, j)
	} else {
		j.total = j.waves.Sum(p, j.pieces, cuts, slabs, j.size, (*piecesJob)(j))
		p.Run(slabs, (*writeJob)(j))
	}
	j.gradientCall = gradientCall{}
}

func (j *gradientJob) Do(th *threads.Thread, slab int) {
	t := j.begin(th, slab, j.pieces)
	defer t.l.release()
	memory := t.l.take((j.depth + 1) * j.size)
	stack := func(depth int) []float32 { return tensor.Plane(memory, depth, j.size) }
	for i := range j.pieces {
		piece := &j.pieces[i]
		sums := stack(piece.Depth + 1)
		if piece.Begins {
			sums = stack(piece.Depth)
		}
		t.sum(piece.PixelPiece, sums)
		piece.Push(th, sums, stack)
	}
	j.write(j.forth[slab], stack(0))
}

// A piecesJob computes the sums of a slab for successive pieces.
type piecesJob gradientJob

func (j *piecesJob) SumPieces(th *threads.Thread, slab int, pieces []split.Summand, sums tensor.Maps) {
	t := (*gradientJob)(j).begin(th, slab, pieces)
	defer t.l.release()
	for i := range pieces {
		t.sum(pieces[i].PixelPiece, sums.From(i).V)
	}
}

// A writeJob writes the gradients of a slab per task.
type writeJob gradientJob

func (j *writeJob) Do(_ *threads.Thread, slab int) { j.write(j.forth[slab], j.total[slab*j.size:]) }

func (c *gradientCall) write(p *pass, sums []float32) {
	for bundle := range p.bundles {
		outputs := tensor.Plane(p.weightOf, bundle, p.out.bundleFloats)
		for _, offset := range p.phases[0].weightOf {
			scatter(c.gw[offset:], sums, outputs)
			sums = sums[len(outputs):]
		}
	}
	for i, o := range p.out.sources {
		if c.gb != nil && o >= 0 {
			c.gb[p.out.channel+o] = sums[i]
		}
	}
}

// scatter is the inverse of gather.
func scatter(dst, src []float32, indices []int32) {
	src = src[:len(indices)]
	for i, at := range indices {
		if uint(at) < uint(len(dst)) {
			dst[at] = src[i]
		}
	}
}

// A gradientTask is the state of a task.
type gradientTask struct {
	*gradientCall
	*pass
	l         *local
	window    window    // of x
	gradients []float32 // gy of a block
	data      mapsTask
	end       int // the row of gy behind the task's last whole one
}

func (j *gradientJob) begin(th *threads.Thread, slab int, pieces []split.Summand) gradientTask {
	l, p, last := begin(th, j.space, j.forth[0]), j.forth[slab], pieces[len(pieces)-1]
	t := gradientTask{gradientCall: &j.gradientCall, pass: p, l: l, end: (last.P + last.Pixels()) / p.columns.out}
	t.window.v, t.gradients = l.take(p.rows.most(j.block)*p.line()), l.take(j.block*p.columns.out*p.out.pitch)
	if j.back != nil {
		t.data = j.back[slab].newTask(l, j.dataRows, &j.gy, tensor.Epilogue{Add: j.add, Low: tensor.NoLow}, j.gx.Maps)
	}
	return t
}

// sum writes the sums of a piece, and computes backward-data for the rows that it ends.
func (t *gradientTask) sum(piece split.PixelPiece, sums []float32) {
	row, column := piece.P/t.columns.out, piece.P%t.columns.out
	blocks := split.NewTiling(piece.Lines, t.block)
	for i := range blocks.Parts {
		first, lines := blocks.Part(i)
		low, high := row+first, row+first+lines
		t.cover(t.l, &t.window, &t.x, low, high)
		t.out.load(t.l, t.gradients, &t.gy, low*t.columns.out+column, lines*piece.Width)
		t.prefetch(low, high)
		tile := &t.l.tile
		tile.Resume, tile.Add, tile.Init, tile.Low = isa.Flag(i > 0), 0, nil, tensor.NoLow
		t.addWeights(t.inputsOf(low, high, column, piece.Width), sums)
		if t.gb != nil {
			t.addBias(lines*piece.Width, sums[len(t.phases[0].packed):])
		}
		if t.back != nil && column+piece.Width == t.columns.out && t.dataRow(low) < t.dataRow(high) {
			t.data.compute(t.l, t.dataRow(low), t.dataRow(high), t.gx.Listener)
		}
	}
}

// dataRow returns the first row of gx that is computed with a row of gy.
func (t *gradientTask) dataRow(row int) int { return row * t.rows.in / t.rows.out }

// prefetch makes the tiles of rows [low, high) fetch the maps of as many rows behind them.
func (t *gradientTask) prefetch(low, high int) {
	end := min(2*high-low, t.end)
	if end <= high {
		return
	}
	gy, iterations := t.outputStrip(high, end), t.iterations(high-low)
	if t.back != nil && t.dataRow(high) > 0 {
		gy, iterations = t.data.following(t.dataRow(high), t.dataRow(end)), iterations+t.data.iterations(t.dataRow(high)-t.dataRow(low))
	}
	t.l.ahead.Fetch(&t.l.tile.Tile, 0, t.x.Maps, t.gx.Maps, t.following(high, end), iterations)
	t.l.ahead.Fetch(&t.l.tile.Tile, 1, t.gy.Maps, t.gy.Second, gy, iterations)
}

// inputsOf lists the first inputs of n pixels from a column on, in the rows [low, high).
func (t *gradientTask) inputsOf(low, high, column, n int) []uintptr {
	list := t.l.products[:0]
	for row := low; row < high; row++ {
		first := (t.rows.first(row) - t.window.first) * t.line()
		for i := range n {
			list = append(list, uintptr(4*(first+(column+i)*t.columns.inStride*t.in.pitch)))
		}
	}
	return list
}

// addWeights continues the chains of the weights by the pixels of a block.
func (t *gradientTask) addWeights(pixels []uintptr, sums []float32) {
	tile, rows, width := &t.l.tile, t.l.rows[:0], t.out.bundleFloats
	for k, offset := range t.phases[0].inputOf {
		rows = append(rows, gemm.IndirectRow{A: offset, C: uintptr(4 * k * width)})
	}
	size := len(rows) * width
	rows, tile.BStep = t.kernels.Pad(rows), uintptr(4*t.out.pitch)
	for bundle := range t.bundles {
		tile.A = unsafe.Pointer(&t.window.v[bundle*t.in.bundleFloats])
		for panel := range t.panels.Parts {
			vector, vectors := t.panels.Part(panel)
			tile.B = unsafe.Pointer(&t.gradients[bundle*width+vector*t.kernels.Lanes])
			tile.C = unsafe.Pointer(&sums[bundle*size+vector*t.kernels.Lanes])
			t.kernels.Run(tile, t.bundle, vectors, rows, pixels, &t.l.ahead)
		}
	}
}

// addBias continues the chains of the bias. A row of its tiles is a vector of outputs.
func (t *gradientTask) addBias(pixels int, sums []float32) {
	tile, rows, products := &t.l.tile, t.l.rows[:0], t.l.products[:pixels]
	for i := 0; i < t.out.floats; i += t.kernels.Lanes {
		rows = append(rows, gemm.IndirectRow{A: uintptr(4 * i), C: uintptr(4 * i)})
	}
	for i := range products {
		products[i] = uintptr(4 * i * t.out.pitch)
	}
	tile.A, tile.C = unsafe.Pointer(&t.gradients[0]), unsafe.Pointer(&sums[0])
	tile.B, tile.BStep = unsafe.Pointer(&gemm.One), 0
	t.kernels.Run(tile, t.kernels.Lanes, 1, t.kernels.Pad(rows), products, &t.l.ahead)
}
