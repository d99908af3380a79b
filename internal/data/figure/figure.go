// Package figure finds a single figure in a photograph, such as a digit on paper, and draws
// it like the examples of MNIST: light on black, with a given size, centred by its mass.
//
// The figure can be dark or light, have any colour, and be anywhere in the image, and the
// light can be uneven. But it must differ from the background, which must be visible around
// it. LeCun, Bottou, Bengio and Haffner, "Gradient-based learning applied to document
// recognition", 1998, section III-A, describe how MNIST was made from scans.
package figure

import (
	"image"

	"convoy/internal/data/resize"
)

// Image has pixels channel by channel and row by row. One channel is grey, three are RGB.
type Image struct {
	Pixels                  []byte
	Channels, Height, Width int
}

// Figure is a figure in an image.
type Figure struct {
	At   image.Rectangle // in the image
	Dark bool            // darker than its background

	ink            field // how much each of its pixels differs from the background
	within         image.Rectangle
	stroke         float64 // mean width of its lines, in pixels of ink
	colour, ground []int   // of each channel; the background's in the middle of the figure
	sheet          bool    // large and filled, like a sheet of paper
	corners        bool    // its outline is a rectangle
}

// Find searches a small copy of the image. Then it measures the figure in a copy of its
// surroundings, so that a small figure in a large photograph is not blurred.
const (
	overview = 256 // pixels, the longer side
	closeUp  = 160
	smallest = 10 // pixels of the overview that have the figure's full ink
)

// Find finds the figure. It returns false if nothing differs from the background.
func Find(p Image) (Figure, bool) {
	whole := image.Rect(0, 0, p.Width, p.Height)
	f, found := p.find(whole)
	if !found || !f.sheet {
		return f, found
	}
	// This may be a sheet of paper on a table, or a thick 0. The inside of a 0 has the
	// colour of the background, though its brightness may differ.
	shade := 2 * least
	if f.corners {
		shade = least
	}
	margin := min(f.At.Dx(), f.At.Dy()) / 16
	if inner, found := p.find(f.At.Inset(margin)); found && distance(inner.colour, f.ground) > shade {
		return inner, true
	}
	return f, true
}

// find finds the figure in a part of the image.
func (p Image) find(within image.Rectangle) (f Figure, found bool) {
	if within.Dx() < 2 || within.Dy() < 2 {
		return f, false
	}
	small := p.cut(within, overview)
	ink, _ := stands(small, smallest)
	at, ok := ink.figure(image.Rect(0, 0, small.Width, small.Height))
	if !ok {
		return f, false
	}
	// There must be enough background around the figure.
	first := scaled(at, small, within)
	margin := max(first.Dx(), first.Dy())*2/5 + 2
	near := first.Inset(-margin).Intersect(within)
	small = p.cut(near, closeUp)
	ink, light := stands(small, len(small.Pixels)/small.Channels/200)
	if at, ok = ink.figure(scaledDown(first, small, near)); !ok {
		return f, false
	}
	f = Figure{At: scaled(at, small, near), ink: ink, within: at, stroke: ink.stroke()}
	f.colour = small.colour(ink)
	middle := at.Min.Add(at.Max).Div(2)
	for _, s := range light {
		f.ground = append(f.ground, level(s.at(place(middle.X, small.Width), place(middle.Y, small.Height))))
	}
	f.Dark = sum(f.colour) < sum(f.ground)
	full, outline := ink.covers(at)
	f.sheet = 8*f.At.Dx()*f.At.Dy() > within.Dx()*within.Dy() && full > 0.6
	f.corners = outline > 0.88
	return f, true
}

// cut returns a part of the image, resized so that its longer side has a length.
func (p Image) cut(part image.Rectangle, side int) Image {
	c := Image{Channels: p.Channels, Height: part.Dy(), Width: part.Dx()}
	c.Pixels = make([]byte, 0, c.Channels*c.Height*c.Width)
	for channel := range p.Channels {
		for y := part.Min.Y; y < part.Max.Y; y++ {
			row := (channel*p.Height + y) * p.Width
			c.Pixels = append(c.Pixels, p.Pixels[row+part.Min.X:row+part.Max.X]...)
		}
	}
	height, width := fitted(c.Height, c.Width, side)
	c.Pixels = resize.Image(c.Pixels, c.Channels, c.Height, c.Width, height, width)
	c.Height, c.Width = height, width
	return c
}

// fitted scales the sides of an image so that the longer one has length side.
func fitted(height, width, side int) (int, int) {
	longer := max(height, width)
	scale := func(v int) int { return max(1, (2*v*side+longer)/(2*longer)) }
	return scale(height), scale(width)
}

// scaled converts a rectangle in a small copy to one in the part that was copied.
func scaled(at image.Rectangle, small Image, part image.Rectangle) image.Rectangle {
	x := func(v int) int { return part.Min.X + (v*part.Dx()+small.Width/2)/small.Width }
	y := func(v int) int { return part.Min.Y + (v*part.Dy()+small.Height/2)/small.Height }
	return image.Rect(x(at.Min.X), y(at.Min.Y), x(at.Max.X), y(at.Max.Y)).Intersect(part)
}

// scaledDown is the inverse of scaled.
func scaledDown(at image.Rectangle, small Image, part image.Rectangle) image.Rectangle {
	at = at.Sub(part.Min)
	x := func(v int) int { return (v*small.Width + part.Dx()/2) / part.Dx() }
	y := func(v int) int { return (v*small.Height + part.Dy()/2) / part.Dy() }
	return image.Rect(x(at.Min.X), y(at.Min.Y), x(at.Max.X), y(at.Max.Y))
}

// colour returns the mean colour of the ink.
func (p Image) colour(ink field) (mean []int) {
	area := p.Height * p.Width
	for c := range p.Channels {
		sum, n := 0, 0
		for i, v := range p.Pixels[c*area : (c+1)*area] {
			if ink.values[i] > half {
				sum += int(v)
				n++
			}
		}
		mean = append(mean, sum/max(n, 1))
	}
	return mean
}

func sum(values []int) (s int) {
	for _, v := range values {
		s += v
	}
	return s
}

// distance returns the largest difference between two colours in any channel.
func distance(a, b []int) (d int) {
	for i := range a {
		d = max(d, far(a[i], b[i]))
	}
	return d
}
