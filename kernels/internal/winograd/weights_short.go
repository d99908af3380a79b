package winograd

import (
	"math"
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// If a micro-batch has few tiles, storing its sums at the 36 points takes longer than their products.
// Then one kernel multiplies and transforms squares of 16 channels by 16 outputs, in registers and in the
// L1 cache. The threads share the transforms of a wave of micro-batches, and then divide the squares.

// shortSums is the argument of that kernel. It sums the products of some tiles of v and d at all points,
// and transforms them to [16 channels][taps][16 outputs]. Then it pops additions such squares from
// the stack, adds them, and pushes the result. internal/gen depends on the layout.
type shortSums struct {
	v, d         unsafe.Pointer // [tile][36][16], shortPitch floats from a tile to the next
	tiles, bytes uintptr        // their number and size
	stack        unsafe.Pointer // the square above its top
	additions    uintptr
	temp         unsafe.Pointer // shortTemp floats
	constants    *winogradConstants
	// Each iteration prefetches a line at these addresses, and advances them by their steps.
	vAhead, vStep, dAhead, dStep uintptr
}

const (
	shortPitch = (points + 1) * 16
	shortTemp  = 8 * 5 * 6 * 16
)

// shortTiles is how many tiles a short micro-batch has at most.
const shortTiles = 12

// shortSide is how many squares a task has along each side. Their operands and stacks stay in the L2 cache.
const shortSide = 2

// short reports whether the call's micro-batches are short, and its squares enough for the threads.
func (g *gradient) short(threads int) bool {
	squares := tensor.Round16(g.s.C) / 16 * tensor.Round16(g.s.O) / 16
	fewTiles := g.longest <= g.ShortTiles && len(g.pieces) == g.batches()
	return fewTiles && squares >= threads && !g.gemm.Integer && loops.Active().short[g.s.KH] != nil
}

// squareStack returns the floats of a square's stack.
func (g *gradient) squareStack() int { return split.StackDepth(g.cuts) * 16 * g.s.KH * g.s.KW * 16 }

func (g *gradient) runShort() {
	p, w, c, o := g.pool, &g.wave, tensor.Round16(g.s.C), tensor.Round16(g.s.O)
	g.rows, g.columns = split.Even(c/16, shortSide), split.Even(o/16, shortSide)
	if p.Threads() > 1 {
		g.columns.Parts = max(g.columns.Parts, p.Parts(g.rows.Parts, o/16))
		g.rows.Parts = max(g.rows.Parts, p.Parts(g.columns.Parts, c/16))
	}
	most, kept := min(max(g.waveTiles(), g.longest), tilesOf(g.pieces)), 0
	if most < tilesOf(g.pieces) {
		kept = c / 16 * o / 16 * g.squareStack()
	}
	memory := p.Shared(kept + (c+o)/16*most*shortPitch)
	p.Reserve(g.shortSpace())
	for rest := g.pieces; len(rest) > 0; {
		w.pieces, rest = nextBlock(rest, most)
		tiles := tilesOf(w.pieces)
		w.v = planes{v: memory[kept:], tiles: tiles, channels: c, width: 16, byTiles: true}
		w.d = planes{v: w.v.v[c/16*tiles*shortPitch:], tiles: tiles, channels: o, width: 16, byTiles: true}
		w.kept, w.last, w.tiles = memory[:kept], len(rest) == 0, split.Partition{N: tiles, Parts: min(tiles, max(p.Threads(), tiles*c/2048))}
		p.Run(2*w.tiles.Parts, (*shortTransformJob)(g))
		p.Run(g.rows.Parts*g.columns.Parts, (*shortJob)(g))
	}
	*w = wave{}
}

// shortSpace returns the scratch floats of a task.
func (g *gradient) shortSpace() int {
	return max(tileScratch, shortTemp+g.rows.Longest()*g.columns.Longest()*g.squareStack())
}

// A shortTransformJob is a transformJob that also blanks the points whose products are not needed. Those
// products become −0, which changes no sum.
type shortTransformJob gradient

func (j *shortTransformJob) Do(th *threads.Thread, task int) {
	(*transformJob)(j).Do(th, task)
	g, to := (*gradient)(j), &j.wave.d
	var blank [16]float32
	if task < g.wave.tiles.Parts {
		to = &j.wave.v
		for i := range blank {
			blank[i] = float32(math.Copysign(0, -1))
		}
	}
	first, n := g.wave.tiles.Part(task % g.wave.tiles.Parts)
	for point := range points {
		_, run, period := g.needed(point, to.tiles)
		for tile := first; tile < first+n && run < period; tile++ {
			for c := 0; c < to.channels && tile%period >= run; c += 16 {
				*(*[16]float32)(to.v[(c/16*to.tiles+tile)*shortPitch+16*point:]) = blank
			}
		}
	}
}

// A shortJob adds a wave to some rows and columns of squares per task.
type shortJob gradient

func (j *shortJob) Do(th *threads.Thread, task int) {
	g, w, s, space := (*gradient)(j), &j.wave, &locals.Of(th).short, th.Space((*gradient)(j).shortSpace())
	row, rows := g.rows.Part(task / g.columns.Parts)
	column, columns := g.columns.Part(task % g.columns.Parts)
	taps, stacks, kernel := g.s.KH*g.s.KW, space[shortTemp:], loops.Active().short[g.s.KH]
	if len(w.kept) > 0 {
		stacks = w.kept[(row*g.columns.N+column*rows)*g.squareStack():]
	}
	// Each square prefetches its share of the next micro-batch's tiles.
	step := uintptr(4 * shortPitch / loops.Active().shortIterations)
	*s = shortSums{temp: unsafe.Pointer(&space[0]), constants: &factors, vStep: step/uintptr(columns) + 1, dStep: step/uintptr(rows) + 1}
	for i, p := range w.pieces {
		s.tiles, s.bytes, s.additions = uintptr(p.tiles), uintptr(4*shortPitch*p.tiles), uintptr(p.additions)
		tile, last := p.first-w.pieces[0].first, i == len(w.pieces)-1
		vNext, dNext, vShare, dShare := s.bytes, s.bytes, s.bytes/uintptr(columns), s.bytes/uintptr(rows)
		if last { // the first of the next task
			vNext, dNext = uintptr(-4*shortPitch*tile), uintptr(4*shortPitch*(columns*w.d.tiles-tile))
		}
		for c := range columns {
			for r := range rows {
				stack := tensor.Plane(stacks, c*rows+r, g.squareStack())
				s.v = unsafe.Pointer(&w.v.v[((row+r)*w.v.tiles+tile)*shortPitch])
				s.d = unsafe.Pointer(&w.d.v[((column+c)*w.d.tiles+tile)*shortPitch])
				s.vAhead, s.dAhead = uintptr(s.v)+vNext+uintptr(c)*vShare, uintptr(s.d)+dNext+uintptr(r)*dShare
				s.stack = unsafe.Pointer(&stack[p.depth*16*taps*16])
				kernel(s)
				if channel, o := 16*(row+r), 16*(column+c); last && w.last {
					g.gemm.TransposeTo(th, min(16, g.s.C-channel)*taps, min(16, g.s.O-o), stack, 16, g.gw[(o*g.s.C+channel)*taps:], g.s.C*taps)
				}
			}
		}
	}
	*s = shortSums{}
}
