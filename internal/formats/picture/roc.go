package picture

import (
	"slices"

	"convoy/internal/lists"
)

// MaxROCCurves is the number of curves that a reader can follow in one ROC picture.
const MaxROCCurves = 10

// A ROCCurve has false positive rates as X and sensitivities as Y, from 0 to 1.
type ROCCurve struct {
	Corners Path
	Working *Point // of the model's answers; it gets a ring, and may be nil
}

// ROC is a picture of the ROC curves of some classes. A second panel enlarges the low false positive rates.
type ROC struct {
	Title    string
	Lines    []string   // below the title
	Classes  []string   // at most MaxROCCurves
	Columns  [][]string // of the legend: each has a heading, and a cell for each class
	Ring     string     // says what the working points stand for
	Examples []ROCCurve // for each class
	Groups   []ROCCurve // the same for whole groups, in a third panel; may be nil
}

// Encode draws the picture in one of Formats.
func (r ROC) Encode(format string) ([]byte, error) {
	const enlarged, nameWidth = 10, 420
	panels := []panel{rocPanel("sensitivity, %", r.Examples, 100), rocPanel("the same, enlarged", r.Examples, enlarged)}
	if r.Groups != nil {
		panels = append(panels, rocPanel("whole groups", r.Groups, 100))
	}
	fonts := tools()
	names := lists.Map(r.Classes, func(name string) string { return fit(fonts.text, name, nameWidth) })
	heading := "positive class"
	if slices.ContainsFunc(r.Examples, func(c ROCCurve) bool { return c.Working != nil }) {
		heading += " (○ " + r.Ring + ")"
	}
	table := legend{slices.Concat([]string{heading}, names, []string{"chance"})}
	for _, column := range r.Columns {
		table = append(table, append(slices.Clip(column), " "))
	}
	return drawSheet(format, frame{fit(fonts.title, r.Title, sheetWidth-2*sheetMargin), r.Lines, table, true}, panels...)
}

// rocPanel shows the false positive rates up to a percentage.
func rocPanel(title string, curves []ROCCurve, percent float64) panel {
	p := plane{x: axis{low: -percent / 50, high: percent}, y: axis{low: -2, high: 102}}
	inPercent := func(v Point) Point { return Point{100 * v.X, 100 * v.Y} }
	chart := p.chart(lists.Map(curves, func(c ROCCurve) Curve {
		drawn := Curve{Line: Path(lists.Map(c.Corners, inPercent)).UpTo(percent)}
		if c.Working != nil && inPercent(*c.Working).X <= percent {
			drawn.Best = new(inPercent(*c.Working))
		}
		return drawn
	}))
	for i := range chart.Strokes {
		chart.Strokes[i].Dots = nil
	}
	return panel{Chart: chart, title: title, xLabel: "false positive rate (1 − specificity), %", guide: p.places(Path{{0, 0}, {percent, percent}})}
}

// UpTo cuts a path off at x, in place. The X of its points ascends from 0.
func (path Path) UpTo(x float64) Path {
	i := slices.IndexFunc(path, func(p Point) bool { return p.X > x })
	if i < 0 {
		return path
	}
	a, b := path[i-1], path[i]
	return append(path[:i], Point{x, a.Y + (b.Y-a.Y)*(x-a.X)/(b.X-a.X)})
}
