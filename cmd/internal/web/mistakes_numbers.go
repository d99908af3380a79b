package web

import (
	"html/template"

	"convoy/internal/formats/picture"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
	"convoy/scoring"
)

// maxPlots is the number of numeric targets that get a plot.
const maxPlots = 12

// numericErrors is the part of an examination that only a regression model has.
type numericErrors struct {
	Plots   []parityPlot
	Targets []targetRow
	Misses  []miss
}

type parityPlot struct {
	Name  string
	Image template.URL
}

type targetRow struct {
	Name  string
	Cells []string // MAE and RMSE, each followed by the constant guess's, and R²
}

type miss struct {
	card
	scoring.Miss
}

// addErrors is addMistakes for a regression model.
func (x *examination) addErrors(e scoring.Evaluation, t *scoring.Network) error {
	x.Errors = &numericErrors{}
	targets := e.Targets(x.names)
	for _, s := range scoring.Weakest(targets, maxPlots) {
		png, err := picture.Parity{Panels: []picture.ParityPanel{s.Panel()}}.Encode("png")
		if err != nil {
			return err
		}
		x.Errors.Plots = append(x.Errors.Plots, parityPlot{s.Name, pngURL(png)})
	}
	for _, s := range targets {
		cells := lists.Map([]float64{s.MAE, s.ConstantMAE, s.RMSE, s.ConstantRMSE}, target.MetricNamed(measure.MAE).Format)
		x.Errors.Targets = append(x.Errors.Targets, targetRow{s.Name, append(cells, target.MetricNamed(measure.R2).Format(s.R2()))})
	}
	for i, wrong := range e.Mistakes {
		m := miss{x.cards[i], t.Miss(wrong)}
		m.Given.names, m.Suggested.names = []string{m.Target + " " + m.Truth}, []string{m.Target + " " + m.Predicted}
		x.Errors.Misses = append(x.Errors.Misses, m)
	}
	return nil
}
