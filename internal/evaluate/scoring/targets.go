package scoring

import (
	"cmp"
	"slices"
	"strings"

	"convoy/internal/formats/picture"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
	"convoy/internal/text"
)

// A TargetScore has the figures of one numeric target.
type TargetScore struct {
	Name  string
	Scale target.Scale
	measure.Errors
	measure.Residuals
	Intervals map[string][]float64 // with 95 % confidence, for those metrics that have one
}

// TargetNames returns the names of a regression model's targets. Other models have none.
func (t *Network) TargetNames() []string { return t.ClassNames()[:len(t.Decoder().Scales)] }

// Targets returns the figures of a regression model's targets, without intervals.
func (e Evaluation) Targets(names []string) (scores []TargetScore) {
	for i, column := range e.Columns {
		scores = append(scores, TargetScore{Name: names[i], Scale: e.decoder.Scales[i], Errors: e.Result.ByTarget[i], Residuals: column})
	}
	return scores
}

// WithIntervals returns the figures with their intervals.
func (s TargetScore) WithIntervals(d measure.SampleDesign) TargetScore {
	s.Intervals = map[string][]float64{}
	for _, v := range s.Values() {
		if ends := d.Interval(v.Name, s.Residuals); ends != nil {
			s.Intervals[v.Name] = ends
		}
	}
	return s
}

// OfGroups returns the figures if each group gets one answer. Its true and predicted values are the means of its examples.
func (s TargetScore) OfGroups(d measure.SampleDesign) TargetScore {
	means := d.Means(s.Residuals)
	return TargetScore{Name: s.Name, Scale: s.Scale, Errors: means.Errors(), Residuals: means}
}

// Weakest returns all targets if they are at most n, and otherwise the n with the lowest R².
func Weakest(scores []TargetScore, n int) []TargetScore {
	if len(scores) <= n {
		return scores
	}
	return slices.SortedStableFunc(slices.Values(scores), func(a, b TargetScore) int { return cmp.Compare(a.R2(), b.R2()) })[:n]
}

// Panel returns the target's part of a plot of predicted against true values.
func (s TargetScore) Panel() picture.ParityPanel {
	figures := lists.Map(s.Values(), func(v measure.Value) string {
		m := target.MetricNamed(v.Name)
		return m.Words + " " + m.Format(v.Value)
	})
	return picture.ParityPanel{Title: s.Name, Caption: strings.Join(figures, ", "), Truth: s.Truth, Predicted: s.Predicted}
}

// A Miss is the largest error of one example, for people.
type Miss struct{ Target, Truth, Predicted, Error string }

// Miss describes a mistake of a regression model.
func (t *Network) Miss(m Mistake) Miss {
	scale, truth, predicted := t.Decoder().Scales[m.Class], m.Truth[m.Class], m.Predicted[m.Class]
	return Miss{t.names[m.Class], scale.Format(truth), scale.Format(predicted), text.If(predicted > truth, "+") + scale.Format(predicted-truth)}
}
