package web

import (
	"strings"

	"convoy/internal/evaluate"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/picture"
)

// maxPlots is the number of numeric targets that get a plot.
const maxPlots = 12

// numericErrors is the part of an examination that only a regression model has.
type numericErrors struct {
	Plots   []parityPlot
	Targets []targetRow // nil for a single target, whose errors are the examination's figures
	Misses  []miss
}

type parityPlot struct {
	Name string
	picture.Scatter
}

type targetRow struct {
	Name    string
	Figures []figure
}

type miss struct {
	card
	scoring.Miss
}

// Off says by how much the prediction misses the true value, such as "278.5 too low".
func (m miss) Off() string {
	if size, tooHigh := strings.CutPrefix(m.Miss.Error, "+"); tooHigh {
		return size + " too high"
	}
	return strings.TrimPrefix(m.Miss.Error, "-") + " too low"
}

// addErrors is addMistakes for a regression model.
func (x *examination) addErrors(m *evaluate.Metrics) {
	x.Errors = &numericErrors{}
	for _, s := range scoring.Weakest(m.ByTarget, maxPlots) {
		x.Errors.Plots = append(x.Errors.Plots, parityPlot{s.Name, s.Panel().Scatter()})
	}
	if len(m.ByTarget) > 1 {
		for _, s := range m.ByTarget {
			x.Errors.Targets = append(x.Errors.Targets, targetRow{s.Name, targetFigures(s)})
		}
	}
	for i, wrong := range m.Mistakes {
		shown := miss{x.cards[i], m.Network.Miss(wrong)}
		shown.Given.names, shown.Suggested.names = []string{shown.Target + " " + shown.Truth}, []string{shown.Target + " " + shown.Predicted}
		x.Errors.Misses = append(x.Errors.Misses, shown)
	}
}
