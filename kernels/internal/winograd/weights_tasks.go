package winograd

import (
	"math"
	"math/bits"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// If the sums of all weights at all points are few, a task computes the whole gradient of a
// micro-batch. Then only its own thread writes and reads the transformed tiles, most of them
// in its core's cache. Writing what another core has read takes several times as long.

// batchFloats is how many sums at the points a task has at most.
const batchFloats = 1 << 20

// batchTiles returns how many tiles a micro-batch needs at least to be a task. With these, the
// transformed tiles have more floats than the sums.
func batchTiles(s tensor.Conv) int {
	if points*s.C*s.O > batchFloats {
		return math.MaxInt
	}
	return (s.C*s.O + s.C + s.O - 1) / (s.C + s.O)
}

// batchSums returns the floats of a micro-batch's sums at the points, and batchTaps those of
// its gradient.
func (g *gradient) batchSums() int { return g.blocks() * g.pointsSize() }

func (g *gradient) batchTaps() int { return g.blocks() * g.tapsSize() }

// blocks returns into how many blocks of rows and panels the weights are divided.
func (g *gradient) blocks() int {
	return (g.s.C + g.blockRows() - 1) / g.blockRows() * g.panels()
}

// byBatches reports whether tasks are micro-batches. These must be large enough, and
// numerous enough to keep the threads busy to the end.
func (g *gradient) byBatches(threads int) bool {
	n := g.batches()
	return split.Balanced(n, threads) && tilesOf(g.pieces)/n >= g.BatchTiles
}

// batches returns the number of micro-batches that have examples.
func (g *gradient) batches() int { return len(g.starts) - 1 }

// batchSpace returns the scratch floats of a task.
func (g *gradient) batchSpace() int {
	n := g.longest
	return tileScratch + planesFloats(n, g.s.C, g.blockRows()) + planesFloats(n, g.gemm.Cols, g.gemm.Cols) + g.batchSums()
}

func (g *gradient) runBatches() {
	p, n := g.pool, g.batches()
	g.sums = p.Shared(n * g.batchTaps())
	p.Reserve(g.batchSpace())
	p.Run(n, (*batchJob)(g))
	p.Run(g.blocks(), (*totalJob)(g))
}

// A batchJob computes the gradient of one micro-batch per task.
type batchJob gradient

func (j *batchJob) Do(th *threads.Thread, task int) {
	g := (*gradient)(j)
	scratch := th.Space(g.batchSpace())
	sums := scratch[len(scratch)-g.batchSums():]
	pieces := g.pieces[g.starts[task]:g.starts[task+1]]
	for i, p := range pieces {
		g.addPiece(th, p, pieces[i+1:], sums)
	}
	locals.Of(th).tile = gemm.Tile{}
	for o := 0; o < g.s.O; o += g.gemm.Cols {
		for c := 0; c < g.s.C; c += g.blockRows() {
			s := g.blockSum(c, o, sums)
			s.stack, s.temp = g.taps(&s, task), scratch[:transformTemp]
			g.push(th, &s, piece{})
		}
	}
}

// addPiece transforms the tiles of a piece, and adds their products to the sums of all blocks. The
// thread computes the following pieces next.
func (g *gradient) addPiece(th *threads.Thread, p piece, following []piece, sums []float32) {
	l, rest := locals.Of(th), th.Space(g.batchSpace())
	scratch, tiles := rest[:tileScratch], g.x.grid.walk(p.first, p.tiles)
	v, rest := newPlanes(rest[tileScratch:], p.tiles, g.s.C, g.blockRows())
	g.x.transform(l, scratch, tiles, &v)
	g.round(th, &v, []piece{p})
	for o := 0; o < g.s.O; o += g.gemm.Cols {
		gy := g.gy.window(o, g.gemm.Cols)
		d, _ := newPlanes(rest, p.tiles, gy.c, tensor.Round16(gy.c))
		gy.transform(l, scratch, tiles, &d)
		g.round(th, &d, []piece{p})
		if g.cached {
			g.prefetch(&l.tile, p, following, o)
		}
		for c := 0; c < g.s.C; c += g.blockRows() {
			s := g.blockSum(c, o, sums)
			g.multiply(&l.tile, &s, v.block(c), d.block(0), p.first, []piece{p}, 0, points)
		}
	}
}

// prefetch makes t fetch the maps that are transformed after a piece's panel from output o on.
func (g *gradient) prefetch(t *gemm.Tile, p piece, following []piece, o int) {
	iterations := points * g.rowTiles(g.s.C, min(g.gemm.Cols, tensor.Round16(g.s.O-o))).Parts * g.gemm.Iterations(g.gemm.Depth(p.tiles))
	if o += g.gemm.Cols; o >= g.s.O {
		if len(following) == 0 {
			return
		}
		o, p = 0, following[0]
		g.x.prefetch(&t.Fetch[1], p.first, p.first+p.tiles, iterations)
	}
	gy := g.gy.window(o, g.gemm.Cols)
	gy.prefetch(&t.Fetch[0], p.first, p.first+p.tiles, iterations)
}

// blockSum returns the sums of a block of the weights. sums has the memory of all blocks' sums
// at the points, or is nil if they are not needed.
func (g *gradient) blockSum(c, o int, sums []float32) blockSums {
	size := g.pointsSize()
	s := blockSums{
		c: c, rows: min(g.blockRows(), g.s.C-c),
		o: o, width: min(g.gemm.Cols, tensor.Round16(g.s.O-o)),
	}
	if sums != nil {
		s.points = sums[g.blockIndex(&s)*size:][:size]
	}
	return s
}

func (g *gradient) blockIndex(s *blockSums) int {
	return s.c/g.blockRows()*g.panels() + s.o/g.gemm.Cols
}

// taps returns a block's gradient of a micro-batch.
func (g *gradient) taps(s *blockSums, batch int) []float32 {
	size := g.batchTaps() / g.blocks()
	return g.sums[(g.blockIndex(s)*g.batches()+batch)*size:][:size]
}

// A totalJob adds the micro-batches' gradients of a block of weights per task.
type totalJob gradient

func (j *totalJob) Do(th *threads.Thread, task int) {
	g := (*gradient)(j)
	s := g.blockSum(task/g.panels()*g.blockRows(), task%g.panels()*g.gemm.Cols, nil)
	var stack [bits.UintSize][]float32 // the sums stay in the memory of their first micro-batch
	for batch, end := range g.starts[1:] {
		last := g.pieces[end-1]
		stack[last.depth] = g.taps(&s, batch)
		for i := range last.additions {
			elementwise.AddTo(th, stack[last.depth-i-1], stack[last.depth-i])
		}
	}
	s.stack = stack[0]
	g.write(th, &s, th.Space(g.tapsSize()))
}

// If tasks are not whole micro-batches, the weights are cut into a part for each thread: some
// input channels by some outputs. Each thread transforms the tiles of x and gy that its part
// needs. Transforming some channels twice costs less than reading what another core has
// written, and than writing again what it has read.

// transformProducts is how many products at a point take as long as transforming a channel of
// a tile.
const transformProducts = 32

// divide cuts the weights into a part for each thread.
func (g *gradient) divide(threads int) {
	g.partRows, g.partPanels = split.Grid(threads, tensor.Round16(g.s.C)/16, g.panels(), func(groups, panels int) int {
		return partCost(16*groups, g.gemm.Cols*panels)
	})
}

// partCost estimates the time for a tile and some input channels and outputs, in products at a point.
func partCost(rows, outputs int) int { return rows*outputs + (rows+outputs)*transformProducts }

// measure computes how much memory the parts need at a time, and how much of it they keep from
// one block of tiles to the next.
func (g *gradient) measure() {
	g.blockTiles, g.runTiles, g.keptPoints, g.keptRows = 0, 0, 0, 1
	var block, run []piece
	for rest := g.pieces; len(rest) > 0; {
		block, rest = nextBlock(rest, g.partTiles())
		g.blockTiles = max(g.blockTiles, tilesOf(block))
		if len(rest) > 0 {
			g.keptRows = (16*g.partRows.Longest() + g.blockRows() - 1) / g.blockRows()
		}
		if !block[len(block)-1].closes {
			g.keptPoints = g.pointsSize()
		}
		for len(block) > 0 {
			run, block = nextRun(block)
			g.runTiles = max(g.runTiles, tilesOf(run))
		}
	}
}

// keptSize returns the floats that are kept for a block of rows of a panel.
func (g *gradient) keptSize() int { return g.keptPoints + g.stackSize() }

// partSize returns the floats of a part's memory.
func (g *gradient) partSize() int {
	panels := g.partPanels.Longest()
	return g.keptRows*panels*g.keptSize() +
		planesFloats(g.blockTiles, panels*g.gemm.Cols, g.gemm.Cols) +
		planesFloats(g.runTiles, g.blockRows(), g.blockRows())
}

// partScratch returns the floats of a thread's scratch.
func (g *gradient) partScratch() int { return tileScratch + g.pointsSize() + g.tapsSize() }

func (g *gradient) runParts() {
	g.measure()
	parts := g.partRows.Parts * g.partPanels.Parts
	g.memory = g.pool.Shared(parts * g.partSize())
	g.pool.Reserve(g.partScratch())
	g.pool.Run(parts, (*partsJob)(g))
}

// partTiles returns how many tiles a block of a part should have at most.
func (g *gradient) partTiles() int {
	return g.BlockFloats / (points * g.gemm.Cols * g.partPanels.Longest())
}

// nextBlock splits the pieces of a block of about limit tiles off pieces: whole micro-batches, or a
// part of one that is too large.
func nextBlock(pieces []piece, limit int) (block, rest []piece) {
	n, tiles, whole := 0, 0, 0
	for n < len(pieces) && (n == 0 || tiles+pieces[n].tiles <= limit) {
		tiles += pieces[n].tiles
		n++
		if pieces[n-1].closes {
			whole = n
		}
	}
	if whole > 0 {
		n = whole
	}
	return pieces[:n], pieces[n:]
}

// nextRun splits the pieces of the first micro-batch off a block.
func nextRun(block []piece) (run, rest []piece) {
	n := 1
	for n < len(block) && !block[n].opens {
		n++
	}
	return block[:n], block[n:]
}

// tilesOf returns the number of tiles of successive pieces.
func tilesOf(pieces []piece) int {
	last := pieces[len(pieces)-1]
	return last.first + last.tiles - pieces[0].first
}

// A partsJob computes the gradients of one part per task, one block of tiles after the
// other.
type partsJob gradient

func (j *partsJob) Do(th *threads.Thread, task int) {
	g := (*gradient)(j)
	row, panel := task/g.partPanels.Parts, task%g.partPanels.Parts
	p := part{
		g: g, th: th, l: locals.Of(th),
		c: 16 * g.partRows.From(row), cEnd: min(16*g.partRows.From(row+1), g.s.C),
		o: g.gemm.Cols * g.partPanels.From(panel), oEnd: min(g.gemm.Cols*g.partPanels.From(panel+1), g.s.O),
	}
	scratch, memory := th.Space(g.partScratch()), g.memory[task*g.partSize():][:g.partSize()]
	p.scratch, scratch = scratch[:tileScratch], scratch[tileScratch:]
	p.points, p.spare = scratch[:g.pointsSize()], scratch[g.pointsSize():]
	kept := g.keptRows * g.partPanels.Longest() * g.keptSize()
	p.kept, p.tiles = memory[:kept], memory[kept:]
	for rest := g.pieces; len(rest) > 0; {
		var block []piece
		block, rest = nextBlock(rest, g.partTiles())
		p.add(block, len(rest) == 0)
	}
	p.l.tile = gemm.Tile{}
}

// A part is the weights from input channels c to cEnd, to outputs o to oEnd.
type part struct {
	g             *gradient
	th            *threads.Thread
	l             *local
	c, cEnd       int
	o, oEnd       int
	scratch       []float32
	points, spare []float32 // of the current sums
	kept          []float32 // of sums: [rows][panel], without rows if there is one block
	tiles         []float32 // transformed
}

// add adds a block of tiles to the sums, and writes the gradients after the last block. It
// transforms the tiles of gy for the whole block. It transforms those of x for some channels
// and one micro-batch at a time, so that they stay in the core's second-level cache for all
// panels.
func (p *part) add(block []piece, last bool) {
	g, first := p.g, block[0].first
	gy := g.gy.window(p.o, p.oEnd-p.o)
	d, rest := newPlanes(p.tiles, tilesOf(block), gy.c, g.gemm.Cols)
	gy.transform(p.l, p.scratch, g.x.grid.walk(first, tilesOf(block)), &d)
	g.round(p.th, &d, block)
	for c := p.c; c < p.cEnd; c += g.blockRows() {
		x := g.x.window(c, min(g.blockRows(), p.cEnd-c))
		var run []piece
		for runs := block; len(runs) > 0; {
			run, runs = nextRun(runs)
			begin, tiles := run[0].first, tilesOf(run)
			v, _ := newPlanes(rest, tiles, x.c, tensor.Round16(x.c))
			x.transform(p.l, p.scratch, g.x.grid.walk(begin, tiles), &v)
			g.round(p.th, &v, run)
			for o := p.o; o < p.oEnd; o += g.gemm.Cols {
				s, b := p.sum(c, x.c, o), d.block(o-p.o)
				b.v = b.v[(begin-first)*b.pitch:]
				g.multiply(&p.l.tile, &s, v.block(0), b, begin, run, 0, points)
				g.close(p.th, &s, run[len(run)-1], last && len(runs) == 0)
			}
		}
	}
}

// sum returns the sums of rows input channels from c on, for the panel from output o on.
func (p *part) sum(c, rows, o int) blockSums {
	g := p.g
	i := (o - p.o) / g.gemm.Cols
	if g.keptRows > 1 {
		i += (c - p.c) / g.blockRows() * g.partPanels.Longest()
	}
	kept := p.kept[i*g.keptSize():][:g.keptSize()]
	s := blockSums{
		c: c, rows: rows, o: o, width: min(g.gemm.Cols, tensor.Round16(g.s.O-o)),
		points: p.points, stack: kept[g.keptPoints:], spare: p.spare, temp: p.scratch[:transformTemp],
	}
	if g.keptPoints > 0 {
		s.points = kept
	}
	return s
}
