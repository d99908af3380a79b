package job

import (
	"errors"
	"fmt"
)

// MaxFolds is the largest value of data.folds.
const MaxFolds = 20

// Untested reports whether a job has no examples to evaluate, because all are in its folds, or have trained its
// initial weights or its teacher.
func (d Data) Untested() bool { return d.Test == 0 && d.Val == 0 }

// CrossValidates reports whether the job has folds to train. A job that continues another one has
// none, because its first state has seen all their examples.
func (r Recipe) CrossValidates() bool { return r.Data.Folds > 0 && r.Schedule.Start == Start{} }

// FoldID returns the ID of the job that trains a fold, from 0, of the job id. No other job's ID
// ends like that.
func FoldID(id string, fold int) string { return fmt.Sprintf("%s-fold%d", id, fold+1) }

// NameInID returns the part of a job's name that begins its ID. With folds it leaves room for the
// ending of FoldID.
func NameInID(f File) string {
	if f.Data.Folds > 0 {
		return f.Name[:min(len(f.Name), 50)]
	}
	return f.Name
}

// OfFold returns the job file that trains a fold, from 0, of the resolved job f with the recipe r.
// d describes the fold's data set.
func (f File) OfFold(r Recipe, fold int, d Data) File {
	f.Name = fmt.Sprintf("%.55s-fold-%d", f.Name, fold+1)
	f.Decision = Decision{} // only the final model gets a threshold
	f.Data = Source{Name: d.Name, Window: f.Data.Window, Validation: f.Data.Validation, Background: f.Data.Background}
	f.Checkpoint.Keep, f.Checkpoint.Best = 1, BestNone
	r.Data = d
	if f.Weights.Loaded != (Loaded{}) {
		f.Weights.Loaded.For = r.LoadedFor()
	}
	return f
}

// checkFolds checks the keys of a cross-validation that do not depend on the data set.
func (f File) checkFolds() error {
	switch {
	case f.Data.Folds == 1:
		return f.Errorf("data.folds", "one fold leaves no examples to train on: give 2 to %d folds, such as 5", MaxFolds)
	case f.Data.Folds > 0 && f.SimulateComputeMS > 0:
		return f.Errorf("data.folds", "a job that simulates its computation predicts nothing: leave out --folds")
	}
	return nil
}

// fitsFolds returns the key that needs examples which a cross-validation does not have.
func (f File) fitsFolds(d Data) (key string, err error) {
	if d.Folds > 0 && d.Val == 0 && f.EarlyStop.Patience > 0 {
		return "early_stop", errors.New("with --folds, early_stop needs the data set's own validation split, because a fold must not choose when to stop: leave out one of them")
	}
	return "", nil
}
