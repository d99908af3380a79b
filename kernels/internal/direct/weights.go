package direct

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/integer"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A weightGradient is the direct convolution's backward-weights. A task computes a block of
// the weights: some kernel rows, channels and outputs. It goes through the pixels piece by
// piece, so that the input rows and gradients of a piece stay in the cache. A stack holds the
// sums of micro-batches that wait for their siblings in the tree.
//
// The rows of a tile are numbers of the run (kw, c) under a kernel row, its columns are
// outputs, and its products are over pixels.
type weightGradient struct {
	s      tensor.Conv
	gemm   *gemm.Kernels
	pieces split.PixelPieces
	inside int // see insidePercent
	// The spans of the panels, which are computed together. Each has one unless the call is sparse.
	spans split.Partition
	division
	byPieces bool            // threads take different pieces: see weights_pieces.go
	summands []split.Summand // all pieces, if there are several threads
	divided  [2]int          // the threads and summands for which division was computed
	waves    split.Waves
	call     weightCall
}

type weightCall struct {
	pool   *threads.Pool
	x, gy  strips.Input
	cuts   []int
	gw, gb []float32
	total  []float32    // the sums of all blocks, if threads take different pieces
	data   *Correlation // backward-data, if the tasks compute it too
	sparse bool         // it skips the zeros of x: see sparse.go
	clips  bool         // it skips the padding: see padding.go
}

func newWeightGradient(s tensor.Conv, mixed bool) weightGradient {
	g := weightGradient{s: s, gemm: gemm.Active().Shaped(s.KW*s.Group().C, s.O), pieces: split.NewPixelPieces(s), inside: insidePercent(s, false)}
	if mixed && integer.Pays(s.C, s.KW*s.C, s.O) && s.OutH()*s.OutW() >= leastPixels {
		g.gemm = gemm.Integers()
	}
	return g
}

// prepare divides the next call of run.
func (g *weightGradient) prepare(call weightCall) {
	panels := split.Even(g.s.O, g.gemm.Cols).Parts
	spans := split.Partition{N: panels, Parts: panels}
	g.call, g.summands = call, g.summands[:0]
	if g.call.sparse = g.skipsZeros(); g.call.sparse {
		spans = g.gemm.Spans(g.s.O)
	}
	threads := call.pool.Threads()
	if threads > 1 {
		g.summands = g.pieces.Summands(g.summands, call.cuts)
	}
	if now := [2]int{threads, len(g.summands)}; g.divided != now || g.spans != spans {
		g.divided, g.spans = now, spans
		g.choose(threads)
	}
}

func (g *weightGradient) run() {
	g.call.pool.Reserve(g.scratch())
	g.call.clips = g.clips()
	g.runTasks()
	if g.call.clips && doubtful(g.call.gw) {
		g.call.clips = false
		g.runTasks()
	}
	g.call = weightCall{}
}

func (g *weightGradient) runTasks() {
	if g.byPieces {
		g.runPieces()
	} else {
		g.call.pool.Run(g.tasks(), (*weightJob)(g))
	}
}

// A weightJob computes the gradients of a block of weights per task.
type weightJob weightGradient

// A weightBlock is the block of a task: its first kernel row, channel and output, how many of
// each it has, and the task's memory.
type weightBlock struct {
	row, rows           int
	channel, channels   int
	output, outputs     int
	bias                bool
	run                 int          // weights of an output in a kernel row
	tiles               split.Tiling // divides a run into the micro-kernel's tiles
	end                 int          // the pixel behind the task's last
	l                   *local
	x, gy               []float32    // gathered operands of a piece: gy has one panel
	loaded              strips.Strip // that a formula has left in gy
	held                tensor.Maps  // all gradients of a piece, if the task computes backward-data too
	data                []float32    // scratch memory for backward-data
	sums                []float32    // [panel][row][run][cols] and, if bias, [panel][cols]
	tile                *gemm.Tile   // the tile that carries the prefetches
	span, spans         int
	masked, carry       []float32            // if sparse: the inputs under a kernel row, and a span's partial sums within a K block
	offsets             [split.Piece]uintptr // if sparse: the byte offset of each pixel's inputs
	roundedX, roundedGy []float32            // with integers: the inputs of a piece, and a panel of its gradients
	add                 bool                 // whether to add to sums or overwrite it
	transposed          *gemm.Kernels        // see weights_transposed.go
	clipped             lineRange            // if set, the current piece has only these lines of each example
}

func (j *weightJob) Do(th *threads.Thread, task int) {
	g := (*weightGradient)(j)
	b, stack := g.begin(th, task)
	g.sum(b, g.call.cuts, stack)
	for o := 0; o < b.outputs; o += g.gemm.Cols {
		g.write(b, o)
	}
	b.release()
}

// begin returns block i with the thread's memory, and the rest of that. Call release afterwards.
func (g *weightGradient) begin(th *threads.Thread, i int) (b *weightBlock, rest []float32) {
	l := localOf(th)
	b = &l.weights
	g.take(b, i)
	space := th.Space(g.scratch())
	x, gy, data := g.xFloats(g.division), g.gyFloats(), g.dataFloats()
	b.l, b.x, b.gy, b.data = l, space[:x], space[x:][:gy], space[x+gy:][:data]
	space = space[x+gy+data:]
	x, gy = g.roundedFloats()
	b.roundedX, b.roundedGy, space = space[:x], space[x:][:gy], space[x+gy:]
	masked, carry := g.sparseFloats()
	b.tile, b.masked, b.carry = &l.tile, space[:masked], space[masked:][:carry]
	if g.call.sparse {
		b.tile = &l.sparse.Tile
	}
	return b, space[masked+carry:]
}

func (b *weightBlock) release() {
	b.l.release()
	*b = weightBlock{}
}

// sum sets b.sums to the gradients of the micro-batches between cuts.
func (g *weightGradient) sum(b *weightBlock, cuts []int, stack []float32) {
	size, pixels := gemm.Padded(b.outputs, g.gemm.Cols)*(b.rows*b.run+1), g.s.OutH()*g.s.OutW()
	b.end = cuts[len(cuts)-1] * pixels
	for m := range len(cuts) - 1 {
		low, high := cuts[m]*pixels, cuts[m+1]*pixels
		if low == high {
			continue
		}
		depth, additions := split.TreeStep(cuts, m)
		// A micro-batch of one piece is added to its sibling without a pass of its own.
		if b.add = additions > 0 && g.pieces.Next(low, high).Pixels() == high-low; b.add {
			depth, additions = depth-1, additions-1
		}
		b.sums = tensor.Plane(stack, depth, size)
		for p := low; p < high; b.add = true {
			q := g.pieces.Next(p, high)
			g.add(b, q)
			p += q.Pixels()
		}
		for i := range additions {
			elementwise.AddTo(b.l.th, tensor.Plane(stack, depth-i-1, size), tensor.Plane(stack, depth-i, size))
		}
	}
	b.sums = stack[:size]
}

// add does all that the call asks for a piece.
func (g *weightGradient) add(b *weightBlock, q split.PixelPiece) {
	if g.call.data != nil {
		g.addBoth(b, q)
	} else {
		g.prefetch(b, q)
		g.addPiece(b, q)
	}
}

// addPiece adds the products of a piece's pixels to the sums.
func (g *weightGradient) addPiece(b *weightBlock, q split.PixelPiece) {
	s := &g.s
	line := ((q.Width-1)*s.StrideW + s.KW) * b.channels
	x := pieceInputs{unsafe.Pointer(&b.x[0]), s.StrideW * b.channels, line, line}
	switch {
	case g.inputsInPlace():
		pitch := g.call.x.Pitch
		g.addRows(b, q, 0, 1, pieceInputs{g.call.x.At(q.P, b.channel), pitch, q.Width * pitch, 0})
	case s.KH*s.KW == 1:
		pitch := g.gatherPixels(b, q)
		g.addRows(b, q, 0, 1, pieceInputs{x.at, pitch, q.Width * pitch, 0})
	case q.Lines <= s.OutH():
		x.line *= s.StrideH
		g.gatherRows(b, q, line, b.row, (q.Lines-1)*s.StrideH+b.rows)
		for row, end := 0, 1; row < b.rows; row, end = end, end+1 { // kernel rows with the same lines share the panels
			lines, from := g.linesUnder(q, b.row+row), x
			for end < b.rows && g.linesUnder(q, b.row+end) == lines {
				end++
			}
			from.at = unsafe.Add(x.at, 4*(row*x.row+lines.first*x.line))
			g.addRows(b, split.PixelPiece{P: q.P + lines.first*q.Width, Lines: lines.n, Width: q.Width}, row, end-row, from)
		}
	default:
		for row := range b.rows {
			lines := g.linesUnder(q, b.row+row)
			if lines.n < s.OutH() {
				b.clipped = lines
			}
			g.gatherLines(b, q, lines, line, b.row+row)
			g.addRows(b, split.PixelPiece{P: q.P, Lines: q.Lines / s.OutH() * lines.n, Width: q.Width}, row, 1, x)
			b.clipped = lineRange{}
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
func (g *weightGradient) addRows(b *weightBlock, q split.PixelPiece, first, rows int, x pieceInputs) {
	if g.call.sparse {
		g.addSparseRows(b, q, first, rows, x)
		return
	}
	t, k := &b.l.tile, q.Pixels()
	if g.gemm.Integer {
		x, k = g.roundInputs(b, q, rows, x), integer.Pairs(k)
	}
	t.AStep, t.ASeg, t.Low = uintptr(4*x.pixel), uintptr(4*(x.line-q.Width*x.pixel)), tensor.NoLow
	t.K, t.Segs = uintptr(q.Width), uintptr(q.Lines)
	if t.ASeg == 0 {
		t.K, t.Segs = uintptr(k), 1
	}
	for o := 0; o < b.outputs; o += g.gemm.Cols {
		width := gemm.PanelWidth(b.outputs-o, g.gemm.Cols)
		t.B, t.BStep = g.panel(b, q, o, width, rows*b.tiles.Parts)
		if g.gemm.Integer {
			g.roundGradients(b, q, t, width)
		}
		g.prefetchPanel(b, q, o)
		if g.transposes(b, o) {
			g.addTransposed(b, o, first, rows, x)
			return
		}
		f := &g.gemm.TileColumns[width/16]
		t.ARow, t.CRow, t.InitRow = 4, uintptr(4*width), uintptr(4*width)
		for row := range rows {
			sums := b.sums[(o*b.rows+(first+row)*width)*b.run:]
			for i := 0; i < b.tiles.Parts; {
				r, n := b.tiles.Part(i)
				t.A = unsafe.Add(x.at, 4*row*x.row+r*int(t.ARow))
				i += g.addTiles(b, f[n], b.tiles.Alike(i), &sums[r*width])
			}
		}
	}
}

// addTiles computes at most n tiles of the sums from c on, and returns how many.
func (g *weightGradient) addTiles(b *weightBlock, f gemm.Micro, n int, c *float32) int {
	t := &b.l.tile
	t.C, t.Init = unsafe.Pointer(c), nil
	if b.add {
		t.Init = t.C
	}
	return t.Run(g.gemm, f, n, &b.l.ahead)
}

// addBias adds the gradients of a piece to the bias's sums. A row of its tiles is 16 outputs,
// so that several chains advance at a time.
func (g *weightGradient) addBias(b *weightBlock, q split.PixelPiece) {
	t, sums := &b.l.tile, b.sums[gemm.Padded(b.outputs, g.gemm.Cols)*b.rows*b.run:]
	t.B, t.BStep, t.K, t.Segs, t.Low = unsafe.Pointer(&gemm.One), 0, uintptr(q.Pixels()), 1, tensor.NoLow
	t.ARow, t.CRow, t.InitRow = 4*16, 4*16, 4*16
	for o := 0; o < b.outputs; {
		rows := min(max((b.outputs-o)/16, 1), g.gemm.Rows)
		if b.outputs-o <= g.gemm.Cols {
			rows = tensor.Round16(b.outputs-o) / 16
		} else if g.loadsPanels() {
			rows = min(rows, g.gemm.Cols/16)
		}
		t.A, t.AStep = g.panel(b, q, o, 16*rows, 1)
		g.addTiles(b, gemm.Active().TileChannels[1][rows], 1, &sums[o])
		o += 16 * rows
	}
}

// write copies the sums of the block's panel from output o on to the gradients.
func (g *weightGradient) write(b *weightBlock, o int) {
	s, cols := &g.s, g.gemm.Cols
	channels, kernel, pitch := b.run/s.KW, s.KH*s.KW, s.Weights()/s.O
	width := gemm.PanelWidth(b.outputs-o, cols)
	sums := gemm.TapSums{
		V: b.sums[o*b.rows*b.run:], Taps: b.rows * s.KW, Step: channels * width,
		Channels: channels, Width: width, Outputs: min(width, b.outputs-o),
	}
	if gw := g.call.gw[(b.output+o)*pitch+b.channel*kernel+b.row*s.KW:]; g.transposes(b, o) {
		g.writeTransposed(b, o, gw)
	} else {
		sums.Write(b.l.th, g.gemm, gw, pitch, kernel, b.gy)
	}
	if b.bias {
		copy(g.call.gb[b.output+o:][:sums.Outputs], b.sums[gemm.Padded(b.outputs, cols)*b.rows*b.run+o:])
	}
}

// The rest of this file computes backward-data of a 1×1 convolution within the tasks of backward-weights, so that
// each piece of the maps passes through the cache once.

// carries reports whether the tasks of the call can compute backward-data too. Each must have all
// weights, which stay in its cache, and each thread must have a task.
func (g *weightGradient) carries(back phases) bool {
	return g.s.Pointwise() && (g.byPieces || g.call.pool.Threads() == 1) && g.tasks() == 1 && back[0].cached()
}

// dataFloats returns the floats of a task's loaded gradients.
func (g *weightGradient) dataFloats() int {
	if g.call.data == nil {
		return 0
	}
	return split.Piece*loadedPitch(g.s.O) + g.call.data.roundedFloats(split.Piece) + tensor.VectorGroup
}

// loadedPitch is the pitch of a thread's copy of some channels. Its pixels use all sets of the cache,
// and have no gaps unless they are whole vectors.
func loadedPitch(channels int) int {
	if channels%32 == 0 {
		return channels + 16
	}
	return channels
}

// addBoth is addPiece and backward-data for the same pixels.
func (g *weightGradient) addBoth(b *weightBlock, q split.PixelPiece) {
	call, c, l, n := &g.call, g.call.data, b.l, q.Pixels()
	b.held = call.gy.From(q.P)
	if !call.gy.Stored() {
		b.held = tensor.Maps{V: b.data, Pitch: loadedPitch(g.s.O)}
		call.gy.Load(l.th, b.held, strips.Strip{Pixel: q.P, Pixels: n, Channel: 0, Channels: g.s.O})
	}
	gx, next := &c.call.out, strips.Strip{Pixel: q.P + n, Pixels: min(n, b.end-q.P-n), Channel: 0, Channels: g.s.O}
	iterations := g.iterations(b, q)
	l.ahead.Fetch(b.tile, 0, gx.Maps, tensor.Maps{}, strips.Strip{Pixel: q.P, Pixels: n, Channel: 0, Channels: g.s.C}, iterations)
	l.ahead.Fetch(b.tile, 1, call.gy.Second, tensor.Maps{}, next, iterations)
	g.addPiece(b, q)

	data := &l.block
	iterations = split.Even(n, c.gemm.Rows).Parts * c.gemm.Iterations(c.gemm.Depth(g.s.O)) * split.Even(g.s.C, c.gemm.Cols).Parts
	l.ahead.Fetch(&l.tile, 0, call.x.Maps, tensor.Maps{}, strips.Strip{Pixel: next.Pixel, Pixels: next.Pixels, Channel: 0, Channels: g.s.C}, iterations)
	l.ahead.Fetch(&l.tile, 1, call.gy.Maps, tensor.Maps{}, next, iterations)
	data.tile, data.ahead = &l.tile, &l.ahead
	data.outPixel = 4 * gx.Pitch
	rows := c.tileRows(b.held.Pitch)
	tiles := split.NewTiling(n, rows)
	blocks := split.Even(tiles.Parts, max(bothFloats/(g.s.C*rows), 4*gemm.MaxRows/rows))
	for i := range blocks.Parts {
		low, _ := tiles.Part(blocks.From(i))
		high, _ := tiles.Part(blocks.From(i + 1))
		data.tiles, data.inPixel = split.NewTiling(high-low, rows), 4*b.held.Pitch
		data.lines = append(data.memory[:0], c.call.line(b.held.At(low, 0), q.P+low))
		c.round(l, b.data[split.Piece*loadedPitch(g.s.O):])
		for o := 0; o < g.s.C; o += c.gemm.Cols {
			c.panel(data, o)
		}
		gx.Finished(l.th, strips.Strip{Pixel: q.P + low, Pixels: high - low, Channel: 0, Channels: g.s.C})
	}
}

// bothFloats is about how many values of gx are reported at a time: they are still in the first-level cache.
const bothFloats = 8 << 10
