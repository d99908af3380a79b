package measure

// A Class has the figures of one class.
type Class struct {
	Examples  int // that have the class
	Predicted int // examples for which it was predicted
	Correct   int // examples for which both hold
	// AveragePrecision is set only for a multi-label set, and if the class has examples.
	AveragePrecision float64
}

// F1 returns the harmonic mean of precision and recall, 0 for a class that does not occur.
func (c Class) F1() float64 { return 2 * float64(c.Correct) / float64(max(1, c.Examples+c.Predicted)) }

// A Result is what an evaluation's answers show.
type Result struct {
	Form
	ByClass  []Class  // nil for numeric targets
	ByTarget []Errors // nil for classes
	// Thresholds has a score for each class of a multi-label set. A class is predicted if its
	// score is greater.
	Thresholds []float32
}

// Of computes the metrics of answers. Only multi-label sets use thresholds; nil means 0 for all
// classes, which is a probability of one half.
func (f Form) Of(answers, thresholds []float32) Result {
	return layouts[f.Layout].measure(f, answers, func(class int, _ []ranked) float32 {
		if thresholds == nil {
			return 0
		}
		return thresholds[class]
	})
}

// A Value is a metric's value.
type Value struct {
	Name  string
	Value float64
}

// Values returns the result's metrics, without the Summed ones.
func (r Result) Values() []Value { return layouts[r.Layout].values(r) }

// meanOfOccurring averages a figure over the classes that have examples.
func (r Result) meanOfOccurring(figure func(Class) float64) float64 {
	var m mean
	for _, c := range r.ByClass {
		if c.Examples > 0 {
			m.add(figure(c))
		}
	}
	return m.value()
}

func (r Result) macroF1() float64 {
	var m mean
	for _, c := range r.ByClass {
		if c.Examples+c.Predicted > 0 {
			m.add(c.F1())
		}
	}
	return m.value()
}

type mean struct {
	sum float64
	n   int
}

func (m *mean) add(v float64) { m.sum, m.n = m.sum+v, m.n+1 }
func (m mean) value() float64 { return m.sum / float64(max(1, m.n)) }

// Commonest returns the class with the most examples. Ties go to the first.
func (r Result) Commonest() (class int) {
	for i, c := range r.ByClass {
		if c.Examples > r.ByClass[class].Examples {
			class = i
		}
	}
	return class
}

// Unpredicted returns the classes that have examples but are never predicted.
func (r Result) Unpredicted() (classes []int) {
	for i, c := range r.ByClass {
		if c.Examples > 0 && c.Predicted == 0 {
			classes = append(classes, i)
		}
	}
	return classes
}
