package job

import (
	"cmp"
	"errors"
	"fmt"

	"convoy/internal/numeric/measure"
	"convoy/internal/target"
)

// These are the metrics of an evaluation by which epochs are compared.
const (
	MetricAccuracy         = measure.Accuracy // top-1
	MetricLoss             = measure.Loss
	MetricBalancedAccuracy = measure.BalancedAccuracy
	MetricMacroF1          = measure.MacroF1
	MetricMicroF1          = measure.MicroF1
	MetricMeanAP           = measure.MeanAP
	MetricMAE              = measure.MAE
	MetricRMSE             = measure.RMSE
	MetricR2               = measure.R2
)

// BestNone is the Checkpoint.Best of a job that keeps no best checkpoint.
const BestNone = "none"

// EarlyStop ends a job after Patience evaluations in a row without an improvement. An
// evaluation improves if it beats the last one that did by more than MinDelta. The job's first
// one always does. The zero value never ends a job.
type EarlyStop struct {
	Metric   string  `json:"metric"` // a job file may leave it out
	Patience int     `json:"patience"`
	MinDelta float32 `json:"min_delta"`
}

// completeEarlyStop names the metric of a job that stops early.
func completeEarlyStop(r *Recipe, f *File) {
	if e := &r.EarlyStop; e.Patience > 0 {
		e.Metric = cmp.Or(e.Metric, f.leadingMetric(r.Data))
	}
}

// check checks the keys against each other, and returns the one that is wrong.
func (e EarlyStop) check(evaluation Evaluation) (key string, err error) {
	switch {
	case e == EarlyStop{}:
	case e.Patience == 0:
		return "early_stop", errors.New("early_stop needs a patience: set early_stop.patience to a number of epochs, for example 5, or leave early_stop out")
	case target.MetricNamed(e.Metric).Share && e.MinDelta >= 1:
		return "early_stop.min_delta", fmt.Errorf("early_stop.min_delta %v: an accuracy goes from 0 to 1, so write 0.01 for one percentage point", e.MinDelta)
	case evaluation.Views == ViewsLast:
		return "evaluation.views", errors.New("evaluation.views last is for the last epoch, which a job with early_stop may not reach: leave one of them out")
	}
	return "", nil
}

// MayStopEarly reports whether the job can end before its last epoch.
func (r Recipe) MayStopEarly() bool { return r.EarlyStop.Patience > 0 || r.StopAfter > 0 }

// checkStopAfter checks that the job trains the epoch after which it stops. The defaults may still
// choose the number of epochs, unless the file gives it.
func (f File) checkStopAfter() error {
	switch first := f.Schedule.Start.Epochs + 1; {
	case f.StopAfter == 0:
	case f.StopAfter < first:
		return fmt.Errorf("stop_after %d: the job starts with epoch %d: give that or a later one, or leave it out", f.StopAfter, first)
	case f.StopAfter >= f.Epochs && f.Gives("epochs"):
		return fmt.Errorf("stop_after %d of %d epochs: give an earlier epoch, or leave it out", f.StopAfter, f.Epochs)
	}
	return nil
}

// leaveStopAfter drops a file's stop_after if an override has asked for another number of epochs.
func (f *File) leaveStopAfter(formerEpochs int) {
	if f.Epochs != formerEpochs && !f.Overridden("stop_after") {
		f.StopAfter = 0
	}
}

// BestBy returns the metric that chooses the best checkpoint, or "" if the job keeps none. The
// default depends on the data set, so call Resolve first.
func (f File) BestBy() string {
	if f.Checkpoint.Best == BestNone {
		return ""
	}
	return cmp.Or(f.Checkpoint.Best, f.EarlyStop.Metric, MetricAccuracy)
}
