package picture

import (
	"math"
	"slices"
	"strconv"
)

// A Chart is the layout of some curves, for a page that stretches it to any size and sets the
// text itself. Places are in percent from the top left corner.
type Chart struct {
	XTicks, YTicks []Tick
	Strokes        []Stroke // none if no curve has a point
	Log            bool
}

// Tick is a label on an axis.
type Tick struct {
	At    float64
	Label string
}

// Stroke is the layout of a curve.
type Stroke struct {
	Run        int    // the curve's index
	Line, Band string // places, as SVG's attribute points wants them
	Values     string // of Line's points, in the same form
	Dots       []Point
	Best       *Point
}

// NewChart lays out curves whose X begins at 0.
func NewChart(curves []Curve, scale Scale) Chart {
	x, y := axesOf(curves, scale)
	percent := func(share float64) float64 { return math.Round(1000*share) / 10 }
	place := func(points ...Point) []Point {
		places := make([]Point, len(points))
		for i, p := range points {
			places[i] = Point{percent(x.at(p.X)), percent(1 - y.at(p.Y))}
		}
		return places
	}
	chart := Chart{Log: y.log}
	for _, t := range x.ticks() {
		chart.XTicks = append(chart.XTicks, Tick{percent(x.at(t.Value)), t.Label})
	}
	for _, t := range y.ticks() {
		chart.YTicks = append(chart.YTicks, Tick{percent(1 - y.at(t.Value)), t.Label})
	}
	for i, c := range curves {
		if len(c.Line) == 0 {
			continue
		}
		s := Stroke{Run: i, Line: pairs(place(c.Line...)), Band: pairs(place(c.Band...)), Values: pairs(c.Line)}
		if len(c.Line) <= dotted {
			s.Dots = place(c.Line...)
		}
		if c.Best != nil && finite(c.Best.Y) {
			s.Best = &place(*c.Best)[0]
		}
		chart.Strokes = append(chart.Strokes, s)
	}
	return chart
}

// axesOf fits axes to curves. Only the lines decide on a logarithmic scale and its lower end,
// because the loss of a single step may be almost 0. The noisy end of a line has no say in the
// scale, which would otherwise flip back and forth as the line grows.
func axesOf(curves []Curve, scale Scale) (x, y axis) {
	x = axis{high: 1, whole: true}
	low, high, lineLow, lineHigh := math.Inf(1), math.Inf(-1), math.Inf(1), 0.0
	settledLow := math.Inf(1)
	for _, c := range curves {
		for _, p := range slices.Concat(c.Line, c.Band) {
			x.high, low, high = max(x.high, p.X), min(low, p.Y), max(high, p.Y)
		}
		for i, p := range c.Line {
			if p.Y > 0 {
				lineLow, lineHigh = min(lineLow, p.Y), max(lineHigh, p.Y)
			}
			if p.Y > 0 && i < len(c.Line)-len(c.Line)/40 {
				settledLow = min(settledLow, p.Y)
			}
		}
	}
	if lineHigh > 0 && scale.logarithmic(settledLow, lineHigh) {
		return x, fitAxis(max(low, lineLow/3, math.SmallestNonzeroFloat32), high, Logarithmic)
	}
	return x, fitAxis(low, high, Linear)
}

func pairs(points []Point) string {
	var b []byte
	for i, p := range points {
		if i > 0 {
			b = append(b, ' ')
		}
		b = append(strconv.AppendFloat(b, p.X, 'g', 7, 64), ',')
		b = strconv.AppendFloat(b, p.Y, 'g', 4, 64)
	}
	return string(b)
}
