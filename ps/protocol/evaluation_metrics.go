package protocol

import (
	"slices"

	"convoy/api"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/floats"
	"convoy/job"
)

// Some evaluation metrics, such as mean average precision, are not sums over
// examples. So workers send their prediction for each example, and the leader
// computes the metrics from all predictions together. That can take seconds, so
// it runs in the background while the step's ledger row waits. Neither the
// row's digest nor the chain hash covers the predictions.

// ComputeMetrics is the action that computes an evaluation's metrics from
// per-example predictions. The driver calls Run in the background, and passes
// the result to Machine.Step.
type ComputeMetrics struct {
	// row is the ledger row that waits for the metrics. Run does not read it;
	// the pointer only matches the response to the request.
	row    *api.StepRow
	recipe *job.Recipe
	step   job.Step
	// predictions has the model's outputs for each block of micro-batches, in
	// the order of the examples.
	predictions        [][]float32
	buffers            []*floats.Buffer
	decisionThresholds []float32
}

// MetricsComputed is the event that delivers the result of a ComputeMetrics
// action.
type MetricsComputed struct {
	row *api.StepRow
	// result has the evaluation's metrics, or nil if the workers' predictions
	// were invalid.
	result *api.Measured
}

// Run computes the metrics and releases the predictions' buffers. It may be
// called on any goroutine.
func (m ComputeMetrics) Run() MetricsComputed {
	predictions := slices.Concat(m.predictions...)
	for _, b := range m.buffers {
		b.Release()
	}
	return MetricsComputed{m.row, state.ComputeEvaluationMetrics(m.recipe, m.step, predictions, m.decisionThresholds)}
}

// setPredictionRequirements sets whether the workers' results for a new step
// must include per-example predictions.
func (l *leader) setPredictionRequirements() {
	step := l.results.stepSequence.At(l.results.step)
	if l.machine.jobRecord.Measuring != api.Measuring_MEASURING_NEVER && step.Evaluation && !step.Blank {
		l.results.floatsPerPrediction = l.machine.job.Recipe.Data.Answers().Row()
	}
}

// queuePredictionsForMetrics enters phaseNeedsMetrics if the results in total
// have per-example predictions. That delays the step's ledger row until the
// metrics are computed.
func (l *leader) queuePredictionsForMetrics(total *blockResult) {
	if l.results.floatsPerPrediction > 0 {
		l.phase, l.predictions = phaseNeedsMetrics, total.leaves()
	}
}

// requestMetrics asks the driver to compute the evaluation's metrics in the
// background. The final test first waits until Raft has committed the last
// validation's decision thresholds, because a leader that has fetched its state
// may not know them otherwise.
func (l *leader) requestMetrics() {
	r, t := l.machine.jobRecord, l.results.step
	step := l.results.stepSequence.At(t)
	if step.Final && r.Committed < uint64(t) && !l.machine.cfg.mutations.testWithStaleThresholds {
		return
	}
	m := ComputeMetrics{row: l.gradient.LedgerRow, recipe: &l.machine.job.Recipe, step: step, decisionThresholds: r.Thresholds}
	for _, n := range l.predictions {
		n.buffer.Retain()
		m.predictions, m.buffers = append(m.predictions, n.data), append(m.buffers, n.buffer)
	}
	l.setPhase(phaseComputingMetrics, l.gradient)
	l.machine.out.Add(m)
}

// handleMetricsComputed adds the computed metrics to the step's ledger row,
// which can then be published. Invalid predictions are handled like a loss that
// is NaN.
func (l *leader) handleMetricsComputed(ev MetricsComputed) {
	if !l.phase.awaitsMetrics() || ev.row != l.gradient.LedgerRow {
		return
	}
	l.setPhase(phaseReady, l.gradient)
	ev.row.Measured = ev.result
	if ev.result == nil {
		l.setPhase(phaseCollecting, nil)
		l.handleNonFiniteResult()
	}
}
