package picture

import (
	"bytes"
	"fmt"
	"image/color"
	"slices"
	"strings"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgimg"
	"gonum.org/v1/plot/vg/vgsvg"
)

// Point is one value of a curve.
type Point struct{ X, Y float64 }

// Run has the curves of one training run.
type Run struct {
	Name     string
	Loss     []Point // of training, by training step
	Accuracy []Point // of the test examples, 0 to 1, by epoch
}

// The picture of some runs' curves.
const (
	curvesWidth  = 11 * vg.Inch
	curvesHeight = 4.5 * vg.Inch
	curvesDPI    = 100
)

// colours of curves, dark enough on paper and apart for most eyes (Okabe and
// Ito, "Color universal design", 2008).
var colours = []color.RGBA{
	{0, 114, 178, 255}, {213, 94, 0, 255}, {0, 158, 115, 255}, {204, 121, 167, 255}, {230, 159, 0, 255}, {86, 180, 233, 255}, {60, 60, 60, 255},
}

// Formats are the endings of files that Curves can write.
var Formats = []string{"png", "svg"}

// Curves draws the training losses and the accuracies of runs side by side, and encodes the
// picture in one of Formats. Each loss is a pale band around its moving average.
func Curves(runs []Run, format string) ([]byte, error) {
	loss, accuracy := panel("training loss", "training step"), panel("test accuracy, %", "epoch")
	names := []string{"run"}
	for i, r := range runs {
		names = append(names, r.Name)
		if err := addLoss(loss, r, i); err != nil {
			return nil, fmt.Errorf("run %s: %w", r.Name, err)
		}
		if err := addAccuracy(accuracy, r, i); err != nil {
			return nil, fmt.Errorf("run %s: %w", r.Name, err)
		}
	}
	fitAxes(loss, Linear)
	fitAxes(accuracy, Linear)
	return row(format, legend{names}, loss, accuracy)
}

// row draws panels beside each other, above a legend.
func row(format string, below legend, panels ...*plot.Plot) ([]byte, error) {
	canvas, encode, err := canvasOf(format, curvesHeight+below.height())
	if err != nil {
		return nil, err
	}
	page := draw.New(canvas)
	page.SetColor(color.White)
	page.Fill(page.Rectangle.Path())
	below.draw(page)
	page = draw.Crop(page, vg.Points(12), -vg.Points(16), below.height()+vg.Points(12), -vg.Points(12))
	tiles := draw.Tiles{Rows: 1, Cols: len(panels), PadX: vg.Points(28)}
	for i, c := range plot.Align([][]*plot.Plot{panels}, tiles, page)[0] {
		panels[i].Draw(c)
	}
	return encode()
}

// canvasOf returns a canvas for a format, and its encoder.
func canvasOf(format string, height vg.Length) (vg.CanvasSizer, func() ([]byte, error), error) {
	var b bytes.Buffer
	switch format {
	case "svg":
		c := vgsvg.New(curvesWidth, height)
		return c, func() ([]byte, error) { _, err := c.WriteTo(&b); return b.Bytes(), err }, nil
	case "png":
		c := vgimg.NewWith(vgimg.UseWH(curvesWidth, height), vgimg.UseDPI(curvesDPI))
		return c, func() ([]byte, error) { return PNG(c.Image()) }, nil
	}
	return nil, nil, fmt.Errorf("no picture is written as %q: want %s", format, strings.Join(Formats, " or "))
}

// panel is an empty plot.
func panel(title, x string) *plot.Plot {
	p := plot.New()
	p.Title.Text, p.X.Label.Text = title, x
	p.Title.Padding = vg.Points(10)
	p.Title.TextStyle.Font.Size = vg.Points(13)
	p.X.Padding, p.Y.Padding = vg.Points(4), vg.Points(4)
	p.X.Tick.Marker, p.Y.Tick.Marker = ticks{}, ticks{}
	for _, text := range []*draw.TextStyle{
		&p.Title.TextStyle, &p.X.Label.TextStyle, &p.X.Tick.Label, &p.Y.Tick.Label,
	} {
		text.Font.Variant, text.Color = "Sans", ink
	}
	grid := plotter.NewGrid()
	grid.Vertical.Color, grid.Horizontal.Color = hair, hair
	p.Add(grid)
	return p
}

func addLoss(p *plot.Plot, r Run, run int) error {
	var trace Trace
	for _, at := range r.Loss {
		trace.Add(at.X, 0, at.Y)
	}
	curve := trace.Curve(false, DefaultSmoothing)
	if len(curve.Line) == 0 {
		return nil
	}
	band, err := plotter.NewPolygon(xys(curve.Band))
	if err != nil {
		return err
	}
	c := colours[run%len(colours)]
	band.Color = color.NRGBA{c.R, c.G, c.B, 50}
	band.LineStyle = draw.LineStyle{Color: band.Color, Width: vg.Points(0.8)}
	p.Add(band, &plotter.Line{XYs: xys(curve.Line), LineStyle: strokeOf(run)})
	return nil
}

func addAccuracy(p *plot.Plot, r Run, run int) error {
	percent := slices.Clone(r.Accuracy)
	for i := range percent {
		percent[i].Y *= 100
	}
	return addEpochs(p, percent, run)
}

// dotted is the most epochs that get a dot each. More dots would hide the line.
const dotted = 20

func addEpochs(p *plot.Plot, curve []Point, run int) error {
	line, points, err := plotter.NewLinePoints(xys(curve))
	if err != nil || len(curve) == 0 {
		return err
	}
	line.LineStyle = strokeOf(run)
	points.GlyphStyle = draw.GlyphStyle{Color: line.Color, Radius: 2.5, Shape: draw.CircleGlyph{}}
	if p.Add(line); len(curve) <= dotted {
		p.Add(points)
	}
	return nil
}

func xys(points []Point) plotter.XYs {
	list := make(plotter.XYs, len(points))
	for i, p := range points {
		list[i] = plotter.XY{X: p.X, Y: p.Y}
	}
	return list
}
