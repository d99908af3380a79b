package job

import (
	"slices"

	"convoy/internal/jobfacts"
	"convoy/internal/notice"
	"convoy/internal/target"
)

// The test split decides nothing, because a figure flatters the choice that it has made. This file has the rules
// that give a job a validation split for its choices, and the check that refuses a job without one.

// A job that needs a validation split holds out validationShare of its training examples. A multi-label job
// does so for its thresholds only if it has minThresholdExamples.
const (
	validationShare      = Validation(ValidationUnit / 10)
	minThresholdExamples = 100
)

// A selection is a choice that a job makes by its evaluations.
type selection struct {
	key     string
	subject string // completes "the validation split chooses …"
	without string // says how to do without the choice
}

// selection returns the first choice for which the job needs a validation split. It has an empty key if there is
// none. A record under the first rules makes its choices as its run did, which keeps its digest.
func (f File) selection() selection {
	isNew := func(keys ...string) bool {
		return !f.isRecord() || !f.DataRules().First() || slices.ContainsFunc(keys, f.Overridden)
	}
	typedBest := f.Checkpoint.Best != "" && f.Checkpoint.Best != BestNone && f.chosen("checkpoint.best") == ""
	switch {
	case f.origin != nil && f.origin.trial:
		return selection{"data.validation", "among the sweep's trials", ""}
	case f.EarlyStop.Patience > 0 && isNew("early_stop", "early_stop.patience"):
		return selection{"early_stop", "when to stop", "leave out early_stop"}
	case f.Schedule.EvaluatedMetric() != "" && isNew("schedule", "schedule.type", "schedule.metric"):
		return selection{"schedule.type", "when to lower the learning rate", "set schedule.metric to " + MetricTrainLoss}
	case typedBest && (!f.isRecord() || f.Overridden("checkpoint.best")):
		return selection{"checkpoint.best", "the best epoch", "leave out checkpoint.best"}
	}
	return selection{}
}

// NeedsValidation reports whether the job makes a choice by its evaluations, such as when to stop.
func (f File) NeedsValidation() bool { return f.selection().key != "" }

// lacksValidation reports whether the job's set has no validation split, and the job has left open whether it gets
// one. All images of a run that is continued have trained it, and a cross-validation has its own checks.
func lacksValidation(f *draft) bool {
	if f.facts.Images == nil {
		return false
	}
	d, continues := f.facts.Images.Data, f.facts.Continues || f.Schedule.Start != Start{}
	isOpen := f.Data.Validation == 0 || f.Data.Validation == ValidationAuto
	return d.Val == 0 && !d.TrainAll && isOpen && f.Data.Folds == 0 && !continues
}

func selectsWithoutValidation(f *draft) bool { return lacksValidation(f) && f.NeedsValidation() }

// chooseValidationForSelection also replaces auto, which has found no split in the set.
func (f *draft) chooseValidationForSelection() {
	if !f.claim(OriginData, "data.validation") {
		defer f.adjusted(f.File, lookup("data.validation"))
	}
	f.Data.Validation = validationShare
	f.tell(notice.Notef(jobfacts.DrawnValidation, "a tenth of the training images is set aside as a validation split, which chooses %s", f.selection().subject).
		Advise("--validation sets another share"))
}

// hasThresholdsWithoutValidation leaves a set alone that only the cluster has, and so the splits of a script.
func hasThresholdsWithoutValidation(f *draft) bool {
	if !lacksValidation(f) || f.Data.Validation != 0 {
		return false
	}
	d := f.facts.Images.Data
	return d.Kind().Has(target.Thresholds) && d.Train >= minThresholdExamples && f.Data.Dir != "" && !d.Exact && !f.Recorded()
}

func (f *draft) chooseValidationForThresholds() {
	choose(f, OriginData, "data.validation", &f.Data.Validation, validationShare)
	f.tell(notice.Notef(jobfacts.ValidationForThresholds, "a tenth of the training images is set aside as a validation split, which chooses each class's threshold").
		Advise("--validation none trains on all"))
}

func hasNoValidation(f *draft) bool { return f.data.Train > 0 && f.data.Val == 0 }

// chooseNoBest also replaces the metric in the record of an earlier run. A typed one stays for CheckSelection.
func (f *draft) chooseNoBest() {
	if f.isRecord() && !f.Overridden("checkpoint.best") {
		defer f.adjusted(f.File, lookup("checkpoint.best"))
		f.Checkpoint.Best = BestNone
	} else if f.Checkpoint.Best == "" || f.chosen("checkpoint.best") != "" {
		choose(f, OriginData, "checkpoint.best", &f.Checkpoint.Best, BestNone)
	}
}

// CheckSelection returns an error if the test split of d would make a choice. A set that holds nothing out has no test
// figure that a choice could flatter. It is not a part of Fits, because stored recipes with such a choice stay valid.
func (f File) CheckSelection(d Data) error {
	s := f.selection()
	if s.key == "" || d.Val > 0 || d.TrainAll {
		return nil
	}
	remedy := "set data.validation to " + validationShare.String()
	if d.Folds > 0 {
		remedy = "leave out --folds"
	}
	return f.Errorf(s.key, "the job needs a validation split to choose %s, because a test split that chooses gives optimistic figures: %s%s",
		s.subject, remedy, textIf(s.without != "", ", or "+s.without))
}
