package picture

import (
	"fmt"
	"image"
	"image/color"
	"math"
	"strconv"
)

// Confusion is a confusion matrix.
type Confusion struct {
	Title  string
	Lines  []string
	Names  []string // of the classes
	Counts [][]int  // [class][class predicted]
}

const confusionCaption = "columns: predicted class; rows: true class"

// countedClasses is the most classes for which cells show their counts.
const countedClasses = 24

// maxNames is the largest width of a class's name in pixels.
const maxNames = 120

// Draw draws the matrix: rows are classes, columns predictions. The colour of a cell shows
// its share of the row, in blue on the diagonal and red elsewhere. The red shares of a good
// network are small, so their colour follows the square root.
func (c Confusion) Draw() (*image.RGBA, error) {
	l := c.layout()
	p, err := newPen(l.width, l.height)
	if err != nil {
		return nil, err
	}
	p.heading(c.Title, c.Lines)
	n, side := len(c.Counts), l.cell*len(c.Counts)
	for i, row := range c.Counts {
		total := 0
		for _, count := range row {
			total += count
		}
		for j, count := range row {
			c.cell(p, l, i, j, count, total)
		}
	}
	for k := range n + 1 {
		if l.cell >= 12 || k == 0 || k == n {
			p.fill(image.Rect(l.left+k*l.cell, l.top, l.left+k*l.cell+1, l.top+side+1), hair)
			p.fill(image.Rect(l.left, l.top+k*l.cell, l.left+side+1, l.top+k*l.cell+1), hair)
		}
	}
	for k := 0; k < n; k += l.every {
		name := fit(p.text, c.name(k, l), maxNames)
		centre := k*l.cell + (l.cell+textSize)/2 - 1
		p.write(p.text, ink, end, l.left-6, l.top+centre, name)
		p.upward(p.text, ink, l.left+centre, l.top-6, name)
	}
	centre := max(l.left+side/2, margin+width(p.label, confusionCaption)/2) // a small matrix is narrower than its caption
	p.write(p.label, pale, middle, centre, l.top+side+labelSize+6, confusionCaption)
	return p.img, nil
}

// cell paints one cell.
func (c Confusion) cell(p *pen, l confusionLayout, i, j, count, total int) {
	if count == 0 {
		return
	}
	share := float64(count) / float64(total)
	background := mix(paper, color.RGBA{31, 98, 168, 255}, share)
	if i != j {
		background = mix(paper, color.RGBA{200, 50, 40, 255}, math.Sqrt(share))
	}
	x, y := l.left+j*l.cell, l.top+i*l.cell
	p.fill(image.Rect(x, y, x+l.cell, y+l.cell), background)
	if len(c.Counts) > countedClasses {
		return
	}
	words := ink
	if luma(background) < 140 {
		words = paper
	}
	p.write(p.label, words, middle, x+l.cell/2+1, y+(l.cell+labelSize)/2-1, strconv.Itoa(count))
}

// confusionLayout is where things are, in pixels.
type confusionLayout struct {
	width, height, left, top int
	cell                     int // side of a cell
	every                    int // of how many classes one is named
}

func (c Confusion) layout() confusionLayout {
	t := tools()
	n := len(c.Counts)
	l := confusionLayout{every: 1}
	if n > countedClasses {
		l.cell = max(2, min(16, 900/n))
		l.every = (textSize + 2 + l.cell - 1) / l.cell
	} else {
		l.cell = 30
		for _, row := range c.Counts {
			for _, count := range row {
				l.cell = max(l.cell, width(t.label, strconv.Itoa(count))+8)
			}
		}
	}
	names := 0
	for k := 0; k < n; k += l.every {
		names = max(names, min(maxNames, width(t.text, c.name(k, l))))
	}
	text, top := t.headingSize(c.Title, c.Lines)
	text = max(text, width(t.label, confusionCaption))
	l.left, l.top = margin+names+8, top+names+8
	l.width = max(l.left+n*l.cell, margin+text, l.left+n*l.cell/2+text/2) + margin
	l.height = l.top + n*l.cell + labelSize + 8 + margin
	return l
}

// name returns the label of a class's row, with the class's number if not all rows have labels.
func (c Confusion) name(k int, l confusionLayout) string {
	if l.every > 1 && c.Names[k] != strconv.Itoa(k) {
		return fmt.Sprintf("%d %s", k, c.Names[k])
	}
	return c.Names[k]
}

// mix lays a colour over a ground; strength is 0 to 1.
func mix(ground, c color.RGBA, strength float64) color.RGBA {
	one := func(from, to uint8) uint8 { return uint8(float64(from) + strength*(float64(to)-float64(from)) + 0.5) }
	return color.RGBA{one(ground.R, c.R), one(ground.G, c.G), one(ground.B, c.B), 255}
}

// luma returns the brightness of a colour, 0 to 255.
func luma(c color.RGBA) int { return (299*int(c.R) + 587*int(c.G) + 114*int(c.B)) / 1000 }
