package modelcmd

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"convoy/infer"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

// outOfRangeMark follows a value with infer.Value.OutOfRange.
const outOfRangeMark = "outside the training range"

// valuePresenter shows the values of a regression model.
type valuePresenter struct {
	targets     []string
	familiarity familiarity
}

func (p valuePresenter) entries() int { return len(p.targets) }

func (p valuePresenter) lines(a infer.Answer) string {
	values, width := a.Values(), len("100.00 %")
	for _, v := range values {
		width = max(width, len(v.Rounded()))
	}
	var lines strings.Builder
	for _, v := range values {
		fmt.Fprintf(&lines, "\n  %*s  %s%s", width, v.Rounded(), printable.Text(v.Name), text.If(v.OutOfRange, "  ← "+outOfRangeMark))
	}
	return lines.String() + p.familiarity.line(a, "its values may be meaningless")
}

type valueJSON struct {
	Name       string  `json:"name"`
	Value      float64 `json:"predicted_value"` // in the units of the training data
	OutOfRange bool    `json:"out_of_range,omitempty"`
}

func (p valuePresenter) fill(j *PredictionJSON, a infer.Answer) {
	j.Values = lists.Map(a.Values(), func(v infer.Value) valueJSON { return valueJSON{v.Name, v.Value, v.OutOfRange} })
	p.familiarity.fill(j, a)
}

// headings has a prefix for each name, so that the table can be joined with the true values, and no
// heading is a formula.
func (p valuePresenter) headings() []string {
	values := lists.Map(p.targets, func(name string) string { return "predicted_" + name })
	return slices.Concat(values, []string{errorColumn}, p.familiarity.headings())
}

func (p valuePresenter) rows(a infer.Answer) [][]string {
	values := lists.Map(a.Values(), func(v infer.Value) string { return shortest(v.Value) })
	return [][]string{slices.Concat(values, []string{""}, p.familiarity.cells(a))}
}

func (valuePresenter) explained(j *ExplanationJSON, e infer.Explanation) (name, figure string, remarks []string) {
	j.Explained = classJSON{Class: e.Value.Index, Name: e.Value.Name, Probability: math.NaN()}
	if e.Value.OutOfRange {
		remarks = append(remarks, "the value is "+outOfRangeMark)
	}
	if e.Unfamiliar {
		remarks = append(remarks, "the image is unfamiliar, so the value may be meaningless")
	}
	return e.Value.Name, e.Value.Rounded(), remarks
}
