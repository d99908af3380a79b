package protocol

import (
	"slices"

	"convoy/api"
	"convoy/cluster/state"
	"convoy/internal/numeric/floats"
	"convoy/job"
)

// Metrics such as mean average precision are not sums. So the partials of an evaluation have the
// answer for each example, and the leader measures them all. That can take seconds, so it runs in
// the background, and the row waits for it. Neither the row's digest nor the result chain covers
// answers.

// ComputeMetrics is an action: call Run in the background, and give its result to the machine.
type ComputeMetrics struct {
	row        *api.StepRow // only names the request
	recipe     *job.Recipe
	step       job.Step
	answers    [][]float32 // in the order of the examples
	buffers    []*floats.Buffer
	thresholds []float32
}

// MetricsComputed answers Measure.
type MetricsComputed struct {
	row    *api.StepRow
	result *api.Measured // nil if the answers are not valid
}

// Run measures the answers and releases them.
func (m ComputeMetrics) Run() MetricsComputed {
	answers := slices.Concat(m.answers...)
	for _, b := range m.buffers {
		b.Release()
	}
	return MetricsComputed{m.row, state.ComputeMetrics(m.recipe, m.step, answers, m.thresholds)}
}

// lacksAnswers reports whether a result of an evaluation is that of an earlier release.
func lacksAnswers(result *node) bool { return len(result.data) == 0 }

// expectAnswers tells the collection of a new step what its partials must have.
func (l *leader) expectAnswers() {
	if c, how := l.collect, l.m.record.Measuring; how != api.Measuring_MEASURING_NEVER && c.seq.At(c.step).Evaluation && !c.seq.At(c.step).Blank {
		c.answerRow, c.needed = l.m.job.Recipe.Data.Answers().Row(), how == api.Measuring_MEASURING_REQUIRED
	}
}

// takeAnswers holds back the row until its metrics are computed, if all results in total
// have answers.
func (l *leader) takeAnswers(total *node) {
	if l.collect.answerRow == 0 {
		return
	}
	if results := total.results(); !slices.ContainsFunc(results, lacksAnswers) {
		l.phase, l.predictions = phaseNeedsMetrics, results
	}
}

// measure asks for the Measured that the ready row lacks. The final test waits until the log has the
// last validation's thresholds, since a leader with a fetched state may not have that row.
func (l *leader) measure() {
	r, t := l.m.record, l.collect.step
	step := l.collect.seq.At(t)
	if step.Final && r.Committed < uint64(t) && !l.m.cfg.rules.noThresholds {
		return
	}
	m := ComputeMetrics{row: l.gradient.Row, recipe: &l.m.job.Recipe, step: step, thresholds: r.Thresholds}
	for _, n := range l.predictions {
		n.buffer.Retain()
		m.answers, m.buffers = append(m.answers, n.data), append(m.buffers, n.buffer)
	}
	l.setPhase(phaseComputingMetrics, l.gradient)
	l.m.out.Add(m)
}

// measured completes the ready row. Answers that are not valid count like a loss that is not finite.
func (l *leader) measured(ev MetricsComputed) {
	if !l.phase.awaitsMetrics() || ev.row != l.gradient.Row {
		return
	}
	l.setPhase(phaseReady, l.gradient)
	ev.row.Measured = ev.result
	if ev.result == nil {
		l.setPhase(phaseCollecting, nil)
		l.notFinite()
	}
}
