package kernels

import "math"

// If the sums of all weights at all points are few, a task computes the whole gradient of a
// micro-batch. Then only its own thread writes and reads the transformed tiles, most of them
// in its core's cache. Writing what another core has read takes several times as long.

// batchFloats is how many sums at the points a task has at most.
const batchFloats = 1 << 20

// batchTiles returns how many tiles a micro-batch needs at least to be a task. With these, the
// transformed tiles have more floats than the sums.
func batchTiles(s Conv) int {
	if winogradPoints*s.C*s.O > batchFloats {
		return math.MaxInt
	}
	return (s.C*s.O + s.C + s.O - 1) / (s.C + s.O)
}

// batchSums returns the floats of a micro-batch's sums at the points, and batchTaps those of
// its gradient.
func (g *winogradGradient) batchSums() int { return g.blocks() * g.pointsSize() }

func (g *winogradGradient) batchTaps() int { return g.blocks() * g.tapsSize() }

// blocks returns into how many blocks of rows and panels the weights are divided.
func (g *winogradGradient) blocks() int {
	return (g.s.C + g.blockRows() - 1) / g.blockRows() * g.panels()
}

// byBatches reports whether tasks are micro-batches. These must be large enough, and
// numerous enough to keep the threads busy to the end.
func (g *winogradGradient) byBatches(threads int) bool {
	n := g.batches()
	return 4*newPartition(n, threads).parts*threads <= 5*n && g.tiles()/n >= g.batchTiles
}

// tiles returns the number of tiles of all pieces.
func (g *winogradGradient) tiles() int {
	last := g.pieces[len(g.pieces)-1]
	return last.first + last.tiles
}

// batches returns the number of micro-batches that have examples.
func (g *winogradGradient) batches() (n int) {
	for _, p := range g.pieces {
		if p.closes {
			n++
		}
	}
	return n
}

// batch returns the pieces of the i-th micro-batch that has examples.
func (g *winogradGradient) batch(i int) []winogradPiece {
	first := 0
	for n, p := range g.pieces {
		if p.opens {
			first = n
		}
		if p.closes {
			if i == 0 {
				return g.pieces[first : n+1]
			}
			i--
		}
	}
	return nil
}

// longest returns the number of tiles of the longest piece.
func (g *winogradGradient) longest() (n int) {
	for _, p := range g.pieces {
		n = max(n, p.tiles)
	}
	return n
}

// batchSpace returns the scratch floats of a task.
func (g *winogradGradient) batchSpace() int {
	n := g.longest()
	return tileScratch + planesFloats(n, g.s.C, g.blockRows(), 0) + planesFloats(n, g.isa.cols, g.isa.cols, 0) + g.batchSums()
}

func (g *winogradGradient) runBatches() {
	p, n := g.pool, g.batches()
	g.sums = grow(g.sums, n*g.batchTaps())
	p.reserve(g.batchSpace())
	p.run(n, (*winogradBatch)(g))
	p.run(g.blocks(), (*winogradTotal)(g))
}

// A winogradBatch computes the gradient of one micro-batch per task.
type winogradBatch winogradGradient

func (j *winogradBatch) do(thread, task int) {
	g := (*winogradGradient)(j)
	l, rest := &g.pool.locals[thread], g.pool.space(thread, g.batchSpace())
	scratch, rest := rest[:tileScratch], rest[tileScratch:]
	sums, rest := rest[:g.batchSums()], rest[g.batchSums():]
	pieces := g.batch(task)
	for i := range pieces {
		piece := pieces[i : i+1]
		first, end := piece[0].first, piece[0].first+piece[0].tiles
		tiles := g.x.grid.walk(first, end-first)
		v, rest := newPlanes(rest, piece[0].tiles, g.s.C, g.blockRows(), 0)
		g.x.transform(g.isa, l, scratch, tiles, &v)
		for o := 0; o < g.s.O; o += g.isa.cols {
			gy := g.gy.window(o, g.isa.cols)
			d, _ := newPlanes(rest, piece[0].tiles, gy.c, round16(gy.c), 0)
			gy.transform(g.isa, l, scratch, tiles, &d)
			if g.cached {
				g.prefetch(&l.tile, pieces[i:], o)
			}
			for c := 0; c < g.s.C; c += g.blockRows() {
				s := g.blockSum(c, o, sums)
				g.multiply(&l.tile, &s, v.block(c), d.block(0), first, piece)
			}
		}
	}
	l.tile = tile{}
	for o := 0; o < g.s.O; o += g.isa.cols {
		for c := 0; c < g.s.C; c += g.blockRows() {
			s := g.blockSum(c, o, sums)
			s.stack, s.temp = g.taps(&s, task), scratch[:transformTemp]
			g.push(l, &s, winogradPiece{})
		}
	}
}

// prefetch makes t fetch the maps that are transformed after the panel from output o on of
// the first of some pieces.
func (g *winogradGradient) prefetch(t *tile, pieces []winogradPiece, o int) {
	p := pieces[0]
	rounds := winogradPoints * g.rowTiles(g.s.C, min(g.isa.cols, round16(g.s.O-o))).parts * g.isa.rounds(p.tiles)
	if o += g.isa.cols; o >= g.s.O {
		if len(pieces) == 1 {
			return
		}
		o, p = 0, pieces[1]
		g.x.prefetch(&t.fetch[1], p.first, p.first+p.tiles, rounds)
	}
	gy := g.gy.window(o, g.isa.cols)
	gy.prefetch(&t.fetch[0], p.first, p.first+p.tiles, rounds)
}

// blockSum returns the sums of a block of the weights. sums has the memory of all blocks' sums
// at the points, or is nil if they are not needed.
func (g *winogradGradient) blockSum(c, o int, sums []float32) winogradSum {
	size := g.pointsSize()
	s := winogradSum{
		c: c, rows: min(g.blockRows(), g.s.C-c),
		o: o, width: min(g.isa.cols, round16(g.s.O-o)),
	}
	if sums != nil {
		s.points = sums[g.blockIndex(&s)*size:][:size]
	}
	return s
}

func (g *winogradGradient) blockIndex(s *winogradSum) int {
	return s.c/g.blockRows()*g.panels() + s.o/g.isa.cols
}

// taps returns a block's gradient of a micro-batch.
func (g *winogradGradient) taps(s *winogradSum, batch int) []float32 {
	size := g.batchTaps() / g.blocks()
	return g.sums[(g.blockIndex(s)*g.batches()+batch)*size:][:size]
}

// A winogradTotal adds the micro-batches' gradients of a block of weights per task.
type winogradTotal winogradGradient

func (j *winogradTotal) do(thread, task int) {
	g := (*winogradGradient)(j)
	s := g.blockSum(task/g.panels()*g.blockRows(), task%g.panels()*g.isa.cols, nil)
	next := 0
	s.stack = g.total(&g.pool.locals[thread], &s, g.cuts, &next)
	g.write(thread, &s, g.pool.space(thread, g.tapsSize()))
}

// total adds the gradients of the micro-batches between cuts as tree.Sum does, in the memory
// of the first. next counts the micro-batches that have examples. It returns nil if there are
// none.
func (g *winogradGradient) total(l *local, s *winogradSum, cuts []int, next *int) []float32 {
	if len(cuts) == 2 {
		if cuts[0] == cuts[1] {
			return nil
		}
		*next++
		return g.taps(s, *next-1)
	}
	middle := len(cuts) / 2
	left, right := g.total(l, s, cuts[:middle+1], next), g.total(l, s, cuts[middle:], next)
	if left == nil {
		return right
	}
	if right != nil {
		g.isa.addTo(l, left, right)
	}
	return left
}
