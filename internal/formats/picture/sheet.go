package picture

import (
	"cmp"
	"image/color"
	"math"
	"slices"
)

// Sizes of a sheet of charts, in pixels.
const (
	sheetWidth   = 1100
	sheetMargin  = 28
	plotTop      = 48
	plotHeight   = 350
	legendTop    = 476 // the baseline of its first heading
	legendLine   = 21  // the height of a row
	legendGap    = 24  // between columns
	legendSample = 44  // the length of a run's line
)

// colours of curves, dark enough on paper and colour-blind safe (Okabe and Ito, "Color universal
// design", 2008).
var colours = []color.RGBA{
	{0, 114, 178, 255}, {213, 94, 0, 255}, {0, 158, 115, 255}, {204, 121, 167, 255}, {230, 159, 0, 255}, {86, 180, 233, 255}, {60, 60, 60, 255},
}

// dashes tell runs apart once the colours are used up.
var dashes = [][]float64{nil, {7, 6}, {0.5, 4.5}, {10, 5, 0.5, 5}}

// styleOf returns the line of a picture's run i.
func styleOf(i int) style {
	return style{colours[i%len(colours)], 2, dashes[i/len(colours)%len(dashes)]}
}

// A panel is a chart with its texts.
type panel struct {
	Chart
	title, xLabel string
	guide         Path // a dashed line behind the curves
	cloud         []spot
}

var guideStyle = style{pale, 1.2, []float64{5, 5}}

// A frame has the texts around the panels.
type frame struct {
	title  string   // may be empty, if lines is too
	lines  []string // below the title
	legend legend
	guided bool // the legend's last row names the panels' guide
}

// A sheet has panels beside each other, in a frame.
type sheet struct {
	canvas
	fonts *pen
	top   int // the height of the frame's title and lines
}

func drawSheet(format string, f frame, panels ...panel) ([]byte, error) {
	fonts := tools()
	parts := f.legend.parts(fonts.text)
	partHeight := (len(f.legend[0]) + 1) * legendLine
	top := f.height()
	c, err := newCanvas(format, sheetWidth, top+legendTop+len(parts)*partHeight-legendLine)
	if err != nil {
		return nil, err
	}
	s := sheet{c, fonts, top}
	s.heading(f)
	step := (sheetWidth - sheetMargin) / len(panels)
	for i, p := range panels {
		s.panel(p, sheetMargin+i*step, (i+1)*step)
	}
	for i, part := range parts {
		s.legend(part, top+legendTop+i*partHeight, f.guided)
	}
	return s.encode()
}

// height is that of the title and its lines.
func (f frame) height() int {
	if f.title == "" {
		return 0
	}
	return sheetMargin + (len(f.lines)+1)*lineHeight
}

func (s sheet) heading(f frame) {
	if f.title != "" {
		s.write(s.fonts.title, ink, start, sheetMargin, sheetMargin, f.title)
	}
	for i, line := range f.lines {
		s.write(s.fonts.text, ink, start, sheetMargin, sheetMargin+4+(i+1)*lineHeight, line)
	}
}

// labelsWidth returns the room that the labels need to the left of the chart.
func (p panel) labelsWidth(f face) (room int) {
	for _, t := range p.YTicks {
		room = max(room, width(f, t.Label)+8)
	}
	return room
}

// panel draws a chart and its labels between two columns of pixels.
func (s sheet) panel(p panel, from, right int) {
	left, top := from+p.labelsWidth(s.fonts.text), s.top+plotTop
	pixels := func(places ...Point) Path {
		path := make(Path, len(places))
		for i, at := range places {
			path[i] = Point{float64(left) + at.X*float64(right-left)/100, float64(top) + at.Y*plotHeight/100}
		}
		return path
	}
	bottom := top + plotHeight
	s.write(s.fonts.title, ink, middle, (left+right)/2, top-18, p.title)
	s.write(s.fonts.text, pale, middle, (left+right)/2, bottom+40, p.xLabel)
	for _, t := range p.XTicks {
		x := int(pixels(Point{X: t.At})[0].X)
		s.rule(hair, x, top, x, bottom)
		s.write(s.fonts.text, ink, middle, x, bottom+18, t.Label)
	}
	for _, t := range p.YTicks {
		y := int(pixels(Point{Y: t.At})[0].Y)
		s.rule(hair, left, y, right, y)
		s.write(s.fonts.text, ink, end, left-8, y+textSize/3, t.Label)
	}
	s.rule(pale, left, top, left, bottom)
	s.rule(pale, left, bottom, right, bottom)
	s.line(pixels(p.guide...), guideStyle)
	s.cloud(p.cloud, pixels)
	for _, c := range p.Strokes { // behind all lines
		s.band(pixels(c.Band...), styleOf(c.Run).colour)
	}
	for _, c := range p.Strokes {
		s.stroke(c, pixels)
	}
}

func (s sheet) stroke(c Stroke, pixels func(...Point) Path) {
	own := styleOf(c.Run)
	thin := style{own.colour, 1.2, nil}
	for bar := range slices.Chunk(pixels(c.bars...), 2) {
		x, low, high := bar[0].X, bar[0].Y, bar[1].Y
		s.line(Path{{x - 4, low}, {x + 4, low}, {x, low}, {x, high}, {x - 4, high}, {x + 4, high}}, thin)
	}
	for _, x := range c.Stages {
		s.line(pixels(Point{x, 0}, Point{x, 100}), style{own.colour, 1.2, []float64{3, 4}})
	}
	s.line(pixels(c.Line...), own)
	for _, dot := range pixels(c.Dots...) {
		s.line(Path{dot, dot}, style{own.colour, 7, nil})
	}
	if c.Best != nil {
		centre, ring := pixels(*c.Best)[0], make(Path, 25)
		for i := range ring {
			sin, cos := math.Sincos(float64(i) * math.Pi / 12)
			ring[i] = Point{centre.X + 8*cos, centre.Y + 8*sin}
		}
		s.line(ring, thin)
	}
}

// rule draws a sharp horizontal or vertical line.
func (s sheet) rule(c color.RGBA, x0, y0, x1, y1 int) {
	s.line(Path{{float64(x0) + 0.5, float64(y0) + 0.5}, {float64(x1) + 0.5, float64(y1) + 0.5}}, style{c, 1, nil})
}

// A legend is a table below the panels, where it covers no curve. It is a list of columns,
// each a heading and a cell for each run. The first one has the runs' names.
type legend [][]string

// columnWidth leaves room for the wider font with which a viewer may show an SVG file.
func columnWidth(f face, cells []string) int {
	w := width(f, cells...)
	return w + max(legendGap, w/5)
}

// parts divides the columns among tables that fit the picture's width. Each begins with the names.
func (l legend) parts(f face) []legend {
	room := sheetWidth - 2*sheetMargin - legendSample - columnWidth(f, l[0])
	parts, used := []legend{{l[0]}}, 0
	for _, column := range l[1:] {
		if used > 0 && used+columnWidth(f, column) > room {
			parts, used = append(parts, legend{l[0]}), 0
		}
		parts[len(parts)-1], used = append(parts[len(parts)-1], column), used+columnWidth(f, column)
	}
	return parts
}

// legend draws a table whose heading has its baseline at top.
func (s sheet) legend(l legend, top int, guided bool) {
	x := sheetMargin + legendSample + legendGap/2
	for _, column := range l {
		colour := pale // of the heading
		for row, cell := range column {
			s.write(s.fonts.text, colour, start, x, top+row*legendLine, cmp.Or(cell, "-"))
			colour = ink
		}
		x += columnWidth(s.fonts.text, column)
	}
	s.rule(hair, sheetMargin, top+5, x-legendGap, top+5)
	for run := range len(l[0]) - 1 {
		y := float64(top + (run+1)*legendLine - textSize/3)
		sample := styleOf(run)
		if guided && run == len(l[0])-2 {
			sample = guideStyle
		}
		s.line(Path{{sheetMargin, y}, {sheetMargin + legendSample, y}}, sample)
	}
}
