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
	maxEvalSubBatchExamples = 128
	maxEvalActivationBytes  = 256 << 20
)

// Piece returns how many examples an evaluation computes at a time.
func (p *Pass) Piece() int { return p.evalSubBatchSize }

// EvaluatedAtOnce returns how many examples an evaluation with the given threads holds at a time,
// unless it is limited.
func (n *Net) EvaluatedAtOnce(threads int) int {
	piece := n.NewPass(nil).evalSubBatchSize
	teams, examples := n.forwardTeamLimits(threads, piece)
	if n.fitsInCache() {
		return max(piece, teams*examples)
	}
	return piece + (teams-1)*examples // the first team's maps grow to a piece if it computes alone
}

// LimitEvaluation makes evaluations hold at most that many examples at a time, at least one. The
// pass then also does without SplitMemory. That saves memory and changes no bits.
func (p *Pass) LimitEvaluation(examples int) {
	p.evalSubBatchSize, p.memoryLimited = max(1, min(p.evalSubBatchSize, examples)), true
}

// Evaluate computes the sums that Gradient returns, without dropout.
func (p *Pass) Evaluate(params []float32, b Batch) Sums {
	n := p.checkBatch(params, b)
	p.beginPass(params, false)
	p.exampleLosses = floats.Grown(p.exampleLosses, n)
	hits := p.evaluate(Views{}, b, p.exampleLosses)
	p.run.params = nil
	return p.sumMetrics(hits, b.Cuts)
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
	p.beginPass(params, false)
	p.exampleLosses = floats.Grown(p.exampleLosses, n)
	var hits kernels.Hits
	at, size := 0, v.valuesPerExample()
	for b := range blocks {
		end := at + len(b.Labels)
		if end > n || len(b.Images) != len(b.Labels)*size {
			panic(fmt.Sprintf("nn: a block of %d labels and %d values after %d of %d examples, want %v each", len(b.Labels), len(b.Images), at, n, p.inputShape()))
		}
		hits.Add(p.evaluate(v.views, b, p.exampleLosses[at:end]))
		at = end
	}
	if at != n {
		panic(fmt.Sprintf("nn: blocks of %d examples, the cuts divide %d", at, n))
	}
	p.run.params = nil
	return p.sumMetrics(hits, cuts)
}

// An evaluationState is the state of a call of evaluate.
type evaluationState struct {
	views         Views
	batch         Batch
	exampleLosses []float64
	hitsMu        sync.Mutex
	hits          kernels.Hits
	evaluateFunc  func(team *Pass, low, high int) // compute, bound once
}

// evaluate computes the losses of some examples.
func (p *Pass) evaluate(views Views, b Batch, losses []float64) kernels.Hits {
	e := &p.evaluation
	if e.evaluateFunc == nil {
		e.evaluateFunc = e.evaluateSubBatch
	}
	e.views, e.batch, e.exampleLosses, e.hits = views, b, losses, kernels.Hits{}
	p.forEachSubBatch(len(b.Labels), p.ops.firstForwardNode, len(p.ops.nodes), e.evaluateFunc)
	e.batch, e.exampleLosses = Batch{}, nil
	return e.hits
}

func (e *evaluationState) evaluateSubBatch(team *Pass, low, high int) {
	b := e.batch.Slice(low, high)
	b.waitForExamples(team.run.pool)
	outputs, hits := team.forwardViews(e.views, b.Images, b.Labels, e.exampleLosses[low:high])
	team.reportScores(b, outputs)
	e.hitsMu.Lock()
	defer e.hitsMu.Unlock()
	e.hits.Add(hits)
}

// reportScores calls b.Scored with the outputs of b's examples, which it may change.
func (p *Pass) reportScores(b Batch, outputs []float32) {
	if b.Scored == nil {
		return
	}
	p.ops.outputsToScores(outputs)
	for i, classes := 0, p.net.Classes(); i*classes < len(outputs); i++ {
		b.Scored(b.First+i, outputs[i*classes:][:classes])
	}
}
