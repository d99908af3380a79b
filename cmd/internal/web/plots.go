package web

import (
	"encoding/base64"
	"fmt"
	"html/template"

	"convoy/internal/formats/picture"
	"convoy/internal/text"
	"convoy/scoring"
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

// addPlots draws what `model eval` draws with --roc and --confusion.
func (x *examination) addPlots(e scoring.Evaluation, t *scoring.Network) error {
	if err := x.addROC(e, t); err != nil || x.Matrix == nil || !x.Matrix.Part || x.AllClasses > maxPictured {
		return err
	}
	img, err := e.Picture(fmt.Sprint("all ", x.AllClasses, " classes"), x.names).Draw()
	if err != nil {
		return err
	}
	png, err := picture.PNG(img)
	x.WholeMatrix = pngURL(png)
	return err
}

// addROC adds the AUC to the figures too. It has no interval, which would need the groups of the examples.
func (x *examination) addROC(e scoring.Evaluation, t *scoring.Network) error {
	if e.Outcomes == nil || !e.Outcomes.HasProbabilities() {
		x.ROC = &rocPlot{Lines: []string{"left out, because there are too many examples and classes"}}
		return nil
	}
	d := e.Diagnose(nil)
	p := e.ROCPicture(t, "each class against all others", d, nil)
	if p == nil {
		return nil
	}
	x.Figures = append(x.Figures, figure{Heading: text.If(!d.Binary, "Mean ") + "AUC", Value: d.Overall.AUC.AsAUC()})
	x.ROC, p.Lines = &rocPlot{Lines: p.Lines}, nil
	svg, err := p.Encode("svg")
	x.ROC.Image = svgURL(svg)
	return err
}
