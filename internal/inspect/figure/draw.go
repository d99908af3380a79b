package figure

import (
	"image"

	"convoy/data"
)

// Form is how a set shows its figures.
type Form struct {
	Height, Width int // of an example
	Box           int // the longer side of a figure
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
	if f.stroke < thinnest*unit {
		ink = ink.grown(int((thinnest*unit-f.stroke)/2+0.5), false)
	} else if f.stroke > thickest*unit {
		ink = ink.grown(int((f.stroke-thickest*unit)/2+0.5), true)
	}
	box := ink.bounds()
	if box.Empty() {
		ink, box = f.ink, f.within
	}
	height, width := fitted(box.Dy(), box.Dx(), form.Box)
	cut := Image{ink.values, 1, ink.height, ink.width}.cut(box, max(box.Dx(), box.Dy()))
	small := data.Resize(cut.Pixels, 1, cut.Height, cut.Width, height, width)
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

// grown makes lines wider by a radius on each side, or narrower.
func (f field) grown(radius int, narrower bool) field {
	if radius == 0 {
		return f
	}
	g := field{make([]byte, len(f.values)), f.height, f.width}
	for y := range f.height {
		for x := range f.width {
			best := f.values[y*f.width+x]
			for dy := -radius; dy <= radius; dy++ {
				for dx := -radius; dx <= radius; dx++ {
					if dy*dy+dx*dx > radius*radius+radius/2 {
						continue
					}
					v := byte(0)
					if ny, nx := y+dy, x+dx; ny >= 0 && nx >= 0 && ny < f.height && nx < f.width {
						v = f.values[ny*f.width+nx]
					}
					if narrower {
						best = min(best, v)
					} else {
						best = max(best, v)
					}
				}
			}
			g.values[y*f.width+x] = best
		}
	}
	return g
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
