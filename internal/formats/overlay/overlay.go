// Package overlay draws a class activation map over a photo (Zhou et al., 2016, "Learning Deep
// Features for Discriminative Localization").
//
// It needs no fonts and no encoders, so the server of package infer shares it with the web UI and
// the command line.
package overlay

import (
	"image"
	"slices"
)

// Photo is an upright image, channel by channel and row by row.
type Photo struct {
	Pixels                  []byte
	Channels, Height, Width int // 1 channel is grey, 3 are RGB
}

// Map is the evidence for a class at each place that a network has seen, row by row.
type Map struct {
	Values        []float32
	Height, Width int
	// Seen is the part of the photo that the map covers. It may reach beyond the photo.
	Seen image.Rectangle
}

// Draw returns the photo with a longer side of that many pixels. Evidence for the class glows from
// violet to yellow, relative to the strongest. Evidence against it is not shown, as in Grad-CAM.
// Regions outside the network's input are dark and grey. A map without values leaves the photo as
// it is.
func Draw(p Photo, m Map, side int) *image.RGBA {
	longer := max(p.Height, p.Width)
	width, height := max(1, p.Width*side/longer), max(1, p.Height*side/longer)
	out := image.NewRGBA(image.Rect(0, 0, width, height))
	m.Values = strengths(m.Values)
	for y := range height {
		v := within(y, height, p.Height, m.Seen.Min.Y, m.Seen.Max.Y)
		for x := range width {
			c := p.mean(image.Rect(x*p.Width/width, y*p.Height/height, (x+1)*p.Width/width, (y+1)*p.Height/height))
			switch u := within(x, width, p.Width, m.Seen.Min.X, m.Seen.Max.X); {
			case len(m.Values) == 0:
			case u >= 0 && u < 1 && v >= 0 && v < 1:
				c = glow(c, m.at(u, v))
			default:
				grey := (c[0] + c[1] + c[2]) / 9
				c = colour{grey, grey, grey}
			}
			copy(out.Pix[out.PixOffset(x, y):], []byte{byte(c[0] + 0.5), byte(c[1] + 0.5), byte(c[2] + 0.5), 255})
		}
	}
	return out
}

// colour is red, green and blue, from 0 to 255.
type colour [3]float32

// within returns where the centre of pixel i of n lies between from (0) and to (1), which count
// pixels of a photo of that length.
func within(i, n, length, from, to int) float32 {
	return float32((2*i+1)*length-2*n*from) / float32(2*n*max(1, to-from))
}

// mean returns the mean colour of a box, or that of its corner if it is empty.
func (p Photo) mean(box image.Rectangle) (c colour) {
	width, height := max(1, box.Dx()), max(1, box.Dy())
	for i := range c {
		sum := 0
		for y := range height {
			for _, v := range p.Pixels[(i%p.Channels*p.Height+box.Min.Y+y)*p.Width+box.Min.X:][:width] {
				sum += int(v)
			}
		}
		c[i] = float32(sum) / float32(width*height)
	}
	return c
}

// strengths scales the positive values to the range from 0 to 1. The others become 0.
func strengths(values []float32) []float32 {
	if len(values) == 0 {
		return nil
	}
	low, high := max(0, slices.Min(values)), slices.Max(values)
	if low == high { // equal evidence everywhere
		low = 0
	}
	scaled := make([]float32, len(values))
	for i, v := range values {
		if s := (v - low) / (high - low); v > low && s <= 1 { // not NaN
			scaled[i] = s
		}
	}
	return scaled
}

// at interpolates between the centres of the cells. u and v go from 0 to 1.
func (m Map) at(u, v float32) float32 {
	left, right, across := between(float32(u*float32(m.Width))-0.5, m.Width)
	top, bottom, down := between(float32(v*float32(m.Height))-0.5, m.Height)
	row := func(y int) float32 { return mix(m.Values[y*m.Width+left], m.Values[y*m.Width+right], across) }
	return mix(row(top), row(bottom), down)
}

// between returns the two of n indices around x, and the share of the second.
func between(x float32, n int) (first, second int, share float32) {
	x = min(max(x, 0), float32(n-1))
	return int(x), min(int(x)+1, n-1), x - float32(int(x))
}

func mix(a, b, share float32) float32 { return a + float32(share*(b-a)) }

// ramp has five colours of Matplotlib's inferno. Its lightness rises steadily, so it can be read
// without colour vision.
var ramp = [...]colour{{0, 0, 4}, {87, 16, 110}, {188, 55, 84}, {249, 142, 9}, {252, 255, 164}}

// glow lays the colour of a strength over c.
func glow(c colour, strength float32) colour {
	first, second, share := between(float32(strength*float32(len(ramp)-1)), len(ramp))
	for i := range c {
		c[i] = mix(c[i], mix(ramp[first][i], ramp[second][i], share), mix(0.4, 0.6, strength))
	}
	return c
}
