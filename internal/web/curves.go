package web

import (
	"slices"

	"convoy/api"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/formats/picture"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
	"convoy/internal/text"
)

const (
	maxRuns      = 8  // assets/chart.css has a colour and dashes for each
	maxSmoothing = 20 // percent of a curve
)

// curves has the charts of some runs, and the settings of their controls.
type curves struct {
	Heading string
	Runs    []run
	Charts  []chart // none before the first step
	Full    bool    // it has all charts
	// Shared says that one run's training and evaluations share charts. Colours then tell those apart, not runs.
	Shared    bool
	Axis      string // byStep, byEpoch or byTime
	Scale     string
	Smoothing int
	Skipped   int // losses that are not finite
}

type chart struct {
	picture.Chart
	Title  string
	Detail bool // a projector leaves it out
}

// These are the horizontal axes of charts, as the query names them.
const byStep, byEpoch, byTime = "step", "epoch", "time"

var scales = map[string]picture.Scale{"auto": picture.Automatic, "linear": picture.Linear, "log": picture.Logarithmic}

// curves draws the first runs as the query asks, in the three charts that matter most. It gives the
// runs their histories.
func (v *visit) curves(heading string, runs []run) curves {
	return v.drawCurves(heading, runs, false, byStep)
}

// comparedCurves draws all charts of some runs. Their steps are not comparable if their batches differ, so the default
// axis has epochs.
func (v *visit) comparedCurves(runs []run) curves {
	return v.drawCurves("Curves", runs, false, byEpoch).inFull()
}

// curvesOf draws all charts of one run.
func (v *visit) curvesOf(r run) curves {
	return v.drawCurves("Curves", []run{r}, !r.Untested(), byStep).inFull()
}

func (v *visit) drawCurves(heading string, runs []run, shared bool, axis string) curves {
	if asked := v.Query.Get("x"); asked == byStep || asked == byEpoch || asked == byTime {
		axis = asked
	}
	smoothing := picture.DefaultSmoothing
	if shared {
		smoothing = maxSmoothing / 2 // the noise of single steps would hide the evaluations
	}
	c := curves{
		Shared:  shared,
		Heading: heading, Runs: runs[:min(len(runs), maxRuns)], Axis: axis,
		Scale: v.Query.Get("scale"), Smoothing: v.number("smoothing", smoothing, maxSmoothing),
	}
	if _, known := scales[c.Scale]; !known {
		c.Scale = "auto"
	}
	for i := range c.Runs {
		r := &c.Runs[i]
		if r.History == nil {
			r.History = v.history(r.JobStatus)
		}
		c.Skipped += r.History.loss.Skipped + r.History.evaluated[measure.Loss].Skipped
	}
	if !slices.ContainsFunc(c.Runs, func(r run) bool { return r.History.next > 0 }) {
		return c
	}
	if !shared {
		c.add(chart{Title: "Training loss"}, scales[c.Scale], c.ofTraining(measure.Loss))
	}
	for _, r := range c.Runs {
		if !r.Untested() {
			c.addMetric(measure.Loss, false)
			c.addMetric(r.Leading(), false)
		}
	}
	return c
}

// inFull adds the charts of the other metrics, of the training accuracy and of the learning rate.
func (c curves) inFull() curves {
	if len(c.Charts) == 0 {
		return c
	}
	c.Full = true
	if training := c.ofTraining(measure.Accuracy); training != nil && c.Shared {
		c.addMetric(measure.Accuracy, true)
	} else if training != nil {
		c.add(chart{Title: "Training accuracy, %", Detail: true}, picture.Linear, training)
	}
	for _, m := range target.Metrics {
		c = c.with(m.Name)
	}
	if slices.ContainsFunc(c.Runs, func(r run) bool { return r.History.recipe != nil }) {
		c.add(chart{Title: "Learning rate", Detail: true}, picture.FromZero, func(h *history) picture.Curve { return h.rate.Curve(c.Axis == byTime, 0) })
	}
	return c
}

// A curveOf picks one curve from a history.
type curveOf func(*history) picture.Curve

// ofTraining returns the curve of a metric in the training steps, or nil if they do not measure it.
func (c curves) ofTraining(metric string) curveOf {
	switch {
	case metric == measure.Loss:
		return func(h *history) picture.Curve { return h.loss.Curve(c.Axis == byTime, c.Smoothing) }
	case metric == measure.Accuracy && slices.ContainsFunc(c.Runs, run.HasAccuracy):
		return func(h *history) picture.Curve { return h.accuracy.Curve(c.Axis == byTime, c.Smoothing) }
	}
	return nil
}

// with adds the chart of a metric, if a run has measured it.
func (c curves) with(metric string) curves {
	measured := func(r run) bool {
		_, has := r.History.evaluated[metric]
		return has
	}
	if slices.ContainsFunc(c.Runs, measured) {
		c.addMetric(metric, true)
	}
	return c
}

// addMetric adds the chart of a metric of the epochs' evaluations, unless it is there.
func (c *curves) addMetric(metric string, detail bool) {
	m := target.MetricNamed(metric)
	splits, training := c.Split(), c.ofTraining(metric)
	if c.Shared && training != nil {
		splits = "training and " + splits
	}
	title, scale := heading(splits, metric)+text.If(m.Share, ", %"), picture.Linear
	if m.Lower {
		scale = scales[c.Scale]
	}
	if slices.ContainsFunc(c.Charts, func(old chart) bool { return old.Title == title }) {
		return
	}
	evaluated := func(h *history) picture.Curve {
		trace := h.evaluated[metric]
		curve := trace.Curve(c.Axis == byTime, 0)
		if y, measured := plotted(h.best.Deciding(), metric); measured && h.best.Evaluated != nil {
			curve.Best = &picture.Point{X: float64(h.best.TrainingSteps), Y: y}
			if c.Axis == byTime {
				curve.Best.X = h.best.Seconds
			}
		}
		return curve
	}
	if c.Shared {
		c.add(chart{Title: title, Detail: detail}, scale, training, evaluated)
	} else {
		c.add(chart{Title: title, Detail: detail}, scale, evaluated)
	}
}

// add lays out a chart with some curves of each run. One that is nil only takes up its colour.
func (c *curves) add(shown chart, scale picture.Scale, series ...curveOf) {
	var all []picture.Curve
	for _, r := range c.Runs {
		for _, of := range series {
			var curve picture.Curve
			if of != nil {
				curve = of(r.History)
			}
			curve.Stages = lists.Map(r.History.stages, func(s stageStart) float64 {
				if c.Axis == byTime {
					return s.seconds
				}
				return s.steps
			})
			if c.Axis == byEpoch {
				curve = inEpochs(curve, r.History.stepsPerEpoch())
			}
			all = append(all, curve)
		}
	}
	shown.Chart = picture.NewChart(all, scale)
	c.Charts = append(c.Charts, shown)
}

// inEpochs converts a curve over training steps.
func inEpochs(c picture.Curve, stepsPerEpoch float64) picture.Curve {
	convert := func(p picture.Point) picture.Point { return picture.Point{X: p.X / stepsPerEpoch, Y: p.Y} }
	c.Line, c.Band = lists.Map(c.Line, convert), lists.Map(c.Band, convert)
	c.Stages = lists.Map(c.Stages, func(step float64) float64 { return step / stepsPerEpoch })
	if c.Best != nil {
		c.Best = new(convert(*c.Best))
	}
	return c
}

// AxisLabel names the horizontal axis. assets/readout.js reads it.
func (c curves) AxisLabel() string {
	return map[string]string{byStep: "training step", byEpoch: "epoch", byTime: "seconds"}[c.Axis]
}

// Split names the examples that the runs' epochs evaluate.
func (c curves) Split() string { return api.SplitOfAll(c.Runs, run.Validates) }

// Validates reports whether any of the runs has validation examples.
func (c curves) Validates() bool { return slices.ContainsFunc(c.Runs, run.Validates) }

// Staged reports whether any of the runs has begun a later stage.
func (c curves) Staged() bool {
	return slices.ContainsFunc(c.Runs, func(r run) bool { return len(r.History.stages) > 0 })
}

// MatchesExactly reports whether the accuracy of any run is its exact match ratio.
func (c curves) MatchesExactly() bool {
	return slices.ContainsFunc(c.Runs, func(r run) bool { return r.HasAccuracy() && !r.HasTop1() })
}

// Cautions says why the runs' results may mislead.
func (c curves) Cautions() []cautions.Caution {
	return cautions.OfJobs(lists.Map(c.Runs, func(r run) *api.JobStatus { return r.JobStatus })...)
}
