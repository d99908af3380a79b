package picture

import (
	"image"
	"image/color"
	"image/draw"
	"math"
)

// Tile is one image of a grid with its label.
type Tile struct {
	Image image.Image
	Label string // may be empty
}

// Grid has tiles of one size in rows, under a title.
type Grid struct {
	Title string
	Lines []string // under the title, smaller
	Tiles []Tile
	Scale int // enlargement of the tiles; 0 chooses it by their number and size
}

// Space between tiles, in pixels.
const tileGap = 8

// Limits for choosing a grid's scale.
const (
	tileSide  = 96   // tiles are enlarged to about this size
	sheetSide = 1200 // unless the picture would exceed this size
	widest    = 2000 // of more than one column
	maxScale  = 24
)

// Draw draws the grid. Tiles are enlarged by a whole number, each pixel a square.
func (g Grid) Draw() (*image.RGBA, error) {
	l := g.layout()
	p, err := newPen(l.width, l.height)
	if err != nil {
		return nil, err
	}
	p.heading(g.Title, g.Lines)
	for i, t := range g.Tiles {
		x := margin + i%l.columns*l.cell.X + (l.cell.X-tileGap-l.tile.X)/2
		y := l.top + i/l.columns*l.cell.Y
		p.frame(t.Image, x, y, l.scale)
		p.write(p.label, pale, middle, x+l.tile.X/2, y+l.tile.Y+labelSize+2, t.Label)
	}
	return p.img, nil
}

// Stack draws several grids, one below the other.
func Stack(grids []Grid) (*image.RGBA, error) {
	width, height := 0, 0
	for _, g := range grids {
		l := g.layout()
		width, height = max(width, l.width), height+l.height
	}
	p, err := newPen(width, height)
	if err != nil {
		return nil, err
	}
	top := 0
	for _, g := range grids {
		part, err := g.Draw()
		if err != nil {
			return nil, err
		}
		draw.Draw(p.img, part.Bounds().Add(image.Pt(0, top)), part, image.Point{}, draw.Src)
		top += part.Bounds().Dy()
	}
	return p.img, nil
}

// frame draws an enlarged image with a thin border.
func (p *pen) frame(img image.Image, x, y, scale int) {
	b := img.Bounds()
	p.fill(image.Rect(x-1, y-1, x+b.Dx()*scale+1, y+b.Dy()*scale+1), hair)
	for j := range b.Dy() {
		first := p.img.PixOffset(x, y+j*scale)
		row := p.img.Pix[first : first+4*b.Dx()*scale]
		for i := range b.Dx() {
			c := color.RGBAModel.Convert(img.At(b.Min.X+i, b.Min.Y+j)).(color.RGBA)
			for k := range scale {
				copy(row[4*(i*scale+k):], []uint8{c.R, c.G, c.B, c.A})
			}
		}
		for k := 1; k < scale; k++ {
			copy(p.img.Pix[first+k*p.img.Stride:], row)
		}
	}
}

// gridLayout is where things are, in pixels.
type gridLayout struct {
	width, height int
	top           int // of the first row of tiles
	columns       int
	scale         int
	tile, cell    image.Point // a cell is a tile with its label and the space behind
}

func (g Grid) layout() gridLayout {
	t := tools()
	size, labels := image.Pt(1, 1), 0
	for _, tile := range g.Tiles {
		b := tile.Image.Bounds()
		size = image.Pt(max(size.X, b.Dx()), max(size.Y, b.Dy()))
		labels = max(labels, width(t.label, tile.Label))
	}
	n := max(1, len(g.Tiles))
	text, top := t.headingSize(g.Title, g.Lines)
	l := gridLayout{scale: g.Scale, top: top}
	if l.scale == 0 {
		l.scale = chooseScale(n, size)
	}
	l.tile = size.Mul(l.scale)
	l.cell = image.Pt(max(l.tile.X, labels)+tileGap, l.tile.Y+tileGap)
	if labels > 0 {
		l.cell.Y += labelSize + 4
	}
	// One and a half times as wide as high.
	l.columns = int(math.Ceil(math.Sqrt(1.5 * float64(n) * float64(l.cell.Y) / float64(l.cell.X))))
	l.columns = max(1, min(n, l.columns, widest/l.cell.X))
	rows := (n + l.columns - 1) / l.columns
	l.columns = (n + rows - 1) / rows // the last row is as full as possible
	l.width = max(text, l.columns*l.cell.X-tileGap) + 2*margin
	l.height = l.top + rows*l.cell.Y - tileGap + margin
	return l
}

// chooseScale enlarges tiles until they are easy to see or the sheet is full.
func chooseScale(n int, tile image.Point) int {
	side := max(tile.X, tile.Y)
	columns := int(math.Ceil(math.Sqrt(float64(n))))
	scale := min(tileSide/side, sheetSide/(columns*side), maxScale)
	return max(1, scale)
}

// Map draws h×w values, row by row: low and less is black, high and more is white. If low equals
// high, the tile is black. Exactly three such maps become red, green and blue.
func Map(values []float32, h, w int, low, high float32) image.Image {
	n, img := h*w, image.NewRGBA(image.Rect(0, 0, w, h))
	next := 0 // from one colour's value to the next one's
	if len(values) == 3*n {
		next = n
	}
	for i := range n {
		img.SetRGBA(i%w, i/w, color.RGBA{shade(values[i], low, high), shade(values[i+next], low, high), shade(values[i+2*next], low, high), 255})
	}
	return img
}

func shade(v, low, high float32) uint8 {
	if !(high > low) {
		return 0
	}
	return uint8(255*min(max((v-low)/(high-low), 0), 1) + 0.5)
}
