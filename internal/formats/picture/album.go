package picture

import (
	"image"
	"math"
	"slices"
)

// AlbumSide is the longer side of an album's photos at most, in pixels.
const AlbumSide = 192

// An Album has photos of any size up to AlbumSide in rows, each with a caption.
type Album struct {
	Title  string
	Lines  []string // under the title, smaller
	Photos []Captioned
}

// Captioned is a photo of an Album.
type Captioned struct {
	Image   image.Image
	Caption []string // lines
	File    string   // under the caption, smaller
}

// Draw draws the album. Small photos are enlarged by a whole number, and long lines are shortened.
func (a Album) Draw() (*image.RGBA, error) {
	const gap, mostColumns = 2 * tileGap, 10
	lines, tallest := 0, 0
	for _, photo := range a.Photos {
		lines, tallest = max(lines, len(photo.Caption)), max(tallest, photo.Image.Bounds().Dy()*photo.scale())
	}
	cell := image.Pt(AlbumSide+gap, tallest+(lines+1)*lineHeight+gap)
	n := len(a.Photos)
	columns := max(1, min(n, mostColumns, max(5, int(math.Sqrt(float64(n))))))
	heading, top := tools().headingSize(a.Title, a.Lines)
	p, err := newPen(max(heading, columns*cell.X-gap)+2*margin, top+(n+columns-1)/columns*cell.Y)
	if err != nil {
		return nil, err
	}
	p.heading(a.Title, a.Lines)
	for i, photo := range a.Photos {
		x, y := margin+i%columns*cell.X, top+i/columns*cell.Y+tallest
		p.frame(photo.Image, x, y-photo.Image.Bounds().Dy()*photo.scale(), photo.scale())
		for _, line := range photo.Caption {
			y += lineHeight
			p.write(p.text, ink, start, x, y, fit(p.text, line, AlbumSide))
		}
		p.write(p.label, pale, start, x, y+lineHeight-2, fitEnd(p.label, photo.File, AlbumSide))
	}
	return p.img, nil
}

func (c Captioned) scale() int {
	size := c.Image.Bounds().Size()
	return max(1, AlbumSide/max(size.X, size.Y))
}

// fitEnd is fit for a path, whose end says most.
func fitEnd(f face, s string, most int) string {
	runes := []rune(s)
	for len(runes) > 1 && width(f, string(runes)) > most {
		runes = slices.Replace(runes, 0, 2, '…')
	}
	return string(runes)
}
