package direct

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// Few weights give few blocks, and each of these reads all maps. Then threads take different pieces of
// the pixels instead. A piece is a chain of its own from +0, so it can be stored, and added to the others
// later in the fixed order. That happens in waves, whose sums stay in the caches.

// waveFloats is about how many sums a wave has for each thread.
const waveFloats = 128 << 10

// A wave is the pieces that are computed, and then added.
type wave struct {
	pieces []split.Summand
	runs   split.Partition // divides them among tasks
	block  int             // floats of a block's sums
	size   int             // floats of all blocks' sums
	sums   []float32       // [piece][block]
	stack  []float32       // [depth][block]
	slices split.Partition // divides size among the tasks that add, in vector groups
}

// piecesCost estimates how many cycles an output pixel takes on the busiest thread, if the threads take
// different pieces. It is like cost.
func (g *weightGradient) piecesCost(d division, threads int) float64 {
	n := len(g.summands)
	last := g.summands[n-1]
	stored := float64(g.s.Weights()*n) / float64((last.P+last.Pixels())*threads) // a cycle for each sum
	return g.cycles(d)*float64(split.Even(n*d.tasks(), threads).Parts)/float64(n) + stored
}

// runPieces is run for threads that take different pieces.
func (g *weightGradient) runPieces() {
	p, w := g.call.pool, &g.call.wave
	_, outputs, weights := g.largest(g.division)
	w.block = outputs * (weights + 1)
	w.size = g.tasks() * w.block
	rounds := split.Even(len(g.summands), p.Threads()).Parts
	waves := split.Even(rounds, max(waveFloats/w.size, 1))
	stack := split.StackDepth(g.call.cuts) * w.size
	memory := p.Shared(stack + min(waves.Longest()*p.Threads(), len(g.summands))*w.size)
	w.stack, w.sums = memory[:stack], memory[stack:]
	groups := w.size / tensor.VectorGroup
	w.slices = split.Partition{N: groups, Parts: min(max(2*p.Threads(), groups/256), (groups+3)/4)}
	for i := range waves.Parts {
		w.pieces = g.summands[waves.From(i)*p.Threads() : min(waves.From(i+1)*p.Threads(), len(g.summands))]
		w.runs = split.Partition{N: len(w.pieces), Parts: min(len(w.pieces), 4*p.Threads())}
		p.Run(w.runs.Parts*g.tasks(), (*piecesJob)(g))
		p.Run(w.slices.Parts, w)
	}
	p.Run(g.tasks()*outputs/g.gemm.Cols, (*panelJob)(g))
}

// A piecesJob computes a block of weights for successive pieces per task.
type piecesJob weightGradient

func (j *piecesJob) Do(th *threads.Thread, task int) {
	g, w := (*weightGradient)(j), &j.call.wave
	b, _ := g.begin(th, task%g.tasks())
	first, n := w.runs.Part(task / g.tasks())
	last := w.pieces[first+n-1]
	b.end = last.P + last.Pixels()
	for i := first; i < first+n; i++ {
		b.sums = tensor.Plane(tensor.Plane(w.sums, i, w.size), task%g.tasks(), w.block)
		g.add(b, w.pieces[i].PixelPiece)
	}
	b.release()
}

// Do adds a slice of the sums of all pieces.
func (w *wave) Do(th *threads.Thread, task int) {
	first, n := w.slices.Part(task)
	slice := func(v []float32, i int) []float32 {
		return v[i*w.size+first*tensor.VectorGroup:][:n*tensor.VectorGroup]
	}
	for i := range w.pieces {
		w.pieces[i].Push(th, slice(w.sums, i), func(depth int) []float32 { return slice(w.stack, depth) })
	}
}

// A panelJob writes a panel of a block's gradients per task.
type panelJob weightGradient

func (j *panelJob) Do(th *threads.Thread, task int) {
	g := (*weightGradient)(j)
	b, _ := g.begin(th, task%g.tasks())
	b.sums = tensor.Plane(g.call.wave.stack, task%g.tasks(), g.call.wave.block)
	if o := task / g.tasks() * g.gemm.Cols; o < b.outputs {
		g.write(b, o)
	}
	b.release()
}
