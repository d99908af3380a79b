package picture

import (
	"cmp"
	"image/color"
	"math"
	"slices"
	"strconv"

	"convoy/internal/lists"
)

// MaxParityPanels is the number of panels in one Parity at most.
const MaxParityPanels = 64

// A Parity plots predicted against true values, with a square panel for each target.
type Parity struct {
	Title  string   // may be empty, if Lines is too
	Lines  []string // below the title
	Panels []ParityPanel
}

// A ParityPanel has the values of one target.
type ParityPanel struct {
	Title, Caption   string
	Truth, Predicted []float64
}

// Encode draws the picture in one of Formats.
func (p Parity) Encode(format string) ([]byte, error) {
	const cellHeight = plotTop + plotHeight + 4*lineHeight
	const yLabel = "predicted"
	fonts, panels, labels := tools(), lists.Map(p.Panels, ParityPanel.panel), 0
	for _, one := range panels {
		labels = max(labels, lineHeight+one.labelsWidth(fonts.text))
	}
	cellWidth := labels + plotHeight + sheetMargin
	columns := min(len(panels), max(3, int(math.Ceil(math.Sqrt(float64(len(panels)))))))
	f := frame{title: fit(fonts.title, p.Title, sheetWidth), lines: p.Lines}
	heading := max(width(fonts.title, f.title), width(fonts.text, f.lines...)) + sheetMargin
	c, err := newCanvas(format, sheetMargin+max(heading, columns*cellWidth), f.height()+(len(panels)+columns-1)/columns*cellHeight)
	if err != nil {
		return nil, err
	}
	s := sheet{canvas: c, fonts: fonts}
	s.heading(f)
	for i, one := range panels {
		left := sheetMargin + labels + i%columns*cellWidth
		s.top, one.title = f.height()+i/columns*cellHeight, fit(fonts.title, one.title, plotHeight)
		s.panel(one, left-one.labelsWidth(fonts.text), left+plotHeight)
		s.upward(fonts.text, pale, left-one.labelsWidth(fonts.text)-lineHeight/2, s.top+plotTop+(plotHeight+width(fonts.text, yLabel))/2, yLabel)
		s.write(fonts.text, ink, middle, left+plotHeight/2, s.top+plotTop+plotHeight+40+lineHeight, fit(fonts.text, p.Panels[i].Caption, cellWidth))
	}
	return s.encode()
}

// panel gives both axes the same range, so that right answers lie on the diagonal.
func (p ParityPanel) panel() panel {
	values := make(Path, len(p.Truth))
	for i, truth := range p.Truth {
		values[i] = Point{truth, p.Predicted[i]}
	}
	values = finitePoints(values)
	a := axisAround(values)
	square := plane{x: a, y: a}
	drawn := panel{title: p.Title, xLabel: "true", cloud: cloudOf(square.places(values))}
	ticks := preciseTicks(a)
	for i, t := range ticks {
		at := square.place(Point{t.At, t.At})
		drawn.YTicks = append(drawn.YTicks, Tick{at.Y, t.Label})
		const characters = 40 // that fit below a panel
		if every := 1 + len(ticks)*len(ticks[0].Label)/characters; i%every != 0 {
			t.Label = ""
		}
		drawn.XTicks = append(drawn.XTicks, Tick{at.X, t.Label})
	}
	return drawn
}

// A Scatter is the layout of a ParityPanel at any size, as a Chart is that of curves.
type Scatter struct {
	XTicks, YTicks []Tick
	Dots           []Dot // the densest last
}

// A Dot stands for the examples at one place of a Scatter.
type Dot struct {
	Point
	Density float64 // from 0 for one example to 1, on a logarithmic scale
}

// Scatter lays the panel out for the web UI.
func (p ParityPanel) Scatter() Scatter {
	drawn := p.panel()
	return Scatter{drawn.XTicks, drawn.YTicks, lists.Map(drawn.cloud, func(s spot) Dot { return Dot{s.Point, s.density(drawn.cloud)} })}
}

// axisAround is like fitAxis, but resolves values of any size and any distance from 0.
func axisAround(values Path) axis {
	if len(values) == 0 {
		return axis{high: 1}
	}
	low, high := values[0].X, values[0].X
	for _, v := range values {
		low, high = min(low, v.X, v.Y), max(high, v.X, v.Y)
	}
	room := cmp.Or(max(0.04*(high-low), 1e-12*math.Abs(high)), 1)
	return axis{low: low - room, high: high + room}
}

// preciseTicks have as many digits as tell them apart.
func preciseTicks(a axis) []Tick {
	return lists.Map(linearTicks(a.low, a.high, false), func(t Tick) Tick {
		rounded, _ := strconv.ParseFloat(strconv.FormatFloat(t.At, 'e', 13, 64), 64) // it is a number
		return Tick{t.At, strconv.FormatFloat(rounded, 'g', -1, 64)}
	})
}

// A spot stands for the points in one square per cent of a panel.
type spot struct {
	Point  // their mean
	points float64
}

// density is that of a Dot. cloud is the result of cloudOf that has the spot.
func (s spot) density(cloud []spot) float64 {
	return math.Log(s.points) / math.Log(max(8, cloud[len(cloud)-1].points))
}

// cloudOf merges places that would hide each other, which bounds the size of a file. The densest spot is last.
func cloudOf(places Path) []spot {
	const side = 101
	cloud := make([]spot, side*side)
	for _, at := range places {
		s := &cloud[int(at.Y)*side+int(at.X)]
		s.points++
		s.X += (at.X - s.X) / s.points
		s.Y += (at.Y - s.Y) / s.points
	}
	cloud = lists.Where(cloud, func(s spot) bool { return s.points > 0 })
	slices.SortStableFunc(cloud, func(a, b spot) int { return cmp.Compare(a.points, b.points) })
	return cloud
}

// cloud draws denser spots darker, on a logarithmic scale, and the diagonal over them.
func (s sheet) cloud(spots []spot, pixels func(...Point) Path) {
	sparse, dense := color.RGBA{70, 160, 220, 255}, color.RGBA{0, 25, 70, 255}
	diameter := max(5, 8-float64(len(spots)/100))
	for _, one := range spots {
		s.line(pixels(one.Point, one.Point), style{mix(sparse, dense, one.density(spots)), diameter, nil})
	}
	if spots != nil {
		s.line(pixels(Point{0, 100}, Point{100, 0}), style{colours[1], 1.5, guideStyle.dashes})
	}
}
