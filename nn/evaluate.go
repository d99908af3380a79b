package nn

import (
	"fmt"
	"iter"
	"sync"

	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// An evaluation computes its examples in sub-batches. These constants limit the
// number of examples in a sub-batch, and the memory for its activations. They
// do not affect the results, because an example's loss depends only on that
// example.
const (
	maxEvalSubBatchExamples = 128
	maxEvalActivationBytes  = 256 << 20
)

// Piece returns the sub-batch size of evaluations: the maximum number of
// examples that one forward pass computes at a time.
func (p *Pass) Piece() int {
	if p.net.Device() != nil && !p.memoryLimited {
		return max(p.evalSubBatchSize, deviceSubBatchSize)
	}
	return p.evalSubBatchSize
}

// EvaluatedAtOnce returns how many examples an evaluation with numThreads
// threads holds in memory at a time, unless Pass.LimitEvaluation lowers that
// number.
func (n *Net) EvaluatedAtOnce(numThreads int) int {
	subBatchSize := n.NewPass(nil).evalSubBatchSize
	teams, examples := n.forwardThreadTeamLimits(numThreads, subBatchSize)
	if n.paramsFitInCPUCache() {
		return max(subBatchSize, teams*examples)
	}
	// The first thread team's buffers grow to a full sub-batch whenever
	// that team computes without the other teams.
	return subBatchSize + (teams-1)*examples
}

// LimitEvaluation makes evaluations hold at most maxExamples examples in memory
// at a time, but at least one. The Pass then also avoids the extra memory for
// thread teams that Net.SplitMemory reports. The limit saves memory and does
// not change any result.
func (p *Pass) LimitEvaluation(maxExamples int) {
	p.evalSubBatchSize, p.memoryLimited = max(1, min(p.evalSubBatchSize, maxExamples)), true
}

// Evaluate runs the forward pass on a batch in evaluation mode, without
// dropout. It returns the summed loss and the counts of correct predictions, as
// Gradient does.
func (p *Pass) Evaluate(params []float32, b Batch) Sums {
	n := p.checkBatch(params, b)
	p.beginPass(params, false)
	p.exampleLosses = floats.Grown(p.exampleLosses, n)
	hits := p.evaluate(Views{}, b, p.exampleLosses)
	p.run.params = nil
	return p.sumMetrics(hits, b.Cuts)
}

// EvaluateBlocks is like Evaluate, for more examples than fit into memory.
// batches yields the examples in order, and each batch's Cuts are ignored.
// microBatchOffsets gives the micro-batch boundaries of all examples together,
// in the format of Batch.Cuts.
func (p *Pass) EvaluateBlocks(params []float32, microBatchOffsets []int, batches iter.Seq[Batch]) Sums {
	return p.Viewer(Views{}).EvaluateBlocks(params, microBatchOffsets, batches)
}

// EvaluateBlocks is like Pass.EvaluateBlocks, but averages each example's
// outputs over the test-time augmentations before it computes the loss.
func (v *Viewer) EvaluateBlocks(params []float32, microBatchOffsets []int, batches iter.Seq[Batch]) Sums {
	p, n := v.pass, microBatchOffsets[len(microBatchOffsets)-1]
	p.checkParamsAndMicroBatches(params, microBatchOffsets, n)
	p.beginPass(params, false)
	p.exampleLosses = floats.Grown(p.exampleLosses, n)
	var hits kernels.Hits
	at, size := 0, v.inputFloatsPerExample()
	for b := range batches {
		end := at + len(b.Labels)
		if end > n || len(b.Images) != len(b.Labels)*size {
			panic(fmt.Sprintf("nn: a block of %d labels and %d values after %d of %d examples, want %v each", len(b.Labels), len(b.Images), at, n, p.inputShape()))
		}
		hits.Add(p.evaluate(v.testTimeAugmentations, b, p.exampleLosses[at:end]))
		at = end
	}
	if at != n {
		panic(fmt.Sprintf("nn: blocks of %d examples, the cuts divide %d", at, n))
	}
	p.run.params = nil
	return p.sumMetrics(hits, microBatchOffsets)
}

// An evaluationState holds the inputs and results of one call of Pass.evaluate,
// which all thread teams share. topKCountsMu guards topKCounts. Each team writes a separate
// range of exampleLosses.
type evaluationState struct {
	testTimeAugmentations Views
	batch                 Batch
	exampleLosses         []float64
	topKCountsMu          sync.Mutex
	topKCounts            kernels.Hits
	// evaluateSubBatchFunc caches the method value of evaluateSubBatch, so that an
	// evaluation does not allocate a closure.
	evaluateSubBatchFunc func(team *Pass, low, high int)
}

// evaluate runs the forward pass on batch b in sub-batches. It writes each
// example's loss to losses, and returns the top-1 and top-5 counts.
func (p *Pass) evaluate(views Views, b Batch, losses []float64) kernels.Hits {
	e := &p.evaluation
	if e.evaluateSubBatchFunc == nil {
		e.evaluateSubBatchFunc = e.evaluateSubBatch
	}
	e.testTimeAugmentations, e.batch, e.exampleLosses, e.topKCounts = views, b, losses, kernels.Hits{}
	p.forEachSubBatch(len(b.Labels), p.ops.forwardStartNodeIndex, len(p.ops.nodes), e.evaluateSubBatchFunc)
	e.batch, e.exampleLosses = Batch{}, nil
	return e.topKCounts
}

func (e *evaluationState) evaluateSubBatch(team *Pass, low, high int) {
	b := e.batch.Slice(low, high)
	b.waitUntilExamplesLoaded(team.run.pool)
	outputs, hits := team.forwardAveragingViews(e.testTimeAugmentations, b.Images, b.Labels, e.exampleLosses[low:high])
	team.passScoresToCallback(b, outputs)
	e.topKCountsMu.Lock()
	defer e.topKCountsMu.Unlock()
	e.topKCounts.Add(hits)
}

// passScoresToCallback passes each example's class scores to the callback b.Scored, if
// that is set. It converts outputs to scores in place.
func (p *Pass) passScoresToCallback(b Batch, outputs []float32) {
	if b.Scored == nil {
		return
	}
	p.ops.negateOutputsIfDistances(outputs)
	for i, classes := 0, p.net.Classes(); i*classes < len(outputs); i++ {
		b.Scored(b.First+i, outputs[i*classes:][:classes])
	}
}
