package web

import (
	"fmt"
	"math"
	"slices"
	"strconv"

	"convoy/internal/evaluate"
	"convoy/internal/formats/picture"
	"convoy/internal/lists"
)

// maxPictured is the most classes whose whole confusion matrix fits a screen. More would also take long to encode.
const maxPictured = 450

// A rocPlot has the ROC curves of an examination, or says why they are missing.
type rocPlot struct {
	Lines    []string
	Panels   []rocPanel
	Headings []string   // of the legend's columns, after the class
	Legend   [][]string // for each curve: its class, and a cell for each heading
	Ring     string     // says what the Working points stand for; "" if there are none
}

// A rocPanel shows the false positive rates up to a percentage.
type rocPanel struct {
	Title   string
	percent int
	Curves  []rocCurve
}

// The places of a rocCurve are in percent from the top left corner.
type rocCurve struct {
	Line    picture.Path
	Working *picture.Point // of the model's answers, or nil
}

func rocPanelOf(title string, curves []picture.ROCCurve, percent int) rocPanel {
	place := func(p picture.Point) picture.Point { return rocPlace(p.X*100/float64(percent), p.Y) }
	panel := rocPanel{Title: title, percent: percent}
	for _, c := range curves {
		drawn := rocCurve{Line: picture.Path(slices.Compact(lists.Map(c.Corners, place))).UpTo(100)}
		if c.Working != nil && place(*c.Working).X <= 100 {
			drawn.Working = new(place(*c.Working))
		}
		panel.Curves = append(panel.Curves, drawn)
	}
	return panel
}

// rocPlace takes shares of a plot's width and height. It rounds the place, so that close corners become equal.
func rocPlace(falsePositives, sensitivity float64) picture.Point {
	return picture.Point{X: math.Round(1000*falsePositives) / 10, Y: math.Round(1000*(1-sensitivity)) / 10}
}

func (p rocPanel) XTicks() []picture.Tick { return percentTicks(p.percent, false) }
func (rocPanel) YTicks() []picture.Tick   { return percentTicks(100, true) }

// ChanceEnd returns where the line of a random guess meets the right edge, in percent from the top.
func (p rocPanel) ChanceEnd() int { return 100 - p.percent }

// addPlots draws what `model eval` draws with --roc and --confusion. shown has the examination's own metrics, and
// then those of its Threshold, if it has one.
func (x *examination) addPlots(shown []*evaluate.Metrics) error {
	m := shown[0]
	if x.PositiveROC = positiveROCOf(shown); x.PositiveROC == nil {
		x.ROC = rocOf(m)
	}
	if x.Matrix == nil || !x.Matrix.Part || x.AllClasses > maxPictured {
		return nil
	}
	img, err := m.Picture(fmt.Sprint("all ", x.AllClasses, " classes"), x.names).Draw()
	if err != nil {
		return err
	}
	png, err := picture.PNG(img)
	x.WholeMatrix = pngURL(png)
	return err
}

// rocOf lays out the parts of a picture.ROC one by one, so that they fit a phone too.
func rocOf(m *evaluate.Metrics) *rocPlot {
	if m.Outcomes == nil || !m.Outcomes.HasProbabilities() {
		return &rocPlot{Lines: []string{"left out, because there are too many examples and classes"}}
	}
	p := m.ROCPicture(m.Network, "each class against all others", m.ByImage, m.ByGroup)
	if p == nil {
		return nil
	}
	const enlarged = 10 // percent
	plot := &rocPlot{Lines: p.Lines, Panels: []rocPanel{rocPanelOf("All thresholds", p.Examples, 100), rocPanelOf("The same, enlarged", p.Examples, enlarged)}}
	if p.Groups != nil {
		plot.Panels = append(plot.Panels, rocPanelOf("Whole groups", p.Groups, 100))
	}
	if slices.ContainsFunc(p.Examples, func(c picture.ROCCurve) bool { return c.Working != nil }) {
		plot.Ring = p.Ring
	}
	plot.Headings = lists.Map(p.Columns, func(column []string) string { return capitalised(column[0]) })
	for i, class := range p.Classes {
		plot.Legend = append(plot.Legend, append([]string{class}, lists.Map(p.Columns, func(column []string) string { return column[1+i] })...))
	}
	return plot
}

// A positiveROC is the ROC curve of a positive class. Its places are in percent from the top left corner.
type positiveROC struct {
	Class  string
	Line   picture.Path
	Points []workingPoint
}

// A workingPoint marks the sensitivity and the specificity of a network's answers.
type workingPoint struct {
	picture.Point
	Rule string // "" if the network answers the more probable class
}

// positiveROCOf takes the metrics of networks with the same weights, which share the curve. It returns nil if they
// have no positive class, or if a class has no examples.
func positiveROCOf(shown []*evaluate.Metrics) *positiveROC {
	class := shown[0].Network.Positive()
	if class == nil || shown[0].Outcomes == nil || shown[0].ByImage.ByClass[*class].ROC == nil {
		return nil
	}
	p := &positiveROC{Class: shown[0].Names[*class]}
	for _, corner := range shown[0].ByImage.ByClass[*class].ROC.Corners() {
		p.Line = append(p.Line, rocPlace(corner.FalsePositives, corner.TruePositives))
	}
	p.Line = slices.Compact(p.Line)
	for _, m := range shown {
		rates := m.ByImage.ByClass[*class]
		p.Points = append(p.Points, workingPoint{rocPlace(1-rates.Specificity.Value, rates.Sensitivity.Value), m.Network.Rule()})
	}
	return p
}

// XTicks and YTicks label both axes from 0 to 100 %.
func (*positiveROC) XTicks() []picture.Tick { return percentTicks(100, false) }
func (*positiveROC) YTicks() []picture.Tick { return percentTicks(100, true) }

// percentTicks labels an axis from 0 to a percentage that is a multiple of 5.
func percentTicks(end int, upward bool) (ticks []picture.Tick) {
	for percent := 0; percent <= 100; percent += 20 {
		at := percent
		if upward {
			at = 100 - percent
		}
		ticks = append(ticks, picture.Tick{At: float64(at), Label: strconv.Itoa(percent * end / 100)})
	}
	return ticks
}
