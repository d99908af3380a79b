package web

import (
	"slices"
	"strings"

	"convoy/api"
	"convoy/internal/formats/picture"
	"convoy/internal/runs"
)

const (
	maxRuns      = 8  // assets/chart.css has a colour and dashes for each
	maxSmoothing = 20 // percent of a curve
)

// curves has the charts of some runs, and the settings of their controls.
type curves struct {
	Heading   string
	Runs      []run
	Charts    []chart // none before the first step
	ByTime    bool
	Scale     string
	Smoothing int
	Skipped   int // losses that are not finite
}

type chart struct {
	picture.Chart
	Title string
}

var scales = map[string]picture.Scale{"auto": picture.Automatic, "linear": picture.Linear, "log": picture.Logarithmic}

// curves draws the first runs as the query asks. It gives them their histories.
func (v *visit) curves(heading string, runs []run) curves {
	c := curves{
		Heading: heading, Runs: runs[:min(len(runs), maxRuns)], ByTime: v.Query.Get("x") == "time",
		Scale: v.Query.Get("scale"), Smoothing: v.number("smoothing", picture.DefaultSmoothing, maxSmoothing),
	}
	if _, known := scales[c.Scale]; !known {
		c.Scale = "auto"
	}
	var losses, evaluatedLosses, accuracies []picture.Curve
	for i := range c.Runs {
		r := &c.Runs[i]
		if r.History == nil {
			r.History = v.history(r.JobStatus)
		}
		h := r.History
		c.Skipped += h.loss.Skipped + h.evaluatedLoss.Skipped
		evaluatedLoss, accuracy := h.evaluatedLoss.Curve(c.ByTime, 0), h.accuracy.Curve(c.ByTime, 0)
		if best := r.BestEpoch(); best != nil {
			x := float64(best.TrainingSteps)
			if c.ByTime {
				x = best.Seconds
			}
			evaluatedLoss.Best, accuracy.Best = &picture.Point{X: x, Y: best.Deciding().Loss}, &picture.Point{X: x, Y: 100 * best.Deciding().Accuracy}
		}
		losses = append(losses, h.loss.Curve(c.ByTime, c.Smoothing))
		evaluatedLosses, accuracies = append(evaluatedLosses, evaluatedLoss), append(accuracies, accuracy)
	}
	if slices.ContainsFunc(c.Runs, func(r run) bool { return r.History.next > 0 }) {
		c.Charts = []chart{
			{picture.NewChart(losses, scales[c.Scale]), "Training loss"},
			{picture.NewChart(evaluatedLosses, scales[c.Scale]), title(c.Split()) + " loss"},
			{picture.NewChart(accuracies, picture.Linear), title(c.Split()) + " accuracy, %"},
		}
	}
	return c
}

// Split names the examples that the runs' epochs evaluate.
func (c curves) Split() string { return api.SplitOfAll(c.Runs, run.Validates) }

// Validates reports whether any of the runs has validation examples.
func (c curves) Validates() bool { return slices.ContainsFunc(c.Runs, run.Validates) }

// Cautions says why the runs' results may mislead.
func (c curves) Cautions() []runs.Caution {
	var all []*api.JobStatus
	for _, r := range c.Runs {
		all = append(all, r.shown())
	}
	return runs.CautionsOf(all...)
}

// title gives a word its capital letter.
func title(word string) string { return strings.ToUpper(word[:1]) + word[1:] }
