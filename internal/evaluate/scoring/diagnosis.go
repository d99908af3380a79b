package scoring

import (
	"slices"

	"convoy/internal/job/card"
	"convoy/internal/numeric/measure"
	"convoy/internal/system/host"
)

// MaxProbabilities is the largest number of examples times classes that gets ROC curves and the figures of
// whole groups. ImageNet's validation set has so many.
const MaxProbabilities = 50_000_000

// Outcomes are the labels and the probabilities of an evaluation's examples.
type Outcomes struct {
	positions []Position
	answers
	columns [][]float64 // for each class, its probability in each example; nil if they are too many
}

// answers has the true and the predicted classes of each of some examples or groups.
type answers struct{ labels, predicted [][]int32 }

func (a *answers) add(labels, predicted []int32) {
	a.labels, a.predicted = append(a.labels, labels), append(a.predicted, predicted)
}

// newOutcomes returns room for n examples. It keeps no probabilities if they would take a quarter of the memory.
func newOutcomes(n, classes int) *Outcomes {
	o := &Outcomes{}
	if all := int64(n) * int64(classes); all <= min(MaxProbabilities, host.Memory()/4/8) {
		for range classes {
			o.columns = append(o.columns, make([]float64, 0, n))
		}
	}
	return o
}

// Has reports whether example i has a class.
func (o *Outcomes) Has(i int, class int32) bool { return slices.Contains(o.labels[i], class) }

// HasProbabilities reports whether they have been kept.
func (o *Outcomes) HasProbabilities() bool { return o.columns != nil }

// record adds example i of the selection to the outcomes, if the evaluation has any.
func (c *tally) record(i int, label int32, scores []float32) {
	o := c.outcomes
	if o == nil {
		return
	}
	o.positions = append(o.positions, c.examples.position(i))
	o.add(c.truth.Value(int(label)).Classes, c.decoder.Decode(scores).Classes)
	if o.columns != nil {
		for class, p := range c.decoder.Probabilities(scores) {
			o.columns[class] = append(o.columns[class], p)
		}
	}
}

// An Estimate is a figure with the two ends of its 95 % confidence interval, which may be nil.
type Estimate struct {
	Value    float64
	Interval []float64
}

// Rates are those of a diagnostic test. Each is nil if it is undefined.
type Rates struct {
	Sensitivity, Specificity, AUC *Estimate
	ROC                           *measure.ROC
}

// A Diagnosis takes each class as the positive one, against all others.
type Diagnosis struct {
	ByClass []Rates
	// Overall has the means of the classes. If Binary, it has the rates of the class Positive instead.
	Overall  Rates
	Binary   bool // each example has one of two classes
	Positive int  // the second class, until SetPositive
}

// SetPositive chooses the positive class of a Binary diagnosis.
func (d *Diagnosis) SetPositive(class int) { d.Positive, d.Overall = class, d.ByClass[class] }

// Diagnose needs the evaluation's Outcomes. The intervals of the rates allow for the design of the examples, and with
// nil there are none. The AUC has one only if the examples are independent.
func (e Evaluation) Diagnose(design *measure.SampleDesign) Diagnosis {
	return e.diagnose(e.Result.ByClass, e.Outcomes.answers, design, func(class int) []float64 {
		if !e.Outcomes.HasProbabilities() {
			return nil
		}
		return e.Outcomes.columns[class]
	})
}

// diagnose takes the answers of examples or groups, and a function that gives their probabilities of a class.
func (e Evaluation) diagnose(counts []measure.Class, a answers, design *measure.SampleDesign, probabilities func(class int) []float64) Diagnosis {
	d := Diagnosis{Binary: card.Binary(e.decoder.Kind, len(counts))}
	for class, c := range counts {
		r := a.ratesOf(int32(class), c, design)
		r.ROC = measure.NewROC(probabilities(class), func(i int) bool { return slices.Contains(a.labels[i], int32(class)) })
		if r.ROC != nil {
			r.AUC = &Estimate{Value: r.ROC.AUC()}
			if low, high, ok := r.ROC.Interval(); ok && design != nil && design.IsIndependent() {
				r.AUC.Interval = []float64{low, high}
			}
		}
		d.ByClass = append(d.ByClass, r)
	}
	if d.Binary {
		d.SetPositive(1)
		return d
	}
	d.Overall = Rates{
		Sensitivity: d.mean(func(r Rates) *Estimate { return r.Sensitivity }),
		Specificity: d.mean(func(r Rates) *Estimate { return r.Specificity }),
		AUC:         d.mean(func(r Rates) *Estimate { return r.AUC }),
	}
	return d
}

// ratesOf returns the sensitivity and the specificity of a class, whose answers c counts. design may be nil.
func (a answers) ratesOf(class int32, c measure.Class, design *measure.SampleDesign) Rates {
	negatives := len(a.labels) - c.Examples
	r := Rates{Sensitivity: proportion(c.Correct, c.Examples), Specificity: proportion(negatives-(c.Predicted-c.Correct), negatives)}
	a.bound(r.Sensitivity, class, true, c.Examples, design)
	a.bound(r.Specificity, class, false, negatives, design)
	return r
}

// bound gives e its interval. e is the share of right answers among the n examples that have a class, or that lack it.
func (a answers) bound(e *Estimate, class int32, has bool, n int, design *measure.SampleDesign) {
	var low, high float64
	switch {
	case e == nil || design == nil:
		return
	case design.IsIndependent(): // the same interval, without a pass over the examples for each class
		low, high = measure.Wilson(e.Value, float64(n))
	default:
		counts := func(i int) bool { return slices.Contains(a.labels[i], class) == has }
		var right []bool
		for i, predicted := range a.predicted {
			if counts(i) {
				right = append(right, slices.Contains(predicted, class) == has)
			}
		}
		low, high = design.Among(counts).Share(func(i int) bool { return right[i] })
	}
	e.Interval = []float64{low, high}
}

func proportion(n, of int) *Estimate {
	if of == 0 {
		return nil
	}
	return &Estimate{Value: float64(n) / float64(of)}
}

// mean averages a rate over the classes that have it and have examples.
func (d Diagnosis) mean(rate func(Rates) *Estimate) *Estimate {
	sum, n := 0.0, 0
	for _, r := range d.ByClass {
		if e := rate(r); e != nil && r.Sensitivity != nil {
			sum += e.Value
			n++
		}
	}
	if n == 0 {
		return nil
	}
	return &Estimate{Value: sum / float64(n)}
}
