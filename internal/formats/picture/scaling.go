package picture

import "math"

// Series is a named list of points with their ranges: Low and High have one value for each
// point, or none.
type Series struct {
	Name      string
	Points    []Point
	Low, High []float64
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
	var drawn []panel
	names := []string{" "} // no heading
	for i, p := range panels {
		var curves []Curve
		var all Path
		for _, s := range p.Series {
			if i == 0 {
				names = append(names, s.Name)
			}
			c := Curve{Line: s.Points}
			for k := range min(len(s.Points), len(s.Low), len(s.High)) {
				if bar := finitePoints(Path{{s.Points[k].X, s.Low[k]}, {s.Points[k].X, s.High[k]}}); len(bar) == 2 {
					c.bars = append(c.bars, bar...)
				}
			}
			curves, all = append(curves, c), finitePoints(all, c.Line, c.bars)
		}
		plane, perfect := scalingPlane(all, p.SpeedUp)
		drawn = append(drawn, panel{plane.chart(curves), p.Title, "workers", plane.places(perfect)})
	}
	return drawSheet(format, legend{names}, drawn...)
}

// scalingPlane fits axes to points. For speed-ups it also returns the line of perfect scaling.
func scalingPlane(points Path, speedUp bool) (p plane, perfect Path) {
	low, high := Point{math.Inf(1), math.Inf(1)}, Point{}
	for _, v := range points {
		if v.X > 0 && v.Y > 0 {
			low, high = Point{min(low.X, v.X), min(low.Y, v.Y)}, Point{max(high.X, v.X), max(high.Y, v.Y)}
		}
	}
	if high.X == 0 { // there are none
		low, high = Point{1, 1}, Point{1, 1}
	}
	high.X = max(high.X, 2*low.X)
	p = plane{x: fitAxis(low.X, high.X, true), y: axis{high: 1.04 * high.Y}}
	if speedUp {
		p.y, perfect = fitAxis(min(low.Y, low.X), max(high.Y, high.X), true), Path{{low.X, low.X}, {high.X, high.X}}
	}
	p.x.binary, p.y.binary = true, speedUp
	return p, perfect
}
