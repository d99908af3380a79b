package web

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"convoy/api"
	"convoy/internal/cluster/ledger"
	"convoy/internal/formats/picture"
	"convoy/internal/runs"
	"convoy/internal/target"
	"convoy/job"
)

const (
	maxEpochs = 100     // in a table
	maxRead   = 250_000 // rows at a time, so that the curves of a long job appear in parts
)

// history sums up the first rows of a ledger in fixed memory.
type history struct {
	Epochs []epoch // the last ones

	recipe *job.Recipe // nil if this release cannot read it
	metric string      // that chooses the best epoch
	counts bool        // its steps count correct answers
	best   epoch

	loss, accuracy, rate picture.Trace            // of the training steps
	evaluated            map[string]picture.Trace // by metric
	next                 uint64                   // the first unread step
	cut                  bool                     // at maxRead
	tally                ledger.EpochAggregator
	rates                ledger.RateTracker
	stages               []stageStart // of all but the first
	seconds              float64      // of all steps
}

type epoch struct {
	*api.Evaluated
	TrainingSteps                     int
	Seconds, TrainLoss, TrainAccuracy float64
	Took                              time.Duration // of this epoch; Seconds includes the earlier ones
	Stage                             int           // from 1
}

// stageStart is where a stage begins on the curves.
type stageStart struct{ steps, seconds float64 }

// Staged reports whether the job has several stages.
func (h *history) Staged() bool { return h.recipe != nil && len(h.recipe.Stages) > 1 }

// stepsPerEpoch counts training steps. If this release cannot read the recipe, the first epoch tells.
func (h *history) stepsPerEpoch() float64 {
	switch {
	case h.recipe != nil:
		return float64(max(1, h.recipe.Sequence().TrainingPerEpoch()))
	case len(h.Epochs) > 0:
		return float64(max(1, h.Epochs[0].TrainingSteps)) / float64(max(1, h.Epochs[0].Epoch))
	}
	return float64(max(1, h.tally.NumTrainingBatches))
}

func newHistory(j *api.JobStatus) *history {
	h := &history{metric: leadingOf(j), counts: run{JobStatus: j}.HasAccuracy(), evaluated: map[string]picture.Trace{}}
	if recipe, err := job.ParseRecipe([]byte(j.Recipe)); err == nil {
		h.recipe, h.tally.Recipe = &recipe, &recipe
	}
	if file, err := job.Parse([]byte(j.JobFile), "job file"); err == nil {
		h.metric = cmp.Or(file.BestBy(), h.metric)
	}
	return h
}

func (h *history) add(row *api.LedgerRow) {
	if h.Staged() && !row.Evaluation && h.recipe.StageAt(int(row.Step)).Index > len(h.stages) {
		h.stages = append(slices.Clip(h.stages), stageStart{float64(h.tally.NumTrainingBatches), h.seconds})
	}
	if h.recipe != nil {
		h.rates.AddRow(h.recipe, row)
	}
	sum, ended := h.tally.AddRow(row)
	h.next, h.seconds = row.Step+1, h.tally.TotalStepTime.Seconds()
	steps := h.tally.NumTrainingBatches
	if !row.Evaluation {
		h.loss.Add(float64(steps), h.seconds, ledger.MeanLoss(row))
		if h.counts {
			h.accuracy.Add(float64(steps), h.seconds, 100*float64(row.Correct)/float64(max(1, row.Examples)))
		}
		if h.recipe != nil && row.Step < uint64(h.recipe.Sequence().Len()) {
			h.rate.Add(float64(steps), h.seconds, float64(h.rates.Rate(h.recipe)))
		}
	}
	if !ended {
		return
	}
	e := epoch{api.NewEvaluated(row.Step+1, row.Epoch, sum.Validation, sum.Test), steps, h.seconds, sum.TrainLoss, sum.TrainAccuracy, sum.Duration.Round(time.Millisecond), sum.StageIndex + 1}
	for _, m := range target.Metrics {
		if value, measured := plotted(sum.ScoresForModelSelection(), m.Name); measured && !row.Blank {
			trace := h.evaluated[m.Name]
			trace.Add(float64(steps), h.seconds, value)
			h.evaluated[m.Name] = trace
		}
	}
	if !row.Blank && ledger.EvaluationImprovesOn(e.Evaluated, h.best.Evaluated, h.metric, 0) {
		h.best = e
	}
	h.Epochs = keepLast(h.Epochs, e, maxEpochs)
}

// plotted returns a metric's value as charts have it.
func plotted(s *api.Scores, metric string) (value float64, measured bool) {
	value, measured = s.Metric(metric)
	return picture.Plotted(metric, value), measured
}

// keepLast appends an element, and keeps at most n.
func keepLast[T any](list []T, element T, n int) []T {
	return append(list[max(0, len(list)-n+1):], element)
}

// history returns as much of a job's history as is known. It reads each row only once.
func (v *visit) history(j *api.JobStatus) *history {
	if j.Committed == 0 {
		return new(history)
	}
	var version uint64
	if !j.Phase.Running() || v.Over() {
		version = j.Committed
	}
	h, err := v.page.histories.get(v.ctx, identity(j), version, func(ctx context.Context, old *history) (*history, time.Duration, error) {
		return readOn(ctx, v.page.reader, j, old)
	})
	if v.note(err); h == nil {
		return new(history)
	}
	if h.cut && err == nil {
		v.Pending = true
	}
	return h
}

// readOn returns old, which may be nil, with the rows that follow it.
func readOn(ctx context.Context, c runs.Reader, j *api.JobStatus, old *history) (*history, time.Duration, error) {
	var h *history
	switch {
	case old == nil:
		h = newHistory(j)
	case old.next >= j.Committed && !old.cut:
		return old, often, nil
	default:
		h = new(*old)
		h.Epochs, h.evaluated, h.cut = slices.Clone(h.Epochs), maps.Clone(h.evaluated), false
	}
	end := h.next + maxRead
	for row, err := range c.Rows(ctx, j.Job, h.next) {
		if err != nil {
			return nil, 0, err
		}
		if h.cut = h.next >= end; h.cut {
			return h, 0, nil
		}
		h.add(row)
	}
	// Browsers take longer to paint curves than all else, and a long curve hardly changes in a tick.
	return h, min(max(time.Duration(h.seconds/20*float64(time.Second)), often), seldom), nil
}
