package picture

import (
	"fmt"
	"math"
	"strconv"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

// Series is a named list of points with their ranges: Low and High have one value for each
// point, or none.
type Series struct {
	Name      string
	Points    []Point
	Low, High []float64
	Predicted []Point // drawn dashed
}

// Panel is a chart of series by number of workers.
type Panel struct {
	Title  string
	Series []Series
	// SpeedUp makes the values' axis logarithmic, and adds a pale line for perfect scaling.
	SpeedUp bool
}

// Scaling draws panels beside each other, and encodes the picture in one of Formats. They share
// one legend, so all must have their series in one order.
func Scaling(panels []Panel, format string) ([]byte, error) {
	var plots []*plot.Plot
	names := []string{" "} // no heading
	for i, c := range panels {
		p := panel(c.Title, "workers")
		if c.SpeedUp {
			perfect := plotter.NewFunction(func(x float64) float64 { return x })
			perfect.Color, perfect.Width = pale, vg.Points(0.6)
			p.Add(perfect)
		}
		for k, s := range c.Series {
			if i == 0 {
				names = append(names, s.Name)
			}
			if err := addSeries(p, s, strokeOf(k)); err != nil {
				return nil, fmt.Errorf("%s of %s: %w", c.Title, s.Name, err)
			}
		}
		logarithmic(&p.X)
		if c.SpeedUp {
			p.Y.Max = max(p.Y.Max, p.X.Max)
			logarithmic(&p.Y)
		} else {
			p.Y.Min, p.Y.Max = 0, 1.04*p.Y.Max
		}
		plots = append(plots, p)
	}
	return row(format, legend{names}, plots...)
}

// logarithmic gives each doubling of an axis's positive values the same length.
func logarithmic(a *plot.Axis) {
	a.Scale, a.Max = plot.LogScale{}, max(a.Max, 2*a.Min)
	a.Tick.Marker = plot.TickerFunc(func(low, high float64) (list []plot.Tick) {
		step := 1
		if high > 64*low {
			step = 2
		}
		for power := -20; power <= 20; power += step {
			label := strconv.Itoa(1 << max(power, -power))
			if power < 0 {
				label = "1/" + label
			}
			if v := math.Ldexp(1, power); v >= low && v <= high {
				list = append(list, plot.Tick{Value: v, Label: label})
			}
		}
		return list
	})
}

func addSeries(p *plot.Plot, s Series, stroke draw.LineStyle) error {
	line, points, err := plotter.NewLinePoints(xys(s.Points))
	if err != nil {
		return err
	}
	c := stroke.Color
	line.LineStyle, points.GlyphStyle = stroke, draw.GlyphStyle{Color: c, Radius: 3, Shape: draw.CircleGlyph{}}
	if len(s.Low) == len(s.Points) && len(s.High) == len(s.Points) {
		bars, err := plotter.NewYErrorBars(spreads{xys(s.Points), s})
		if err != nil {
			return err
		}
		bars.Color = c
		p.Add(bars)
	}
	if len(s.Predicted) > 0 {
		dashed, err := plotter.NewLine(xys(s.Predicted))
		if err != nil {
			return err
		}
		dashed.Color, dashed.Dashes = c, []vg.Length{vg.Points(4), vg.Points(3)}
		p.Add(dashed)
	}
	p.Add(line, points)
	return nil
}

// spreads has a series' points with the distances to their lowest and highest values.
type spreads struct {
	plotter.XYs
	s Series
}

func (p spreads) YError(i int) (low, high float64) {
	return p.s.Low[i] - p.XYs[i].Y, p.s.High[i] - p.XYs[i].Y
}
