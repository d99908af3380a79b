package figure

import (
	"image"
	"slices"

	"convoy/internal/data/resize"
)

// Form is how a set shows its figures.
type Form struct {
	Height, Width int // of an example
	Box           int // the longer side of a figure
}

// lit is what a pixel of a figure has at least, and a pixel of the black around it
// does not have: examples may be noisy.
const lit = 64

// Shows reports whether an example is a figure as the form has it: light on black
// with hardly any light at the edge, large enough, and with its centre of mass near
// the middle. side is the longer side of the rectangle around its light pixels.
func (f Form) Shows(pixels []byte) (side int, ok bool) {
	top, left, bottom, right := f.Height, f.Width, -1, -1
	var mass, down, across, edge int
	for i, v := range pixels {
		if v < lit {
			continue
		}
		y, x := i/f.Width, i%f.Width
		if y == 0 || x == 0 || y == f.Height-1 || x == f.Width-1 {
			edge++
		}
		top, left, bottom, right = min(top, y), min(left, x), max(bottom, y), max(right, x)
		mass, down, across = mass+int(v), down+int(v)*(2*y+1), across+int(v)*(2*x+1)
	}
	if mass == 0 {
		return 0, false
	}
	side = max(bottom-top, right-left) + 1
	longer := max(f.Height, f.Width)
	off := max(far(down, f.Height*mass), far(across, f.Width*mass)) // in halves of a pixel, times the mass
	return side, 3*edge <= f.Height+f.Width && 4*off <= 2*longer*mass && 3*side >= longer
}

// These bound the width of an example's lines, in pixels, for a figure of 20 pixels.
const (
	thinnest = 1.8
	thickest = 3.6
)

// Draw returns the figure in a form, light on black: its longer side fills the box,
// and its centre of mass is in the middle.
func (f Figure) Draw(form Form) []byte {
	longer := max(f.within.Dx(), f.within.Dy())
	unit := float64(longer) / 20
	ink := f.ink
	if thin, thick := float64(thinnest*unit), float64(thickest*unit); f.stroke < thin {
		ink = ink.grown(int(float64((thin-f.stroke)/2)+0.5), false)
	} else if f.stroke > thick {
		ink = ink.grown(int(float64((f.stroke-thick)/2)+0.5), true)
	}
	box := ink.bounds()
	if box.Empty() {
		ink, box = f.ink, f.within
	}
	height, width := fitted(box.Dy(), box.Dx(), form.Box)
	cut := Image{ink.values, 1, ink.height, ink.width}.cut(box, max(box.Dx(), box.Dy()))
	small := resize.Image(cut.Pixels, 1, cut.Height, cut.Width, height, width)
	return centred(small, height, width, form)
}

// centred puts a drawing on black so that its centre of mass is in the middle.
func centred(small []byte, height, width int, form Form) []byte {
	var mass, down, right int
	for i, v := range small {
		mass += int(v)
		down += int(v) * (2*(i/width) + 1)
		right += int(v) * (2*(i%width) + 1)
	}
	mass = max(mass, 1)
	top, left := (form.Height*mass-down+mass)/(2*mass), (form.Width*mass-right+mass)/(2*mass)
	top, left = min(max(top, 0), max(form.Height-height, 0)), min(max(left, 0), max(form.Width-width, 0))
	example := make([]byte, form.Height*form.Width)
	for i, v := range small {
		if y, x := top+i/width, left+i%width; y < form.Height && x < form.Width {
			example[y*form.Width+x] = v
		}
	}
	return example
}

// grown makes lines wider by a radius on each side, or narrower: a dilation or an erosion by a disc.
// It takes the disc's rows from the shortest to the longest, so its time is linear in the radius.
func (f field) grown(radius int, narrower bool) field {
	stride := f.width + 2*radius
	padded := make([]byte, (f.height+2*radius)*stride)
	for y := range f.height {
		copy(padded[(y+radius)*stride+radius:], f.row(y))
	}
	g := field{slices.Clone(f.values), f.height, f.width}
	rows, reach := slices.Clone(padded), 0 // the extreme of the pixels within reach, to the left and right
	for dy := radius; dy >= 0; dy-- {
		for dy*dy+(reach+1)*(reach+1) <= radius*radius+radius/2 {
			reach++
			keepExtreme(rows[reach:len(rows)-reach], padded, padded[2*reach:], narrower)
		}
		for y := range f.height {
			at := (y+radius)*stride + radius
			keepExtreme(g.row(y), rows[at-dy*stride:], rows[at+dy*stride:], narrower)
		}
	}
	return g
}

// keepExtreme sets to[i] to the largest or the lowest of to[i], a[i] and b[i].
func keepExtreme(to, a, b []byte, lowest bool) {
	a, b = a[:len(to)], b[:len(to)]
	for i, v := range to {
		if lowest {
			to[i] = min(v, a[i], b[i])
		} else {
			to[i] = max(v, a[i], b[i])
		}
	}
}

// bounds is the rectangle around the ink.
func (f field) bounds() (at image.Rectangle) {
	for i, v := range f.values {
		if v > half {
			at = at.Union(image.Rect(i%f.width, i/f.width, i%f.width+1, i/f.width+1))
		}
	}
	return at
}
