package picture

import (
	"cmp"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"

	"convoy/internal/text/printable"
)

// Sizes in points.
const (
	legendMargin vg.Length = 24
	legendLine   vg.Length = 16 // the height of a row
	legendGap    vg.Length = 18 // between columns
	legendSample vg.Length = 32 // the length of a run's line
)

// dashes tell runs apart once the colours are used up.
var dashes = [][]vg.Length{nil, {6, 3}, {1.5, 2}, {8, 2, 1.5, 2}}

// strokeOf returns the line of a picture's run i.
func strokeOf(i int) draw.LineStyle {
	return draw.LineStyle{Color: colours[i%len(colours)], Width: 1.6, Dashes: dashes[i/len(colours)%len(dashes)]}
}

// A legend is a table below the panels, where it covers no curve. It is a list of columns,
// each a heading and a cell for each run. The first one has the runs' names.
type legend [][]string

func legendText() draw.TextStyle {
	sans := plot.DefaultFont
	sans.Variant = "Sans"
	return draw.TextStyle{Color: ink, Font: font.From(sans, 10.5), Handler: plot.DefaultTextHandler}
}

func columnWidth(cells []string) (w vg.Length) {
	for _, cell := range cells {
		w = max(w, legendText().Width(printable.Text(cell)))
	}
	return w + legendGap
}

// parts divides the columns among tables that fit the picture's width. Each begins with the names.
func (l legend) parts() []legend {
	room := curvesWidth - 2*legendMargin - legendSample - columnWidth(l[0])
	parts, used := []legend{{l[0]}}, vg.Length(0)
	for _, column := range l[1:] {
		if used > 0 && used+columnWidth(column) > room {
			parts, used = append(parts, legend{l[0]}), 0
		}
		parts[len(parts)-1], used = append(parts[len(parts)-1], column), used+columnWidth(column)
	}
	return parts
}

func (l legend) height() (h vg.Length) {
	for _, part := range l.parts() {
		h += vg.Length(len(part[0])+1) * legendLine
	}
	return h
}

// draw draws the legend at the bottom of a page.
func (l legend) draw(page draw.Canvas) {
	top := l.height() - legendLine
	for _, part := range l.parts() {
		y := func(row int) vg.Length { return top - vg.Length(row)*legendLine }
		x := legendMargin + legendSample + legendGap/2
		for _, column := range part {
			style := legendText()
			style.Color = pale // of the heading
			for row, cell := range column {
				page.FillText(style, vg.Point{X: x, Y: y(row)}, cmp.Or(printable.Text(cell), "-"))
				style.Color = ink
			}
			x += columnWidth(column)
		}
		page.StrokeLine2(draw.LineStyle{Color: hair, Width: 1}, legendMargin, top-3, x-legendGap, top-3)
		for run := range len(part[0]) - 1 {
			page.StrokeLine2(strokeOf(run), legendMargin, y(run+1)+4, legendMargin+legendSample, y(run+1)+4)
		}
		top = y(len(part[0]) + 1)
	}
}
