package picture

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
	"convoy/internal/text"
)

// Run has the curves of one training run.
type Run struct {
	Name      string
	Loss      []Point // of training, by training step
	Scores    []Point // of the evaluations, by epoch
	Metric    string  // of Scores; "" means accuracy
	Validated bool    // they are of validation examples
	Stages    []Stage
}

// Stage says after how many training steps and epochs a later stage begins.
type Stage struct{ Steps, Epochs float64 }

const stagesKey = "; upright line: next stage"

// Curves draws the training losses and the scores of runs side by side, and encodes the picture
// in one of Formats. Each loss is a pale band around its moving average. split names the examples
// that were evaluated.
func Curves(runs []Run, split, format string) ([]byte, error) {
	names := []string{"run"}
	var losses, scores []Curve
	for _, r := range runs {
		var loss Trace
		for _, p := range r.Loss {
			loss.Add(p.X, 0, p.Y)
		}
		score := Curve{Line: lists.Map(r.Scores, func(p Point) Point { return Point{p.X, Plotted(r.Metric, p.Y)} })}
		smooth := loss.Curve(false, DefaultSmoothing)
		for _, s := range r.Stages {
			smooth.Stages, score.Stages, names[0] = append(smooth.Stages, s.Steps), append(score.Stages, s.Epochs), "run"+stagesKey
		}
		names = append(names, r.Name)
		losses, scores = append(losses, smooth), append(scores, score)
	}
	panels := []panel{panelOf("training loss", "training step", losses, Automatic)}
	panels = append(panels, scorePanels(split, lists.Map(runs, func(r Run) string { return r.Metric }), scores)...)
	return drawSheet(format, frame{legend: legend{names}}, panels...)
}

// Plotted returns a metric's value as charts have it: a share in per cent.
func Plotted(metric string, value float64) float64 {
	if target.MetricNamed(metric).Share {
		return 100 * value
	}
	return value
}

// scorePanels draws the curve of each run's metric. All shares have one panel, and each other metric its own.
func scorePanels(split string, names []string, curves []Curve) (panels []panel) {
	metrics := lists.Map(names, func(name string) target.Metric { return target.MetricNamed(cmp.Or(name, measure.Accuracy)) })
	for first, m := range metrics {
		sameAxis := func(other target.Metric) bool { return other.Share == m.Share && (m.Share || other.Name == m.Name) }
		if slices.IndexFunc(metrics, sameAxis) < first {
			continue
		}
		own, words := make([]Curve, len(curves)), []string(nil) // a curve's index chooses its colour
		for i, other := range metrics {
			if sameAxis(other) {
				own[i], words = curves[i], append(words, other.Words)
			}
		}
		slices.Sort(words)
		title, scale := split+" "+strings.Join(slices.Compact(words), " or ")+text.If(m.Share, ", %"), Linear
		if m.Lower {
			scale = Automatic
		}
		panels = append(panels, panelOf(title, "epoch", own, scale))
	}
	return panels
}

// Compared is one run of a comparison.
type Compared struct {
	Name     string
	Epochs   []Epoch
	Metric   string // of their Score; "" means accuracy
	Best     int    // the number of its best epoch
	Stages   []Stage
	Untested bool // its epochs have only a TrainLoss
}

// Epoch has the results of one epoch.
type Epoch struct {
	Number                 int
	TrainLoss, Loss, Score float64
}

// Comparison draws the curves of runs above a table, and encodes the picture in one of Formats.
// Each column is a heading and a cell for each run. The curves go by epoch, because steps of
// different batch sizes are not comparable. split is as in Curves.
func Comparison(runs []Compared, columns [][]string, split, format string) ([]byte, error) {
	if most := len(colours) * len(dashes); len(runs) > most {
		return nil, fmt.Errorf("%d runs cannot be told apart in one picture: name at most %d", len(runs), most)
	}
	names := []string{"run (○ best epoch)"}
	for _, r := range runs {
		names = append(names, r.Name)
	}
	if slices.ContainsFunc(runs, func(r Compared) bool { return len(r.Stages) > 0 }) {
		names[0] += stagesKey
	}
	byEpoch := func(evaluated bool, value func(Compared, Epoch) float64) []Curve {
		curves := make([]Curve, len(runs))
		for i, r := range runs {
			curves[i].Stages = lists.Map(r.Stages, func(s Stage) float64 { return s.Epochs })
			if evaluated && r.Untested {
				continue
			}
			for _, e := range r.Epochs {
				p := Point{float64(e.Number), value(r, e)}
				curves[i].Line = append(curves[i].Line, p)
				if e.Number == r.Best {
					curves[i].Best = &p
				}
			}
		}
		return curves
	}
	panels := []panel{
		panelOf("training loss", "epoch", byEpoch(false, func(_ Compared, e Epoch) float64 { return e.TrainLoss }), Automatic),
		panelOf(split+" loss", "epoch", byEpoch(true, func(_ Compared, e Epoch) float64 { return e.Loss }), Automatic),
	}
	scores := byEpoch(true, func(r Compared, e Epoch) float64 { return Plotted(r.Metric, e.Score) })
	panels = append(panels, scorePanels(split, lists.Map(runs, func(r Compared) string { return r.Metric }), scores)...)
	return drawSheet(format, frame{legend: append(legend{names}, columns...)}, panels...)
}

func panelOf(title, xLabel string, curves []Curve, scale Scale) panel {
	p := panel{Chart: planeOf(curves, scale).chart(curves), title: title, xLabel: xLabel}
	if p.Log {
		p.title += ", log scale"
	}
	return p
}
