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

// around calls see with pixel i and its up to eight neighbours.
func (f field) around(i int, see func(int)) {
	for y := max(0, i/f.width-1); y <= min(f.height-1, i/f.width+1); y++ {
		for x := max(0, i%f.width-1); x <= min(f.width-1, i%f.width+1); x++ {
			see(y*f.width + x)
		}
	}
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
	for c := range p.Channels {
		plane := p.Pixels[c*len(f.values) : (c+1)*len(f.values)]
		s := ground(plane, p.Height, p.Width)
		light = append(light, s)
		for i, v := range plane {
			f.values[i] = max(f.values[i], byte(far(int(v), s.at(basis(i/p.Width, i%p.Width, p.Height, p.Width)))))
		}
	}
	f.stretch(pixels)
	return f, light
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
	for i, v := range f.values {
		f.values[i] = byte(min(max(int(v)-low, 0)*255/(high-low), 255))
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
	best := slices.MaxFunc(parts, func(a, b part) int { return len(a.pixels) - len(b.pixels) })
	old := slices.Clone(f.values)
	clear(f.values)
	for _, p := range parts {
		if 8*len(p.pixels) < len(best.pixels) {
			continue
		}
		at = at.Union(p.at)
		for _, i := range p.pixels { // with its neighbours: the soft edge of ink belongs to it
			f.around(i, func(k int) { f.values[k] = old[k] })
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
	return !slices.ContainsFunc(p.pixels, func(i int) bool {
		return image.Pt(i%f.width, i/f.width).In(within)
	})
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
	pixels []int
	at     image.Rectangle
	edge   int // pixels at the image's edge
}

// parts finds what is connected, diagonally too.
func (f field) parts() []part {
	var parts []part
	seen := make([]bool, len(f.values))
	for start, v := range f.values {
		if v <= half || seen[start] {
			continue
		}
		p := part{pixels: []int{start}}
		seen[start] = true
		for n := 0; n < len(p.pixels); n++ {
			y, x := p.pixels[n]/f.width, p.pixels[n]%f.width
			p.at = p.at.Union(image.Rect(x, y, x+1, y+1))
			if y == 0 || x == 0 || y == f.height-1 || x == f.width-1 {
				p.edge++
			}
			f.around(p.pixels[n], func(i int) {
				if f.values[i] > half && !seen[i] {
					seen[i], p.pixels = true, append(p.pixels, i)
				}
			})
		}
		parts = append(parts, p)
	}
	return parts
}

// stroke is the mean width of lines: a line has twice its length in edge pixels.
func (f field) stroke() float64 {
	area, edge := 0, 0
	for i, v := range f.values {
		y, x := i/f.width, i%f.width
		if v > half {
			area++
			if min(f.at(y-1, x), f.at(y+1, x), f.at(y, x-1), f.at(y, x+1)) <= half {
				edge++
			}
		}
	}
	return 2 * float64(area) / float64(max(edge, 1))
}
