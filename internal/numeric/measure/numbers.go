package measure

import (
	"math"
	"slices"
)

// Errors are the figures of one numeric target, in its units.
type Errors struct {
	MAE, RMSE float64
	// These are the errors of the best constant guess: the median of the true values, and their mean.
	ConstantMAE, ConstantRMSE float64
}

// R2 returns the coefficient of determination. If all true values are equal, it is 1 for perfect answers
// and 0 for any others.
func (e Errors) R2() float64 {
	switch {
	case e.RMSE == 0:
		return 1
	case e.ConstantRMSE == 0:
		return 0
	}
	ratio := e.RMSE / e.ConstantRMSE
	return 1 - float64(ratio*ratio)
}

// Values returns the metrics of one target.
func (e Errors) Values() []Value { return []Value{{MAE, e.MAE}, {RMSE, e.RMSE}, {R2, e.R2()}} }

// Baselines returns the Values of the constant guess.
func (e Errors) Baselines() []Value {
	return []Value{{MAE, e.ConstantMAE}, {RMSE, e.ConstantRMSE}, {R2, 0}}
}

// ErrorsOf compares predicted with true values.
func ErrorsOf(truth, predicted []float64) Errors {
	if len(truth) == 0 {
		return Errors{}
	}
	median := slices.Sorted(slices.Values(truth))[len(truth)/2]
	var offset, absolute, squared, spread, variance mean
	for _, v := range truth {
		offset.add(v - median)
	}
	for i, v := range truth {
		residual, deviation := predicted[i]-v, v-median-offset.value()
		absolute.add(math.Abs(residual))
		squared.add(float64(residual * residual))
		spread.add(math.Abs(v - median))
		variance.add(float64(deviation * deviation))
	}
	return Errors{absolute.value(), math.Sqrt(squared.value()), spread.value(), math.Sqrt(variance.value())}
}

// numbers is the layout Numbers.
type numbers struct{}

// PutNumber writes one target into a row of the layout Numbers. Adding a constant to both values of all
// rows changes no metric.
func PutNumber(row []float32, target int, truth, predicted float32) {
	row[2*target], row[2*target+1] = truth, predicted
}

func (numbers) row(targets int) rowShape { return rowShape{reals: 2 * targets} }

func (numbers) measure(f Form, answers []float32, _ chooser) Result {
	r, width := Result{Form: f}, f.Row()
	truth, predicted := make([]float64, len(answers)/width), make([]float64, len(answers)/width)
	for target := range f.Classes {
		for i := range truth {
			pair := answers[i*width+2*target:]
			truth[i], predicted[i] = float64(pair[0]), float64(pair[1])
		}
		r.ByTarget = append(r.ByTarget, ErrorsOf(truth, predicted))
	}
	return r
}

func (numbers) values(r Result) []Value { return r.meanOfTargets(Errors.Values) }

// Baselines returns the Values of the best constant guess, or nil unless the targets are numbers.
func (r Result) Baselines() []Value { return r.meanOfTargets(Errors.Baselines) }

// meanOfTargets weighs all targets equally, as uniform_average does in scikit-learn.
func (r Result) meanOfTargets(of func(Errors) []Value) (means []Value) {
	for _, e := range r.ByTarget {
		for i, v := range of(e) {
			if i == len(means) {
				means = append(means, Value{Name: v.Name})
			}
			means[i].Value += v.Value
		}
	}
	for i := range means {
		means[i].Value /= float64(len(r.ByTarget))
	}
	return means
}
