package kernels

// If tasks are not whole micro-batches, the weights are cut into a part for each thread: some
// input channels by some outputs. Each thread transforms the tiles of x and gy that its part
// needs. Transforming some channels twice costs less than reading what another core has
// written, and than writing again what it has read.

// transformProducts is how many products at a point take as long as transforming a channel of
// a tile.
const transformProducts = 32

// divide cuts the weights into a part for each thread.
func (g *winogradGradient) divide(threads int) {
	g.partRows, g.partPanels = divide(threads, round16(g.s.C)/16, g.panels(), func(groups, panels int) int {
		return (16*groups + transformProducts) * (g.isa.cols*panels + transformProducts)
	})
}

// measure computes how much memory the parts need at a time, and how much of it they keep from
// one block of tiles to the next.
func (g *winogradGradient) measure() {
	g.blockTiles, g.runTiles, g.keptPoints, g.keptRows = 0, 0, 0, 1
	var block, run []winogradPiece
	for rest := g.pieces; len(rest) > 0; {
		block, rest = g.nextBlock(rest)
		g.blockTiles = max(g.blockTiles, tilesOf(block))
		if len(rest) > 0 {
			g.keptRows = (16*g.partRows.longest() + g.blockRows() - 1) / g.blockRows()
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
func (g *winogradGradient) keptSize() int { return g.keptPoints + g.stackSize() }

// partSize returns the floats of a part's memory.
func (g *winogradGradient) partSize() int {
	panels := g.partPanels.longest()
	return g.keptRows*panels*g.keptSize() +
		planesFloats(g.blockTiles, panels*g.isa.cols, g.isa.cols, 0) +
		planesFloats(g.runTiles, g.blockRows(), g.blockRows(), 0)
}

// partScratch returns the floats of a thread's scratch.
func (g *winogradGradient) partScratch() int { return tileScratch + g.pointsSize() + g.tapsSize() }

func (g *winogradGradient) runParts() {
	g.divide(g.pool.threads)
	g.measure()
	parts := g.partRows.parts * g.partPanels.parts
	g.memory = grow(g.memory, parts*g.partSize())
	g.pool.reserve(g.partScratch())
	g.pool.run(parts, (*winogradParts)(g))
}

// nextBlock splits the pieces of a block off pieces: whole micro-batches, or a part of one
// that is too large.
func (g *winogradGradient) nextBlock(pieces []winogradPiece) (block, rest []winogradPiece) {
	limit := g.blockFloats / (winogradPoints * g.isa.cols * g.partPanels.longest())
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
func nextRun(block []winogradPiece) (run, rest []winogradPiece) {
	n := 1
	for n < len(block) && !block[n].opens {
		n++
	}
	return block[:n], block[n:]
}

// tilesOf returns the number of tiles of successive pieces.
func tilesOf(pieces []winogradPiece) int {
	last := pieces[len(pieces)-1]
	return last.first + last.tiles - pieces[0].first
}

// A winogradParts computes the gradients of one part per task, one block of tiles after the
// other.
type winogradParts winogradGradient

func (j *winogradParts) do(thread, task int) {
	g := (*winogradGradient)(j)
	row, panel := task/g.partPanels.parts, task%g.partPanels.parts
	p := winogradPart{
		g: g, thread: thread, l: &g.pool.locals[thread],
		c: 16 * g.partRows.from(row), cEnd: min(16*g.partRows.from(row+1), g.s.C),
		o: g.isa.cols * g.partPanels.from(panel), oEnd: min(g.isa.cols*g.partPanels.from(panel+1), g.s.O),
	}
	scratch, memory := g.pool.space(thread, g.partScratch()), g.memory[task*g.partSize():][:g.partSize()]
	p.scratch, scratch = scratch[:tileScratch], scratch[tileScratch:]
	p.points, p.spare = scratch[:g.pointsSize()], scratch[g.pointsSize():]
	kept := g.keptRows * g.partPanels.longest() * g.keptSize()
	p.kept, p.tiles = memory[:kept], memory[kept:]
	for rest := g.pieces; len(rest) > 0; {
		var block []winogradPiece
		block, rest = g.nextBlock(rest)
		p.add(block, len(rest) == 0)
	}
	p.l.tile = tile{}
}

// A winogradPart is the weights from input channels c to cEnd, to outputs o to oEnd.
type winogradPart struct {
	g             *winogradGradient
	thread        int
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
func (p *winogradPart) add(block []winogradPiece, last bool) {
	g, first := p.g, block[0].first
	gy := g.gy.window(p.o, p.oEnd-p.o)
	d, rest := newPlanes(p.tiles, tilesOf(block), gy.c, g.isa.cols, 0)
	gy.transform(g.isa, p.l, p.scratch, g.x.grid.walk(first, tilesOf(block)), &d)
	for c := p.c; c < p.cEnd; c += g.blockRows() {
		x := g.x.window(c, min(g.blockRows(), p.cEnd-c))
		var run []winogradPiece
		for runs := block; len(runs) > 0; {
			run, runs = nextRun(runs)
			begin, tiles := run[0].first, tilesOf(run)
			v, _ := newPlanes(rest, tiles, x.c, round16(x.c), 0)
			x.transform(g.isa, p.l, p.scratch, g.x.grid.walk(begin, tiles), &v)
			for o := p.o; o < p.oEnd; o += g.isa.cols {
				s, b := p.sum(c, x.c, o), d.block(o-p.o)
				b.v = b.v[(begin-first)*b.pitch:]
				g.multiply(&p.l.tile, &s, v.block(0), b, begin, run)
				if end := run[len(run)-1]; end.closes {
					g.push(p.l, &s, end)
				}
				if last && len(runs) == 0 {
					g.write(p.thread, &s, p.spare)
				}
			}
		}
	}
}

// sum returns the sums of rows input channels from c on, for the panel from output o on.
func (p *winogradPart) sum(c, rows, o int) winogradSum {
	g := p.g
	i := (o - p.o) / g.isa.cols
	if g.keptRows > 1 {
		i += (c - p.c) / g.blockRows() * g.partPanels.longest()
	}
	kept := p.kept[i*g.keptSize():][:g.keptSize()]
	s := winogradSum{
		c: c, rows: rows, o: o, width: min(g.isa.cols, round16(g.s.O-o)),
		points: p.points, stack: kept[g.keptPoints:], spare: p.spare, temp: p.scratch[:transformTemp],
	}
	if g.keptPoints > 0 {
		s.points = kept
	}
	return s
}
