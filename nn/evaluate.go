package nn

import (
	"fmt"
	"iter"

	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// Limits of how many examples an evaluation computes at a time. They change no bits,
// because an example's loss depends only on that example.
const (
	evaluationPiece = 128
	evaluationBytes = 256 << 20
)

// Piece returns how many examples an evaluation computes at a time.
func (p *Pass) Piece() int { return p.piece }

// EvaluatedAtOnce returns how many examples an evaluation with the given threads holds at a time,
// unless it is limited.
func (n *Net) EvaluatedAtOnce(threads int) int {
	p := n.NewPass(nil)
	if n.small() && threads > 1 {
		return max(p.piece, threads*splitExamples)
	}
	return p.piece
}

// LimitEvaluation makes evaluations hold at most that many examples at a time, at least one. The
// pass then also does without SplitMemory. That saves memory and changes no bits.
func (p *Pass) LimitEvaluation(examples int) {
	p.piece, p.undivided = max(1, min(p.piece, examples)), true
}

// Evaluate computes the sums that Gradient returns, without dropout.
func (p *Pass) Evaluate(params []float32, b Batch) Sums {
	n := p.check(params, b)
	p.begin(params, false)
	p.losses = floats.Grown(p.losses, n)
	hits := p.Viewer(Views{}).evaluate(b, p.losses)
	p.end()
	return p.sums(hits, b.Cuts)
}

// EvaluateBlocks is Evaluate for more examples than fit into memory. blocks yields
// them in order, in batches whose Cuts are ignored. cuts are the Cuts of all examples
// together.
func (p *Pass) EvaluateBlocks(params []float32, cuts []int, blocks iter.Seq[Batch]) Sums {
	return p.Viewer(Views{}).EvaluateBlocks(params, cuts, blocks)
}

// EvaluateBlocks is Pass.EvaluateBlocks for the mean outputs.
func (v *Viewer) EvaluateBlocks(params []float32, cuts []int, blocks iter.Seq[Batch]) Sums {
	p, n := v.pass, cuts[len(cuts)-1]
	p.checkCuts(params, cuts, n)
	p.begin(params, false)
	p.losses = floats.Grown(p.losses, n)
	var hits kernels.Hits
	at, size := 0, v.size()
	for b := range blocks {
		end := at + len(b.Labels)
		if end > n || len(b.Images) != len(b.Labels)*size {
			panic(fmt.Sprintf("nn: a block of %d labels and %d values after %d of %d examples, want %v each", len(b.Labels), len(b.Images), at, n, p.in()))
		}
		hits.Add(v.evaluate(b, p.losses[at:end]))
		at = end
	}
	if at != n {
		panic(fmt.Sprintf("nn: blocks of %d examples, the cuts divide %d", at, n))
	}
	p.end()
	return p.sums(hits, cuts)
}

// evaluate computes the losses of some examples, Piece of them at a time.
func (v *Viewer) evaluate(b Batch, losses []float64) (hits kernels.Hits) {
	p := v.pass
	if v.views == (Views{}) && p.net.small() && !p.undivided && p.run.pool.Threads() > 1 {
		return p.parts().evaluate(p.run.pool, p.run.params, b, losses)
	}
	b.share(p.run.pool)
	size := v.size()
	for low := 0; low < len(b.Labels); low += p.piece {
		high := min(low+p.piece, len(b.Labels))
		outputs, h := v.forward(b.Images[low*size:high*size], b.Labels[low:high], losses[low:high])
		hits.Add(h)
		p.report(b, low, outputs)
	}
	return hits
}

// report calls b.Scored with the outputs of b's examples from first on, which it may change.
func (p *Pass) report(b Batch, first int, outputs []float32) {
	if b.Scored == nil {
		return
	}
	p.op.toScores(outputs)
	for i, classes := 0, p.net.Classes(); i*classes < len(outputs); i++ {
		b.Scored(b.First+first+i, outputs[i*classes:][:classes])
	}
}
