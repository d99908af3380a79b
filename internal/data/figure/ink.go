package figure

import (
	"image"
	"slices"
)

// field is a value from 0 to 255 for each pixel: the ground is 0, full ink 255.
type field struct {
	values        []byte
	height, width int
}

// at returns 0 outside the field.
func (f field) at(y, x int) byte {
	if y < 0 || x < 0 || y >= f.height || x >= f.width {
		return 0
	}
	return f.values[y*f.width+x]
}

func (f field) row(y int) []byte { return f.values[y*f.width:][:f.width] }

// around returns a rectangle with its neighbouring pixels in the field.
func (f field) around(r image.Rectangle) image.Rectangle {
	return r.Inset(-1).Intersect(image.Rect(0, 0, f.width, f.height))
}

// half divides ink from ground.
const half = 127

// least is how much a figure must differ from its ground, of 255.
const least = 12

// stands returns how much each pixel differs from the ground around it, in the
// channel in which it differs most, brought to the range from noise to ink. Ink is
// the level that the given number of pixels reach. It also returns each channel's ground light.
func stands(p Image, pixels int) (f field, light []surface) {
	f = field{make([]byte, p.Height*p.Width), p.Height, p.Width}
	columns := make([]float64, p.Width)
	for x := range columns {
		columns[x] = place(x, p.Width)
	}
	for c := range p.Channels {
		plane := p.Pixels[c*len(f.values) : (c+1)*len(f.values)]
		s := ground(plane, p.Height, p.Width)
		light = append(light, s)
		for y := range p.Height {
			s.raise(f.row(y), plane[y*p.Width:], columns, place(y, p.Height))
		}
	}
	f.stretch(pixels)
	return f, light
}

// raise lifts a row of ink to the distances of its pixels from the surface.
func (s surface) raise(ink, pixels []byte, columns []float64, v float64) {
	ink, pixels = ink[:len(columns)], pixels[:len(columns)]
	for x, u := range columns {
		ink[x] = byte(max(int(ink[x]), far(int(pixels[x]), level(s.at(u, v)))))
	}
}

// stretch brings noise to 0 and ink to 255. Noise is what half of all pixels stay
// below, several times over.
func (f field) stretch(pixels int) {
	var count [256]int
	for _, v := range f.values {
		count[v]++
	}
	noise := 3 * rank(count[:], len(f.values)/2)
	ink := rank(count[:], len(f.values)-pixels)
	if ink < least || ink <= noise {
		clear(f.values)
		return
	}
	low := max(noise, ink/5)
	high := max(ink*4/5, low+1)
	var stretched [256]byte
	for v := range stretched {
		stretched[v] = byte(min(max(v-low, 0)*255/(high-low), 255))
	}
	for i, v := range f.values {
		f.values[i] = stretched[v]
	}
}

// figure keeps the figure and clears the rest: the largest connected part, and those
// that are not much smaller. It looks at parts that reach into a rectangle, and returns
// the one around the figure.
func (f field) figure(in image.Rectangle) (at image.Rectangle, ok bool) {
	parts := slices.DeleteFunc(f.parts(), func(p part) bool { return !p.at.Overlaps(in) })
	if inner := slices.DeleteFunc(slices.Clone(parts), f.surrounds); len(inner) > 0 {
		parts = inner
	}
	if len(parts) == 0 {
		return at, false
	}
	best := slices.MaxFunc(parts, func(a, b part) int { return a.pixels - b.pixels })
	old := slices.Clone(f.values)
	clear(f.values)
	for _, p := range parts {
		if 8*p.pixels < best.pixels {
			continue
		}
		at = at.Union(p.at)
		for _, run := range p.runs { // with its neighbours: the soft edge of ink belongs to it
			near := f.around(run)
			for y := near.Min.Y; y < near.Max.Y; y++ {
				copy(f.row(y)[near.Min.X:near.Max.X], old[y*f.width+near.Min.X:])
			}
		}
	}
	return at, true
}

// surrounds reports whether a part is rather something around the figure: a table or a
// shadow along the image's edge, or a frame.
func (f field) surrounds(p part) bool {
	if 2*p.edge > p.at.Dx()+p.at.Dy() {
		return true
	}
	within := p.at.Inset(1 + min(p.at.Dx(), p.at.Dy())/10)
	if 4*max(p.at.Dx(), p.at.Dy()) < max(f.width, f.height) || within.Empty() {
		return false
	}
	return !slices.ContainsFunc(p.runs, within.Overlaps)
}

// covers returns which part of a rectangle is ink, and which part lies within the ink's
// outline: from the first to the last pixel of each row.
func (f field) covers(at image.Rectangle) (ink, outline float64) {
	for y := at.Min.Y; y < at.Max.Y; y++ {
		first, last := at.Max.X, at.Max.X-1
		for x := at.Min.X; x < at.Max.X; x++ {
			if f.values[y*f.width+x] > half {
				ink++
				first, last = min(first, x), x
			}
		}
		outline += float64(last + 1 - first)
	}
	area := float64(at.Dx() * at.Dy())
	return ink / area, outline / area
}

// part is a connected part of the ink.
type part struct {
	runs   []image.Rectangle // each is one pixel high
	pixels int
	at     image.Rectangle
	edge   int // pixels at the image's edge
}

// parts finds what is connected, diagonally too.
func (f field) parts() []part {
	var parts []part
	unseen := field{slices.Clone(f.values), f.height, f.width}
	for start, v := range unseen.values {
		if v > half {
			parts = append(parts, unseen.takePart(start/f.width, start%f.width))
		}
	}
	return parts
}

// takePart clears and returns the part that has a pixel, by a scanline flood fill.
func (f field) takePart(y, x int) part {
	p := part{runs: []image.Rectangle{f.takeRun(y, x)}}
	inside := image.Rect(0, 0, f.width, f.height).Inset(1)
	for n := 0; n < len(p.runs); n++ {
		run := p.runs[n]
		p.at = p.at.Union(run)
		p.pixels += run.Dx()
		p.edge += run.Dx() - run.Intersect(inside).Dx()
		near := f.around(run)
		for y := near.Min.Y; y < near.Max.Y; y++ {
			for i, v := range f.row(y)[near.Min.X:near.Max.X] {
				if v > half {
					p.runs = append(p.runs, f.takeRun(y, near.Min.X+i))
				}
			}
		}
	}
	return p
}

// takeRun clears and returns the unbroken ink to the left and right of a pixel.
func (f field) takeRun(y, x int) image.Rectangle {
	row, left, right := f.row(y), x, x+1
	for left > 0 && row[left-1] > half {
		left--
	}
	for right < len(row) && row[right] > half {
		right++
	}
	clear(row[left:right])
	return image.Rect(left, y, right, y+1)
}

// stroke is the mean width of lines: a line has twice its length in edge pixels.
func (f field) stroke() float64 {
	area, edge := 0, 0
	for i, v := range f.values {
		if v > half {
			y, x := i/f.width, i%f.width
			area++
			if min(f.at(y-1, x), f.at(y+1, x), f.at(y, x-1), f.at(y, x+1)) <= half {
				edge++
			}
		}
	}
	return 2 * float64(area) / float64(max(edge, 1))
}
