package web

import (
	"slices"

	"convoy/internal/formats/picture"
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
	var losses, testLosses, accuracies []picture.Curve
	for i := range c.Runs {
		r := &c.Runs[i]
		if r.History == nil {
			r.History = v.history(r.JobStatus)
		}
		h := r.History
		c.Skipped += h.loss.Skipped + h.testLoss.Skipped
		testLoss, accuracy := h.testLoss.Curve(c.ByTime, 0), h.accuracy.Curve(c.ByTime, 0)
		if best := r.BestEpoch(); best != nil {
			x := float64(best.TrainingSteps)
			if c.ByTime {
				x = best.Seconds
			}
			testLoss.Best, accuracy.Best = &picture.Point{X: x, Y: best.TestLoss}, &picture.Point{X: x, Y: 100 * best.TestAccuracy}
		}
		losses = append(losses, h.loss.Curve(c.ByTime, c.Smoothing))
		testLosses, accuracies = append(testLosses, testLoss), append(accuracies, accuracy)
	}
	if slices.ContainsFunc(c.Runs, func(r run) bool { return r.History.next > 0 }) {
		c.Charts = []chart{
			{picture.NewChart(losses, scales[c.Scale]), "Training loss"},
			{picture.NewChart(testLosses, scales[c.Scale]), "Test loss"},
			{picture.NewChart(accuracies, picture.Linear), "Test accuracy, %"},
		}
	}
	return c
}
