package web

import (
	"encoding/base64"
	"fmt"
	"html/template"
	"math"
	"slices"
	"strconv"

	"convoy/internal/evaluate"
	"convoy/internal/formats/picture"
)

// maxPictured is the most classes whose whole confusion matrix fits a screen. More would also take long to encode.
const maxPictured = 450

// A rocPlot has the ROC curves of an examination, or says why they are missing.
type rocPlot struct {
	Image template.URL
	Lines []string
}

func svgURL(content []byte) template.URL {
	return template.URL("data:image/svg+xml;base64," + base64.StdEncoding.EncodeToString(content))
}

// addPlots draws what `model eval` draws with --roc and --confusion. shown has the examination's own metrics, and
// then those of its Threshold, if it has one.
func (x *examination) addPlots(shown []*evaluate.Metrics) error {
	m := shown[0]
	if x.PositiveROC = positiveROCOf(shown); x.PositiveROC == nil {
		if err := x.addROC(m); err != nil {
			return err
		}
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

func (x *examination) addROC(m *evaluate.Metrics) error {
	if m.Outcomes == nil || !m.Outcomes.HasProbabilities() {
		x.ROC = &rocPlot{Lines: []string{"left out, because there are too many examples and classes"}}
		return nil
	}
	p := m.ROCPicture(m.Network, "each class against all others", m.ByImage, m.ByGroup)
	if p == nil {
		return nil
	}
	x.ROC, p.Lines = &rocPlot{Lines: p.Lines}, nil
	svg, err := p.Encode("svg")
	x.ROC.Image = svgURL(svg)
	return err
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
	place := func(falsePositives, sensitivity float64) picture.Point {
		return picture.Point{X: math.Round(1000*falsePositives) / 10, Y: math.Round(1000*(1-sensitivity)) / 10}
	}
	p := &positiveROC{Class: shown[0].Names[*class]}
	for _, corner := range shown[0].ByImage.ByClass[*class].ROC.Corners() {
		p.Line = append(p.Line, place(corner.FalsePositives, corner.TruePositives))
	}
	p.Line = slices.Compact(p.Line)
	for _, m := range shown {
		rates := m.ByImage.ByClass[*class]
		p.Points = append(p.Points, workingPoint{place(1-rates.Specificity.Value, rates.Sensitivity.Value), m.Network.Rule()})
	}
	return p
}

// XTicks and YTicks label both axes from 0 to 100 %.
func (*positiveROC) XTicks() []picture.Tick { return percentTicks(false) }
func (*positiveROC) YTicks() []picture.Tick { return percentTicks(true) }

func percentTicks(upward bool) (ticks []picture.Tick) {
	for percent := 0; percent <= 100; percent += 20 {
		at := percent
		if upward {
			at = 100 - percent
		}
		ticks = append(ticks, picture.Tick{At: float64(at), Label: strconv.Itoa(percent)})
	}
	return ticks
}
