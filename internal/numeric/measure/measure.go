// Package measure computes the metrics of an evaluation that are not sums over its examples, from
// the network's answer for each example. The cluster, `job verify` and `model eval` share it, and
// get bit-identical results on every machine. The definitions are those of scikit-learn.
//
// It also has the statistics on those answers: calibration, confidence intervals and paired tests.
package measure

import (
	"slices"
)

// These are the names of the metrics.
const (
	Accuracy         = "accuracy" // top-1; if multi-label, the exact match ratio
	Loss             = "loss"
	BalancedAccuracy = "balanced_accuracy"      // mean recall of the classes that have examples
	MacroF1          = "macro_f1"               // mean F1 of the classes that have examples or are predicted
	MicroF1          = "micro_f1"               // F1 of all labels together
	MeanAP           = "mean_average_precision" // of the classes that have examples
	MAE              = "mae"                    // mean absolute error
	RMSE             = "rmse"                   // root of the mean squared error
	R2               = "r2"                     // coefficient of determination
)

// Summed reports whether a metric follows from a step's sums, so that it needs no answers.
func Summed(name string) bool { return name == Accuracy || name == Loss }

// A Form describes a job's answers: Row floats for each example, in the examples' order.
type Form struct {
	Classes int // or numeric targets
	Layout  Layout
}

// A Layout says what a row of answers has. Package target chooses it, and writes the rows.
type Layout uint8

// These are the layouts.
const (
	Predicted Layout = iota // the example's class, and the predicted one
	Scores                  // the score of each class, then a bit for each class that the example has
	Numbers                 // the true and the predicted value of each target
)

var layouts = [...]interface {
	row(classes int) rowShape
	measure(f Form, answers []float32, threshold chooser) Result
	values(Result) []Value
}{Predicted: predicted{}, Scores: scored{}, Numbers: numbers{}}

// rowShape describes a row: finite numbers, and then whole numbers from 0 to below limit.
type rowShape struct{ reals, wholes, limit int }

// Row returns the number of floats for one example.
func (f Form) Row() int {
	shape := layouts[f.Layout].row(f.Classes)
	return shape.reals + shape.wholes
}

// Greatest returns the class with the greatest score (argmax). Ties go to the first.
func Greatest(scores []float32) (class int) {
	for i, v := range scores {
		if v > scores[class] {
			class = i
		}
	}
	return class
}

// Valid reports whether all rows of answers have the form. The other methods need that.
func (f Form) Valid(answers []float32) bool {
	if len(answers)%f.Row() != 0 {
		return false
	}
	shape := layouts[f.Layout].row(f.Classes)
	scores, limit := shape.reals, float32(shape.limit)
	for row := range slices.Chunk(answers, f.Row()) {
		if slices.ContainsFunc(row[:scores], func(v float32) bool { return v-v != 0 }) ||
			slices.ContainsFunc(row[scores:], func(v float32) bool { return !(v >= 0 && v < limit) || v != float32(int(v)) }) {
			return false
		}
	}
	return true
}
