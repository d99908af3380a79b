package kernels

import "unsafe"

// A weightGradient is the direct convolution's backward-weights. A task computes a block of
// the weights: some kernel rows, channels and outputs. It goes through the pixels piece by
// piece, so that the input rows and gradients of a piece stay in the cache. A stack holds the
// sums of micro-batches that wait for their siblings in the tree.
//
// The rows of a tile are numbers of the run (kw, c) under a kernel row, its columns are
// outputs, and its products are over pixels.
type weightGradient struct {
	s       Conv
	isa     *isa
	pieces  pixelPieces
	threads int // the number of threads for which division was computed
	// The spans of the panels, which are computed together. Each has one unless the call is sparse.
	spans partition
	division
	call weightCall
}

type weightCall struct {
	pool   *Pool
	x, gy  Source
	cuts   []int
	gw, gb []float32
	nodes  int          // the number of subtrees of micro-batches, each with its own tasks
	data   *correlation // backward-data, if the tasks compute it too
	sparse bool         // it skips the zeros of x: see sparse_weights.go
}

func newWeightGradient(s Conv) weightGradient {
	return weightGradient{s: s, isa: active.shaped(s.KW*s.group().C, s.O), pieces: newPixelPieces(s)}
}

// prepare divides the next call of run.
func (g *weightGradient) prepare(call weightCall) {
	nodes, threads := divideTree(g.s, call.cuts, call.pool.threads)
	panels := newPartition(g.s.O, g.isa.cols).parts
	spans := partition{panels, panels}
	g.call, g.call.nodes = call, nodes
	if g.call.sparse = g.skipsZeros(); g.call.sparse {
		spans = g.isa.spans(g.s.O)
	}
	if g.threads != threads || g.spans != spans {
		g.threads, g.spans = threads, spans
		g.division = g.divide(threads)
	}
}

func (g *weightGradient) run() {
	p, nodes := g.call.pool, g.call.nodes
	p.shared = grow(p.shared, (nodes-1)*(len(g.call.gw)+len(g.call.gb)))
	p.reserve(g.scratch())
	p.run(nodes*g.tasks(), (*weightJob)(g))
	g.call.addNodes()
	g.call = weightCall{}
}

// node returns the memory for the gradients of a node.
func (c *weightCall) node(i int) (gw, gb []float32) {
	if i == 0 {
		return c.gw, c.gb
	}
	v := plane(c.pool.shared, i-1, len(c.gw)+len(c.gb))
	return v[:len(c.gw)], v[len(c.gw):]
}

// addNodes adds the gradients of the nodes as tree.Sum does.
func (c *weightCall) addNodes() {
	for step := 1; step < c.nodes; step *= 2 {
		for i := 0; i < c.nodes; i += 2 * step {
			gw, gb := c.node(i)
			w, b := c.node(i + step)
			AddMaps(c.pool, 1, len(w), Maps{w, len(w)}, Maps{gw, len(w)})
			AddMaps(c.pool, 1, len(b), Maps{b, len(b)}, Maps{gb, len(b)})
		}
	}
}

// A weightJob computes a node's gradients of a block of weights per task.
type weightJob weightGradient

// A weightBlock is the block of a task: its first kernel row, channel and output, how many of
// each it has, and the task's memory.
type weightBlock struct {
	row, rows         int
	channel, channels int
	output, outputs   int
	bias              bool
	run               int    // weights of an output in a kernel row
	tiles             tiling // divides a run into the micro-kernel's tiles
	end               int    // the pixel behind the task's last
	l                 *local
	x, gy             []float32 // gathered operands of a piece: gy has one panel
	held              Maps      // all gradients of a piece, if the task computes backward-data too
	data              []float32 // scratch memory for backward-data
	sums              []float32 // [panel][row][run][cols] and, if bias, [panel][cols]
	tile              *tile     // the tile that carries the prefetches
	span, spans       int
	marked, carry     []float32      // if sparse: the inputs under a kernel row, and a span's partial sums within a K block
	offsets           [piece]uintptr // if sparse: the byte offset of each pixel's inputs
	add               bool           // whether to add to sums or overwrite it
}

func (j *weightJob) do(thread, task int) {
	g := (*weightGradient)(j)
	call := &g.call
	l := &call.pool.locals[thread]
	b := &l.weights
	g.take(b, task%g.tasks())
	node, batches := task/g.tasks(), (len(call.cuts)-1)/call.nodes
	space := call.pool.space(thread, g.scratch())
	x, gy, data := g.xFloats(g.division), g.gyFloats(), g.dataFloats()
	b.l, b.x, b.gy, b.data = l, space[:x], space[x:][:gy], space[x+gy:][:data]
	space = space[x+gy+data:]
	marked, carry := g.sparseFloats()
	if b.tile, b.marked, b.carry = &l.tile, space[:marked], space[marked:][:carry]; call.sparse {
		b.tile = &l.sparse.tile
	}
	g.sum(b, call.cuts[node*batches:][:batches+1], space[marked+carry:])
	g.write(b, thread, node)
	l.release()
	*b = weightBlock{}
}

// sum sets b.sums to the gradients of the micro-batches between cuts.
func (g *weightGradient) sum(b *weightBlock, cuts []int, stack []float32) {
	var order treeOrder
	depth, size, pixels := 0, padded(b.outputs, g.isa.cols)*(b.rows*b.run+1), g.s.OutH()*g.s.OutW()
	b.end = cuts[len(cuts)-1] * pixels
	for m := range len(cuts) - 1 {
		low, high := cuts[m]*pixels, cuts[m+1]*pixels
		additions := order.after(low < high)
		if low < high {
			// A micro-batch of one piece is added to its sibling without a pass of its own.
			if b.add = additions > 0 && g.pieces.next(low, high).pixels() == high-low; b.add {
				additions--
			} else {
				depth++
			}
			b.sums = plane(stack, depth-1, size)
		}
		for p := low; p < high; b.add = true {
			q := g.pieces.next(p, high)
			if g.call.data != nil {
				g.addBoth(b, q)
			} else {
				g.prefetch(b, q)
				g.addPiece(b, q)
			}
			p += q.pixels()
		}
		for range additions {
			depth--
			g.isa.addTo(b.l, plane(stack, depth-1, size), plane(stack, depth, size))
		}
	}
	b.sums = stack[:size]
}

// addPiece adds the products of a piece's pixels to the sums.
func (g *weightGradient) addPiece(b *weightBlock, q pixelPiece) {
	s := &g.s
	line := ((q.width-1)*s.StrideW + s.KW) * b.channels
	x := pieceInputs{unsafe.Pointer(&b.x[0]), s.StrideW * b.channels, line, line}
	switch {
	case g.inputsInPlace():
		pitch := g.call.x.Pitch
		g.addRows(b, q, 0, 1, pieceInputs{g.call.x.at(q.p, b.channel), pitch, q.width * pitch, 0})
	case s.KH*s.KW == 1:
		pitch := g.gatherPixels(b, q)
		g.addRows(b, q, 0, 1, pieceInputs{x.at, pitch, q.width * pitch, 0})
	case q.lines <= s.OutH():
		x.line *= s.StrideH
		g.gatherRows(b, q, line, b.row, (q.lines-1)*s.StrideH+b.rows)
		g.addRows(b, q, 0, b.rows, x)
	default:
		for row := range b.rows {
			g.gatherLines(b, q, line, b.row+row)
			g.addRows(b, q, row, 1, x)
		}
	}
	if b.bias {
		g.addBias(b, q)
	}
}

// pieceInputs are the inputs of a piece: the first, and the floats to those of the next output
// pixel, output line and kernel row.
type pieceInputs struct {
	at               unsafe.Pointer
	pixel, line, row int
}

// addRows adds the products of some of the block's kernel rows to the sums.
func (g *weightGradient) addRows(b *weightBlock, q pixelPiece, first, rows int, x pieceInputs) {
	if g.call.sparse {
		g.addSparseRows(b, q, first, rows, x)
		return
	}
	t := &b.l.tile
	t.aStep, t.aSeg, t.low = uintptr(4*x.pixel), uintptr(4*(x.line-q.width*x.pixel)), noLow
	if t.k, t.segs = uintptr(q.width), uintptr(q.lines); t.aSeg == 0 {
		t.k, t.segs = t.k*t.segs, 1
	}
	for o := 0; o < b.outputs; o += g.isa.cols {
		width := panelWidth(b.outputs-o, g.isa.cols)
		t.b, t.bStep = g.panel(b, q, o, width, rows*b.tiles.parts)
		g.prefetchPanel(b, q, o)
		f := &g.isa.tileColumns[width/16]
		t.aRow, t.cRow, t.initRow = 4, uintptr(4*width), uintptr(4*width)
		for row := range rows {
			sums := b.sums[(o*b.rows+(first+row)*width)*b.run:]
			for i := 0; i < b.tiles.parts; {
				r, n := b.tiles.part(i)
				t.a = unsafe.Add(x.at, 4*row*x.row+r*int(t.aRow))
				i += g.addTiles(b, f[n], b.tiles.alike(i), &sums[r*width])
			}
		}
	}
}

// addTiles computes at most n tiles of the sums from c on, and returns how many.
func (g *weightGradient) addTiles(b *weightBlock, f micro, n int, c *float32) int {
	t := &b.l.tile
	if t.c, t.init = unsafe.Pointer(c), nil; b.add {
		t.init = t.c
	}
	return t.run(g.isa, f, n, &b.l.ahead)
}

// one is a factor that turns sums of products into plain sums.
var one = [16]float32{1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1}

// addBias adds the gradients of a piece to the bias's sums. A row of its tiles is 16 outputs,
// so that several chains advance at a time.
func (g *weightGradient) addBias(b *weightBlock, q pixelPiece) {
	t, sums := &b.l.tile, b.sums[padded(b.outputs, g.isa.cols)*b.rows*b.run:]
	t.b, t.bStep, t.k, t.segs, t.low = unsafe.Pointer(&one), 0, uintptr(q.pixels()), 1, noLow
	t.aRow, t.cRow, t.initRow = 4*16, 4*16, 4*16
	for o := 0; o < b.outputs; {
		rows := min(max((b.outputs-o)/16, 1), g.isa.rows)
		if g.loadsPanels() {
			rows = min(rows, g.isa.cols/16)
		}
		t.a, t.aStep = g.panel(b, q, o, 16*rows, 1)
		g.addTiles(b, g.isa.tileChannels[1][rows], 1, &sums[o])
		o += 16 * rows
	}
}

// write copies the sums to the gradients of a node.
func (g *weightGradient) write(b *weightBlock, thread, node int) {
	s, cols := &g.s, g.isa.cols
	gw, gb := g.call.node(node)
	channels, kernel, pitch := b.run/s.KW, s.KH*s.KW, s.Weights()/s.O
	gw = gw[b.output*pitch+b.channel%s.group().C*kernel+b.row*s.KW:]
	for o := 0; o < b.outputs; o += cols {
		width := panelWidth(b.outputs-o, cols)
		sums := tapSums{
			v: b.sums[o*b.rows*b.run:], taps: b.rows * s.KW, step: channels * width,
			channels: channels, width: width, outputs: min(width, b.outputs-o),
		}
		sums.write(g.call.pool, g.isa, thread, gw[o*pitch:], pitch, kernel, b.gy)
	}
	if b.bias {
		copy(gb[b.output:][:b.outputs], b.sums[padded(b.outputs, cols)*b.rows*b.run:])
	}
}
