package picture

import (
	"cmp"
	"math"
	"slices"
)

// Series is a named list of points with their ranges: Low and High have one value for each
// point, or none.
type Series struct {
	Name      string
	Points    []Point
	Low, High []float64
}

// Ideal is what a panel's values would be with perfect scaling.
type Ideal int

// The ideals.
const (
	NoIdeal      Ideal = iota
	Proportional       // the number of workers
	Complete           // 100 %
)

// Panel is a chart of series by number of workers.
type Panel struct {
	Title  string // the quantity and its unit
	Series []Series
	Ideal  Ideal
	Log    bool // the values' axis is logarithmic instead of beginning at 0
	// Measured says that the points lie at measured values, such as times, and not at counts. That axis
	// is then logarithmic, and the other one spans only the points.
	Measured bool
}

// Scaling is a picture of panels beside each other. They share one legend, so all must have their
// series in one order.
type Scaling struct {
	Title  string
	Lines  []string // below the title
	Unit   string   // what the panels count from left to right; unset: workers
	Panels []Panel
}

// Encode draws the picture in one of Formats.
func (s Scaling) Encode(format string) ([]byte, error) {
	var drawn []panel
	unit := cmp.Or(s.Unit, "workers")
	names := []string{" "} // no heading
	for i, p := range s.Panels {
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
		plane, ideal := p.plane(all)
		drawn = append(drawn, panel{Chart: plane.chart(curves), title: p.Title, xLabel: unit, guide: plane.places(ideal)})
	}
	guided := slices.ContainsFunc(s.Panels, func(p Panel) bool { return p.Ideal != NoIdeal })
	if guided {
		names = append(names, "ideal: N "+unit+" are N times as fast as one")
	}
	return drawSheet(format, frame{s.Title, s.Lines, legend{names}, guided}, drawn...)
}

// linearWorkers is the largest ratio of worker counts that gets a linear axis.
const linearWorkers = 8

// plane fits axes to a panel's points, with a tick at each number of workers. It also returns the
// ideal line.
func (p Panel) plane(points Path) (_ plane, ideal Path) {
	var workers []float64
	low, high := math.Inf(1), 0.0
	for _, v := range points {
		if v.X > 0 && v.Y > 0 {
			workers, low, high = append(workers, v.X), min(low, v.Y), max(high, v.Y)
		}
	}
	if workers == nil {
		workers, low, high = []float64{1}, 1, 1
	}
	slices.Sort(workers)
	fewest := workers[0]
	most := max(workers[len(workers)-1], fewest+1)
	if p.Measured {
		return plane{x: fitAxis(fewest, most, true), y: fitAxis(low, high, false)}, nil
	}
	switch p.Ideal {
	case Proportional:
		ideal = Path{{fewest, fewest}, {most, most}}
	case Complete:
		ideal = Path{{fewest, 100}, {most, 100}}
	}
	for _, v := range ideal {
		low, high = min(low, v.Y), max(high, v.Y)
	}
	x, y := fitAxis(fewest, most, most > linearWorkers*fewest), axis{high: 1.04 * high}
	x.marks = workers
	if doubling := x.log && p.Ideal == Proportional; doubling || p.Log { // so the ideal stays straight
		y = fitAxis(low, high, true)
		y.binary = doubling
	}
	return plane{x: x, y: y}, ideal
}
