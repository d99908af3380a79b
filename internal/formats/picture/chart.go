package picture

import (
	"math"
	"slices"
	"strconv"
)

// Point is a value of a curve, or a place.
type Point struct{ X, Y float64 }

// A Path is a list of points.
type Path []Point

// String writes the points as SVG's attribute points wants them.
func (path Path) String() string {
	var b []byte
	for i, p := range path {
		if i > 0 {
			b = append(b, ' ')
		}
		b = append(strconv.AppendFloat(b, p.X, 'g', 7, 64), ',')
		b = strconv.AppendFloat(b, p.Y, 'g', 4, 64)
	}
	return string(b)
}

// Curve has the values of one run in a chart. Points that are not finite are left out.
type Curve struct {
	Line Path
	Band Path   // the outline of all values: along the highest, and back along the lowest
	Best *Point // gets a ring
	// Stages has the X at which each later stage of the training begins. They get upright lines.
	Stages []float64

	bars Path // the lower and the upper end of each error bar
}

// A Chart is the layout of some curves at any size: the web UI stretches it and sets the text
// itself, and sheet.go draws it into files. Coordinates are in percent from the top left corner.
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
	Curve       // with places for its values
	Run    int  // the curve's index
	Values Path // of Line's points
	Dots   Path
}

// dotted is the most points of a line that get a dot each. More dots would hide the line.
const dotted = 20

// NewChart lays out curves whose X begins at 0, with short numbers for the web UI.
func NewChart(curves []Curve, scale Scale) Chart {
	p := planeOf(curves, scale)
	p.grain = 10
	return p.chart(curves)
}

// A plane turns values into places.
type plane struct {
	x, y  axis
	grain float64 // places in one percent; 0 does not round them
}

func (p plane) place(v Point) Point {
	x, y := 100*p.x.at(v.X), 100*(1-p.y.at(v.Y))
	if p.grain > 0 {
		x, y = math.Round(x*p.grain)/p.grain, math.Round(y*p.grain)/p.grain
	}
	return Point{x, y}
}

func (p plane) places(values Path) Path {
	places := finitePoints(values)
	for i, v := range places {
		places[i] = p.place(v)
	}
	return places
}

func finitePoints(paths ...Path) Path {
	return slices.DeleteFunc(slices.Concat(paths...), func(p Point) bool { return !finite(p.X) || !finite(p.Y) })
}

func (p plane) chart(curves []Curve) Chart {
	chart := Chart{XTicks: p.x.ticks(), YTicks: p.y.ticks(), Log: p.y.log}
	for i, t := range chart.XTicks {
		chart.XTicks[i].At = p.place(Point{X: t.At}).X
	}
	for i, t := range chart.YTicks {
		chart.YTicks[i].At = p.place(Point{Y: t.At}).Y
	}
	for i, c := range curves {
		s := Stroke{Run: i, Values: finitePoints(c.Line)}
		if len(s.Values) == 0 {
			continue
		}
		s.Curve = Curve{Line: p.places(c.Line), Band: p.places(c.Band), bars: p.places(c.bars)}
		for _, x := range c.Stages {
			if x <= p.x.high {
				s.Stages = append(s.Stages, p.place(Point{X: x}).X)
			}
		}
		if len(s.Line) <= dotted {
			s.Dots = s.Line
		}
		if c.Best != nil && finite(c.Best.Y) {
			s.Best = new(p.place(*c.Best))
		}
		chart.Strokes = append(chart.Strokes, s)
	}
	return chart
}

// planeOf fits axes to curves whose X begins at 0. Only the lines decide on a logarithmic scale and
// its lower end, because the loss of a single step may be almost 0. The noisy end of a line does
// not affect the scale, which would otherwise flip back and forth as the line grows.
func planeOf(curves []Curve, scale Scale) plane {
	x := axis{high: 1, whole: true}
	low, high := math.Inf(1), math.Inf(-1)
	lineLow, settledLow := low, low
	var peaks []float64 // of the lines with positive values
	for _, c := range curves {
		for _, p := range finitePoints(c.Line, c.Band) {
			x.high, low, high = max(x.high, p.X), min(low, p.Y), max(high, p.Y)
		}
		line, peak := finitePoints(c.Line), 0.0
		for i, p := range line {
			if p.Y > 0 {
				lineLow, peak = min(lineLow, p.Y), max(peak, p.Y)
			}
			if p.Y > 0 && i < len(line)-len(line)/40 {
				settledLow = min(settledLow, p.Y)
			}
		}
		if peak > 0 {
			peaks = append(peaks, peak)
		}
	}
	if scale == FromZero {
		low = min(low, 0)
	}
	if len(peaks) == 0 || scale == Linear || scale == FromZero {
		return plane{x: x, y: fitAxis(low, high, false)}
	}
	calmest, wildest := slices.Min(peaks), slices.Max(peaks)
	if scale == Automatic && wildest <= min(200*settledLow, 4*calmest) {
		return plane{x: x, y: fitAxis(low, high, false)}
	}
	low = max(low, lineLow/3, math.SmallestNonzeroFloat32)
	// A loss of 1e30 flattens the others even on a logarithmic scale. Guessing costs less than 10.
	if ceiling := roundStep(max(5*calmest, 10)); scale == Automatic && wildest > ceiling {
		y := fitAxis(low, ceiling, true)
		y.high, y.cut = ceiling, true
		return plane{x: x, y: y}
	}
	return plane{x: x, y: fitAxis(low, high, true)}
}
