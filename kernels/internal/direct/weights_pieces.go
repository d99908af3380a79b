package direct

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// Few weights give few blocks, and each of these reads all maps. Then threads take different pieces of
// the pixels instead, in split.Waves.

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
	p := g.call.pool
	_, outputs, weights := g.largest(g.division)
	g.call.total = g.waves.Sum(p, g.summands, g.call.cuts, g.tasks(), outputs*(weights+1), (*piecesJob)(g))
	p.Run(g.tasks()*outputs/g.gemm.Cols, (*panelJob)(g))
}

// A piecesJob computes a block of weights for successive pieces.
type piecesJob weightGradient

func (j *piecesJob) SumPieces(th *threads.Thread, block int, pieces []split.Summand, sums tensor.Maps) {
	g, last := (*weightGradient)(j), pieces[len(pieces)-1]
	b, _ := g.begin(th, block)
	b.end = last.P + last.Pixels()
	for i := range pieces {
		b.sums = sums.From(i).V
		g.add(b, pieces[i].PixelPiece)
	}
	b.release()
}

// A panelJob writes a panel of a block's gradients per task.
type panelJob weightGradient

func (j *panelJob) Do(th *threads.Thread, task int) {
	g := (*weightGradient)(j)
	b, _ := g.begin(th, task%g.tasks())
	b.sums = tensor.Plane(g.call.total, task%g.tasks(), len(g.call.total)/g.tasks())
	if o := task / g.tasks() * g.gemm.Cols; o < b.outputs {
		g.write(b, o)
	}
	b.release()
}
