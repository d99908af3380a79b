package control

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"convoy/api"
	"convoy/job"
	"convoy/test/toyjob"
)

func TestMeasuringIsDecidedAtSubmission(t *testing.T) {
	submit := func(best string, change func(*job.Recipe)) *api.Entry {
		r := toyjob.Recipe(4)
		change(&r)
		return &api.Entry{Body: &api.Entry_JobSubmit{JobSubmit: &api.JobSubmit{Job: "s1", Recipe: r.Canonical(), CheckpointBest: best}}}
	}
	stopBy := func(metric string) func(*job.Recipe) {
		return func(r *job.Recipe) { r.EarlyStop = job.EarlyStop{Metric: metric, Patience: 1} }
	}
	for name, c := range map[string]struct {
		entry    *api.Entry
		required bool
	}{
		"sums decide":          {submit(job.MetricAccuracy, stopBy(job.MetricLoss)), false},
		"a sweep by loss":      {partEntry("s", job.MetricLoss, 0, 6), false},
		"the best by macro F1": {submit(job.MetricMacroF1, stopBy(job.MetricLoss)), true},
		"the stop by macro F1": {submit("", stopBy(job.MetricMacroF1)), true},
		"a sweep by macro F1":  {partEntry("s", job.MetricMacroF1, 0, 6), true},
		"several labels, loss": {submit(job.MetricLoss, toyjob.SeveralLabels), true},
		"local steps":          {submit("", func(r *job.Recipe) { r.LocalSteps, r.Outer = 2, job.Outer{LR: job.Given(1), Momentum: job.Given(0)} }), true},
	} {
		want := map[bool]api.Measuring{false: api.Measuring_MEASURING_OPTIONAL, true: api.Measuring_MEASURING_REQUIRED}[c.required]
		if got := sweepFSM(c.entry).Job("s1").GetMeasuring(); got != want {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
	c := newFSM()
	give(c, submitEntry("a"), &api.Entry{Body: &api.Entry_ClusterUpgrade{ClusterUpgrade: &api.ClusterUpgrade{Version: MaxLogVersion}}})
	if got := c.Job("a").Measuring; got != api.Measuring_MEASURING_NEVER {
		t.Errorf("a job from before the upgrade is %v", got)
	}
}

// measuredAs is the Measured of an evaluation with several labels and a mean average precision.
func measuredAs(precision float64) *api.Measured {
	return &api.Measured{
		Metrics:    []*api.Metric{{Name: job.MetricMeanAP, Value: precision}, {Name: job.MetricMicroF1}, {Name: job.MetricMacroF1}},
		Thresholds: []float32{float32(precision), 0},
	}
}

// severalFSM has job a, with several labels and a validation split, before its first step.
func severalFSM() *FSM {
	r := toyjob.Recipe(4)
	toyjob.SeveralLabels(&r)
	r.Data.Val, r.EarlyStop = 5, job.EarlyStop{Metric: job.MetricMeanAP, Patience: 1}
	c := sweepFSM(&api.Entry{Body: &api.Entry_JobSubmit{JobSubmit: &api.JobSubmit{Job: "a", Recipe: r.Canonical(), CheckpointBest: job.MetricMeanAP}}})
	give(c, trialSteps(c.Job("a"), 0, 0)...)
	return c
}

// evaluatedEntry commits n steps from first on, the last with m.
func evaluatedEntry(id string, first, n int, m *api.Measured) *api.Entry {
	e := commitEntry(id, first, n)
	e.GetStepCommit().Rows[n-1].Measured = m
	return e
}

func TestMeasuredDecidesAndStaysSmall(t *testing.T) {
	c := severalFSM()
	for epoch, precision := range []float64{0.25, 0.75, 0.5} {
		give(c, evaluatedEntry("a", 5*epoch, 5, measuredAs(precision)))
	}
	c = throughSnapshot(t, c)
	if r := c.Job("a"); r.Standing.GetBest().GetEpoch() != 2 || r.Standing.StopStep != 15 || !slices.Equal(r.Thresholds, []float32{0.5, 0}) {
		t.Fatalf("standing %v with thresholds %v, want epoch 2 as the best and the thresholds of epoch 3", r.Standing, r.Thresholds)
	}
	give(c, evaluatedEntry("a", 15, 1, measuredAs(1)), finishEntry("a", 16))
	r := c.Job("a")
	for i, m := range []*api.Measured{r.Standing.Best.Validation.Measured, r.Validation.Measured, r.TestMeasured} {
		if want := []float64{0.75, 0.5, 1}[i]; len(m.GetMetrics()) != 3 || m.Metrics[0].Value != want || len(m.Thresholds)+len(r.Thresholds) > 0 {
			t.Errorf("the record has %v and %v, want %v without thresholds", m, r.Thresholds, want)
		}
	}
}

func TestMalformedMeasuredIsNotCommitted(t *testing.T) {
	for name, spoil := range map[string]func(*api.Measured){
		"another metric":        func(m *api.Measured) { m.Metrics[0].Name = job.MetricBalancedAccuracy },
		"one metric more":       func(m *api.Measured) { m.Metrics = append(m.Metrics, m.Metrics[0]) },
		"NaN":                   func(m *api.Measured) { m.Metrics[1].Value = math.NaN() },
		"an unknown class":      func(m *api.Measured) { m.Unpredicted, m.SomeUnpredicted = 1, []uint32{2} },
		"too many names":        func(m *api.Measured) { m.SomeUnpredicted = []uint32{0} },
		"too many examples":     func(m *api.Measured) { m.CommonestExamples = 6 },
		"a missing threshold":   func(m *api.Measured) { m.Thresholds = m.Thresholds[:1] },
		"an infinite threshold": func(m *api.Measured) { m.Thresholds[0] = float32(math.Inf(1)) },
	} {
		c, m := severalFSM(), measuredAs(0.5)
		spoil(m)
		if give(c, evaluatedEntry("a", 0, 5, m)); c.Job("a").Committed > 0 {
			t.Errorf("%s is committed", name)
		}
	}
	c := severalFSM()
	if give(c, evaluatedEntry("a", 0, 4, measuredAs(0.5))); c.Job("a").Committed > 0 {
		t.Error("a training step with metrics is committed")
	}
}

// The accuracy prefers the later trials.
func TestAnyMetricRanksTrials(t *testing.T) {
	entry := partEntry("s", job.MetricBalancedAccuracy, 0, 6)
	entry.GetSweepPart().Sweep.Plan.Rungs = nil
	c := sweepFSM(entry)
	for i, balanced := range []float64{0.25, 0.75, 0.5, 0.75, 0, 0.5} {
		id := fmt.Sprint("s", i+1)
		steps := trialSteps(c.Job(id), 20, uint32(i))
		steps[2].GetStepCommit().Rows[19].Measured = &api.Measured{Metrics: []*api.Metric{{Name: job.MetricBalancedAccuracy, Value: balanced}, {Name: job.MetricMacroF1}}}
		give(c, append(steps, finishEntry(id, 20))...)
	}
	if winner := c.Sweep("s").Winner; winner != 2 {
		t.Errorf("trial %d wins, want the first of the two best", winner)
	}
}

// A replica of an earlier release writes no card, and an earlier leader finds no facts for one.
func TestCardIsDecidedAtSubmission(t *testing.T) {
	withFacts := func(id string) *api.Entry {
		e := submitEntry(id)
		e.GetJobSubmit().Card = &api.CardFacts{}
		return e
	}
	upgrade := func(version uint32) *api.Entry {
		return &api.Entry{Body: &api.Entry_ClusterUpgrade{ClusterUpgrade: &api.ClusterUpgrade{Version: version}}}
	}
	c := newFSM()
	give(c, upgrade(2), withFacts("before"), upgrade(3), submitEntry("bare"), withFacts("after"))
	c = throughSnapshot(t, c)
	for id, want := range map[string]bool{"before": false, "bare": false, "after": true} {
		if got := c.Job(id).Carded; got != want {
			t.Errorf("job %s has cards: %v", id, got)
		}
	}
}
