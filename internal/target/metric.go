package target

import (
	"math"
	"slices"

	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/text"
)

// A Metric is a figure by which epochs and trials can be compared.
type Metric struct {
	Name  string
	Words string // for display
	Lower bool   // lower values are better
	Share bool   // it goes from 0 to 1, and is shown in per cent
	// Format writes a value for people.
	Format func(float64) string
}

func share(name, words string) Metric {
	return Metric{Name: name, Words: words, Share: true, Format: text.Percent}
}

// Metrics lists the metrics of all kinds, in the order in which they are shown.
var Metrics = []Metric{
	share(measure.Accuracy, "accuracy"),
	{Name: measure.Loss, Words: "loss", Lower: true, Format: text.Loss},
	share(measure.BalancedAccuracy, "balanced accuracy"),
	share(measure.MeanAP, "mAP"),
	share(measure.MicroF1, "micro F1"),
	share(measure.MacroF1, "macro F1"),
	{Name: measure.MAE, Words: "MAE", Lower: true, Format: formatError},
	{Name: measure.RMSE, Words: "RMSE", Lower: true, Format: formatError},
	{Name: measure.R2, Words: "R²", Format: text.Loss},
}

// MetricNames returns the names of Metrics.
func MetricNames() []string {
	return lists.Map(Metrics, func(m Metric) string { return m.Name })
}

// MetricNamed returns one of Metrics. Any other name is taken for a share.
func MetricNamed(name string) Metric {
	if m := lists.Find(Metrics, func(m Metric) bool { return m.Name == name }); m.Name != "" {
		return m
	}
	return share(name, name)
}

// Valid reports whether the metric can have a value.
func (m Metric) Valid(v float64) bool {
	switch {
	case m.Lower:
		return v >= 0 && v <= math.MaxFloat64
	case m.Share:
		return v >= 0 && v <= 1
	}
	return v >= -math.MaxFloat64 && v <= 1
}

// Gain returns by how much a is better than b.
func (m Metric) Gain(a, b float64) float64 {
	if m.Lower {
		return b - a
	}
	return a - b
}

// Measures reports whether evaluations of this kind have a metric.
func (k Kind) Measures(metric string) bool { return slices.Contains(k.traits().metrics, metric) }

// Offered returns the metrics that a message suggests.
func (k Kind) Offered() []string { return k.traits().offered }

// Leading returns the metric that stands for an evaluation where only one is shown. By default it also
// compares epochs and trials.
func (k Kind) Leading(outputs int) string { return byNumber(outputs, k.traits().leading) }

// Score returns the leading metric without units. Its best value is 1.
func (k Kind) Score() string { return k.traits().leading[1] }

// Measuring returns the first kind that has all these metrics, else One.
func Measuring(metrics ...string) Kind {
	k, _ := Find(func(k Kind) bool {
		return !slices.ContainsFunc(metrics, func(m string) bool { return !k.Measures(m) })
	})
	return k
}
