package nn

import (
	"fmt"
	"iter"
	"sync"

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
	piece := n.NewPass(nil).piece
	teams, examples := n.forwardTeams(threads, piece)
	if n.small() {
		return max(piece, teams*examples)
	}
	return piece + (teams-1)*examples // the first team's maps grow to a piece if it computes alone
}

// LimitEvaluation makes evaluations hold at most that many examples at a time, at least one. The
// pass then also does without SplitMemory. That saves memory and changes no bits.
func (p *Pass) LimitEvaluation(examples int) {
	p.piece, p.limited = max(1, min(p.piece, examples)), true
}

// Evaluate computes the sums that Gradient returns, without dropout.
func (p *Pass) Evaluate(params []float32, b Batch) Sums {
	n := p.check(params, b)
	p.begin(params, false)
	p.losses = floats.Grown(p.losses, n)
	hits := p.evaluate(Views{}, b, p.losses)
	p.run.params = nil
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
		hits.Add(p.evaluate(v.views, b, p.losses[at:end]))
		at = end
	}
	if at != n {
		panic(fmt.Sprintf("nn: blocks of %d examples, the cuts divide %d", at, n))
	}
	p.run.params = nil
	return p.sums(hits, cuts)
}

// An evaluation is the state of a call of evaluate.
type evaluation struct {
	views  Views
	batch  Batch
	losses []float64
	lock   sync.Mutex
	hits   kernels.Hits
	piece  func(team *Pass, low, high int) // compute, bound once
}

// evaluate computes the losses of some examples.
func (p *Pass) evaluate(views Views, b Batch, losses []float64) kernels.Hits {
	e := &p.evaluation
	if e.piece == nil {
		e.piece = e.compute
	}
	e.views, e.batch, e.losses, e.hits = views, b, losses, kernels.Hits{}
	p.inPieces(len(b.Labels), p.op.start, len(p.op.links), e.piece)
	e.batch, e.losses = Batch{}, nil
	return e.hits
}

func (e *evaluation) compute(team *Pass, low, high int) {
	b := e.batch.Slice(low, high)
	b.share(team.run.pool)
	outputs, hits := team.forwardViews(e.views, b.Images, b.Labels, e.losses[low:high])
	team.report(b, outputs)
	e.lock.Lock()
	defer e.lock.Unlock()
	e.hits.Add(hits)
}

// report calls b.Scored with the outputs of b's examples, which it may change.
func (p *Pass) report(b Batch, outputs []float32) {
	if b.Scored == nil {
		return
	}
	p.op.toScores(outputs)
	for i, classes := 0, p.net.Classes(); i*classes < len(outputs); i++ {
		b.Scored(b.First+i, outputs[i*classes:][:classes])
	}
}
