// Package measure computes the metrics of an evaluation that are not sums over its examples, from
// the network's answer for each example. The cluster, `job verify` and `model eval` share it, and
// get bit-identical results on every machine. The definitions are those of scikit-learn.
package measure

import (
	"slices"

	"convoy/internal/lists"
)

// These are the names of the metrics.
const (
	Accuracy         = "accuracy" // top-1; if multi-label, the exact match ratio
	Loss             = "loss"
	BalancedAccuracy = "balanced_accuracy"      // mean recall of the classes that have examples
	MacroF1          = "macro_f1"               // mean F1 of the classes that have examples or are predicted
	MicroF1          = "micro_f1"               // F1 of all labels together
	MeanAP           = "mean_average_precision" // of the classes that have examples
)

// A Metric is a figure by which epochs and trials can be compared.
type Metric struct {
	Name  string
	Words string // for display
	// One and Several say whether jobs with one class, or several, for each example have it.
	One, Several bool
}

// Metrics lists all metrics, in the order in which they are shown. All but Loss go from 0 to 1,
// and higher is better.
var Metrics = []Metric{
	{Accuracy, "accuracy", true, true},
	{Loss, "loss", true, true},
	{BalancedAccuracy, "balanced accuracy", true, false},
	{MeanAP, "mAP", false, true},
	{MicroF1, "micro F1", false, true},
	{MacroF1, "macro F1", true, true},
}

// Names returns the names of Metrics.
func Names() []string {
	return lists.Map(Metrics, func(m Metric) string { return m.Name })
}

// Find returns the metric with a name.
func Find(name string) (m Metric, ok bool) {
	if i := slices.Index(Names(), name); i >= 0 {
		return Metrics[i], true
	}
	return Metric{}, false
}

// Summed reports whether a metric follows from a step's sums, so that it needs no answers.
func Summed(name string) bool { return name == Accuracy || name == Loss }

// A Form is the layout of a job's answers: Row floats for each example, in the examples' order. With
// one class for each example, a row has that class and the predicted one. With several, it has the
// score of each class, and then a bit for each class that the example has, 24 in a float.
type Form struct {
	Classes int
	Several bool
}

// bitsInFloat is the number of bits of a whole number that a float32 holds exactly.
const bitsInFloat = 24

// Row returns the number of floats for one example.
func (f Form) Row() int {
	if !f.Several {
		return 2
	}
	return f.Classes + (f.Classes+bitsInFloat-1)/bitsInFloat
}

// Put writes the row of an example that has the given classes, and for which the network gave
// scores. Among equal scores the first class is the predicted one.
func (f Form) Put(row []float32, classes []int32, scores []float32) {
	if !f.Several {
		row[0], row[1] = float32(classes[0]), float32(Greatest(scores))
		return
	}
	bits := row[copy(row, scores):f.Row()]
	clear(bits)
	for _, c := range classes {
		bits[c/bitsInFloat] += float32(int(1) << (c % bitsInFloat))
	}
}

// has reports whether the example of a multi-label row has a class.
func (f Form) has(row []float32, class int) bool {
	return int(row[f.Classes+class/bitsInFloat])>>(class%bitsInFloat)&1 == 1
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

// Valid reports whether Put can have written all rows of answers. The other methods need that.
func (f Form) Valid(answers []float32) bool {
	if len(answers)%f.Row() != 0 {
		return false
	}
	scores, limit := 0, float32(f.Classes)
	if f.Several {
		scores, limit = f.Classes, 1<<bitsInFloat
	}
	for row := range slices.Chunk(answers, f.Row()) {
		if slices.ContainsFunc(row[:scores], func(v float32) bool { return v-v != 0 }) ||
			slices.ContainsFunc(row[scores:], func(v float32) bool { return !(v >= 0 && v < limit) || v != float32(int(v)) }) {
			return false
		}
	}
	return true
}
