package winograd

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// If a piece has far fewer sums than transformed tiles, threads take whole pieces, and store their sums
// at the points. These are added afterwards in the fixed order. So the tiles stay in one core's cache.

// byPieces reports whether that pays, and each micro-batch has pieces for all threads.
func (g *gradient) byPieces(threads int) bool {
	pieces := len(g.pieces) / g.batches()
	return 3*g.s.C*g.s.O <= (g.s.C+g.s.O)*g.longest && split.Balanced(pieces, threads)
}

func (g *gradient) runPieces() {
	p, w, size := g.pool, &g.wave, g.batchSums()
	most, kept := max(waveFloats/size, 1)*p.Threads(), g.blocks()*g.blockFloats()
	memory := p.Shared(kept + min(most, len(g.pieces))*size)
	w.kept, g.sums = memory[:kept], memory[kept:]
	p.Reserve(max(g.batchSpace(), g.waveSpace()))
	var run []piece
	for rest := g.pieces; len(rest) > 0; {
		for run, rest = nextRun(rest); len(run) > 0; {
			w.pieces, run = run[:min(most, len(run))], run[min(most, len(run)):]
			w.units = split.Partition{N: len(w.pieces), Parts: min(len(w.pieces), 2*p.Threads())}
			p.Run(w.units.Parts, (*piecesJob)(g))
			w.units = split.Partition{N: points * g.blocks(), Parts: min(points*g.blocks(), p.Threads())}
			p.Run(w.units.Parts, (*addJob)(g))
		}
		w.last = len(rest) == 0
		p.Run(g.blocks(), (*closeJob)(g))
	}
	*w = wave{}
}

// A piecesJob computes the sums of successive pieces per task.
type piecesJob gradient

func (j *piecesJob) Do(th *threads.Thread, task int) {
	g := (*gradient)(j)
	first, n := g.wave.units.Part(task)
	for i := first; i < first+n; i++ {
		alone := g.wave.pieces[i]
		alone.opens = true
		g.addPiece(th, alone, g.wave.pieces[i+1:first+n], tensor.Plane(g.sums, i, g.batchSums()))
	}
	locals.Of(th).tile = gemm.Tile{}
}

// An addJob adds the sums of all pieces at some points of blocks per task.
type addJob gradient

func (j *addJob) Do(th *threads.Thread, task int) {
	g, w, size := (*gradient)(j), &j.wave, (*gradient)(j).sumSize()
	for unit := w.units.From(task); unit < w.units.From(task+1); unit++ {
		total := w.kept[unit/points*g.blockFloats()+unit%points*size:][:size]
		for i, p := range w.pieces {
			if sums := g.sums[i*g.batchSums()+unit*size:][:size]; p.opens {
				copy(total, sums)
			} else {
				elementwise.AddTo(th, total, sums)
			}
		}
	}
}
