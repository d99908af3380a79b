package crossval

import (
	"fmt"
	"math"
	"slices"

	"convoy/internal/formats/csvout"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/text"
)

// numberJudge is the judge for regression.
type numberJudge struct{}

func (numberJudge) check(p Predictions, e Example) error {
	if n := len(p.Classes); len(e.Values) != n || len(p.Decoder.Scales) != n {
		return fmt.Errorf("has %d values and %d scales for %s", len(e.Values), len(p.Decoder.Scales), text.NumberOf(n, "target"))
	}
	return nil
}

func (numberJudge) summarise(p Predictions, r *Pooled) {
	if ends := p.Design().Interval(p.Kind().Leading(len(p.Classes)), p.columns()...); ends != nil {
		r.Low, r.High = ends[0], ends[1]
	}
}

func (p Predictions) columns() []measure.Residuals {
	columns := make([]measure.Residuals, len(p.Classes))
	for _, e := range p.Examples {
		for i, predicted := range p.Decoder.Decode(e.Logits).Numbers {
			columns[i].Add(e.Values[i], predicted)
		}
	}
	return columns
}

const (
	// minTimesMedian is the multiple of its target's median error from which an error is an outlier. For normal
	// errors, that is four standard deviations.
	minTimesMedian = 6
	// minMedian is in standard deviations of the target. It matters if most answers are exact, as for rare counts.
	minMedian = 0.01
)

// suspicion describes an example by its most outlying target. Wrong values hardly change a median.
func (numberJudge) suspicion(p Predictions) func(Example) Suspect {
	medians := lists.Map(p.columns(), measure.Residuals.MedianError)
	return func(e Example) (s Suspect) {
		for i, predicted := range p.Decoder.Decode(e.Logits).Numbers {
			scale := p.Decoder.Scales[i]
			if score := math.Abs(predicted-e.Values[i]) / max(medians[i], minMedian*scale.Std); score > max(minTimesMedian, s.Score) {
				s = Suspect{Target: p.Classes[i], Label: []string{fmt.Sprint(e.Values[i])}, Suggested: []string{scale.Format(predicted)}, Score: score}
			}
		}
		return s
	}
}

func (numberJudge) columns(s Suspect) (headings, cells []string) {
	return []string{"target", "label", "suggested"}, slices.Concat([]string{csvout.Text(s.Target)}, s.Label, s.Suggested)
}
