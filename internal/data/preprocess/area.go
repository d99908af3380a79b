package preprocess

import (
	"image"
	"math"
)

// A span is a range of an image's rows or columns, in pixels.
type span struct{ first, length float64 }

// part divides s into total cells, and returns count of them. They may lie outside s.
func (s span) part(first, count, total int) span {
	cell := s.length / float64(total)
	return span{s.first + float64(float64(first)*cell), float64(float64(count) * cell)}
}

// in returns s, a span of a copy with total cells, in the original that the copy shows a span of.
func (s span) in(shown span, total int) span {
	cell := shown.length / float64(total)
	return span{shown.first + float64(s.first*cell), float64(s.length * cell)}
}

// An area is a part of an image. It may reach beyond the image.
type area struct{ rows, columns span }

func areaOf(r image.Rectangle) area {
	return area{span{float64(r.Min.Y), float64(r.Dy())}, span{float64(r.Min.X), float64(r.Dx())}}
}

func (a area) rectangle() image.Rectangle {
	ends := func(s span) (int, int) {
		low := int(math.Round(s.first))
		return low, max(low+1, int(math.Round(s.first+s.length)))
	}
	top, bottom := ends(a.rows)
	left, right := ends(a.columns)
	return image.Rect(left, top, right, bottom)
}

// seen returns the part of an image that the input covers. The example has height × width pixels, and
// shows an area of the image.
func (e *Examples) seen(shown area, height, width int) image.Rectangle {
	var a area
	if e.fitter != nil {
		a = e.fitter.area(height, width)
	} else {
		b := centreBox(height, width, e.height, e.width)
		a = areaOf(image.Rect(b.Left, b.Top, b.Left+b.Width, b.Top+b.Height))
	}
	a.rows = a.rows.part(-e.pad, e.toHeight, e.toHeight-2*e.pad).in(shown.rows, height)
	a.columns = a.columns.part(-e.pad, e.toWidth, e.toWidth-2*e.pad).in(shown.columns, width)
	return a.rectangle()
}

// around returns the area of an image that a drawn example shows, if the figure was at a place.
func around(at image.Rectangle, drawn []byte, height, width int) area {
	var lit image.Rectangle
	for i, v := range drawn {
		y, x := i/width, i%width
		if v > 0 {
			lit = lit.Union(image.Rect(x, y, x+1, y+1))
		}
	}
	a := areaOf(at)
	if lit.Empty() {
		return a
	}
	return area{a.rows.part(-lit.Min.Y, height, lit.Dy()), a.columns.part(-lit.Min.X, width, lit.Dx())}
}
