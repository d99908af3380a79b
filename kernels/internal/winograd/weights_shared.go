package winograd

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// With many threads, parts would transform each tile again and again. Then the threads first share the
// transforms of a wave of tiles, and then its products. These tasks are blocks of the weights or, if
// there are too few, points of the blocks.

// A wave is the pieces whose tiles are transformed at a time.
type wave struct {
	pieces []piece
	last   bool
	v, d   planes
	tiles  split.Partition // divides the tiles among the tasks that transform
	units  split.Partition // divides the blocks, or all their points, among the tasks that multiply
	kept   []float32       // [block]: its sums at the points and its stack; nil if tasks have them
}

// waveFloats is about how many floats of transformed tiles a wave has for each thread.
const waveFloats = 64 << 10

// sharesTransforms reports whether that is faster than the parts of divide. It costs a quarter more,
// because cores read what others have written.
func (g *gradient) sharesTransforms(threads int) bool {
	part := partCost(16*g.partRows.Longest(), g.gemm.Cols*g.partPanels.Longest())
	return 4*threads*part > 5*partCost(tensor.Round16(g.s.C), g.gemm.Cols*g.panels())
}

// byPoints reports whether whole blocks would leave threads idle.
func (g *gradient) byPoints() bool {
	n := g.pool.Threads()
	return 7*split.Even(g.blocks(), n).Parts*n > 8*g.blocks()
}

// waveTiles returns about how many tiles a wave has. They outweigh the sums that it reads and writes.
func (g *gradient) waveTiles() int {
	c, o := g.s.C, g.s.O
	return min(max(g.pool.Threads()*waveFloats/(points*(c+o)), min(4*c*o/(c+o), 256)), g.BlockFloats)
}

// nextWave splits a wave off pieces. If tasks are points, it ends with a micro-batch.
func (g *gradient) nextWave(pieces []piece) (wave, rest []piece) {
	wave, _ = nextBlock(pieces, g.waveTiles())
	if g.byPoints() {
		wave, _ = nextRun(wave)
	}
	return wave, pieces[len(wave):]
}

func (g *gradient) runWaves() {
	p, w := g.pool, &g.wave
	most, kept := 0, 0
	for rest := g.pieces; len(rest) > 0; {
		w.pieces, rest = g.nextWave(rest)
		most = max(most, tilesOf(w.pieces))
		if len(rest) > 0 || g.byPoints() {
			kept = g.blocks() * g.blockFloats()
		}
	}
	memory := p.Shared(kept + planesFloats(most, g.s.C, g.blockRows()) + planesFloats(most, g.s.O, g.gemm.Cols))
	if kept > 0 {
		w.kept = memory[:kept]
	}
	p.Reserve(g.waveSpace())
	for rest := g.pieces; len(rest) > 0; {
		w.pieces, rest = g.nextWave(rest)
		tiles, free := tilesOf(w.pieces), memory[kept:]
		w.v, free = newPlanes(free, tiles, g.s.C, g.blockRows())
		w.d, _ = newPlanes(free, tiles, g.s.O, g.gemm.Cols)
		w.last, w.tiles = len(rest) == 0, split.Partition{N: tiles, Parts: min(tiles, 2*p.Threads())}
		p.Run(2*w.tiles.Parts, (*transformJob)(g))
		if g.gemm.Integer {
			p.Run(points, (*roundWaveJob)(g))
		}
		g.multiplyWave()
	}
	*w = wave{}
}

func (g *gradient) multiplyWave() {
	p, w := g.pool, &g.wave
	if !g.byPoints() {
		w.units = split.Partition{N: g.blocks(), Parts: min(g.blocks(), 4*p.Threads())}
		p.Run(w.units.Parts, (*blockSumsJob)(g))
		return
	}
	units := points * g.blocks()
	w.units = split.Partition{N: units, Parts: min(units, 3*p.Threads())}
	p.Run(w.units.Parts, (*pointsJob)(g))
	if w.pieces[len(w.pieces)-1].closes {
		p.Run(g.blocks(), (*closeJob)(g))
	}
}

// blockFloats returns the floats of a block's sums at the points and of its stack.
func (g *gradient) blockFloats() int { return g.pointsSize() + g.stackSize() }

// waveSpace returns the scratch floats of a task.
func (g *gradient) waveSpace() int { return tileScratch + g.tapsSize() + g.blockFloats() }

// waveSums returns the sums of block i.
func (g *gradient) waveSums(th *threads.Thread, i int) blockSums {
	space := th.Space(g.waveSpace())
	own := space[tileScratch+g.tapsSize():]
	if g.wave.kept != nil {
		own = tensor.Plane(g.wave.kept, i, g.blockFloats())
	}
	s := g.blockSum(i/g.panels()*g.blockRows(), i%g.panels()*g.gemm.Cols, nil)
	s.points, s.stack = own[:g.pointsSize()], own[g.pointsSize():]
	s.temp, s.spare = space[:transformTemp], space[tileScratch:][:g.tapsSize()]
	return s
}

// A transformJob transforms some tiles of x or of gy per task.
type transformJob gradient

func (j *transformJob) Do(th *threads.Thread, task int) {
	w, from, to := &j.wave, &j.x, &j.wave.v
	if task >= w.tiles.Parts {
		task, from, to = task-w.tiles.Parts, &j.gy, &w.d
	}
	first, n := w.tiles.Part(task)
	tiles := j.x.grid.walk(w.pieces[0].first+first, n)
	tiles.slot += first
	from.transform(locals.Of(th), th.Space(tileScratch), tiles, to)
}

// A blockSumsJob adds a wave to successive blocks per task.
type blockSumsJob gradient

func (j *blockSumsJob) Do(th *threads.Thread, task int) {
	g, w, t := (*gradient)(j), &j.wave, &locals.Of(th).tile
	for i := w.units.From(task); i < w.units.From(task+1); i++ {
		s := g.waveSums(th, i)
		var run []piece
		for runs := w.pieces; len(runs) > 0; {
			run, runs = nextRun(runs)
			g.multiply(t, &s, w.v.block(s.c), w.d.block(s.o), w.pieces[0].first, run, 0, points)
			g.close(th, &s, run[len(run)-1], w.last && len(runs) == 0)
		}
	}
	*t = gemm.Tile{}
}

// A pointsJob adds a wave to some points of blocks per task.
type pointsJob gradient

func (j *pointsJob) Do(th *threads.Thread, task int) {
	g, w, t := (*gradient)(j), &j.wave, &locals.Of(th).tile
	for i := w.units.From(task); i < w.units.From(task+1); i++ {
		s, point := g.waveSums(th, i%g.blocks()), i/g.blocks()
		g.multiply(t, &s, w.v.block(s.c), w.d.block(s.o), w.pieces[0].first, w.pieces, point, point+1)
	}
	*t = gemm.Tile{}
}

// A closeJob ends a micro-batch for a block per task.
type closeJob gradient

func (j *closeJob) Do(th *threads.Thread, task int) {
	g, w := (*gradient)(j), &j.wave
	s := g.waveSums(th, task)
	g.close(th, &s, w.pieces[len(w.pieces)-1], w.last)
}
