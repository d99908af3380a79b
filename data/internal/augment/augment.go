// Package augment changes training images at random. It follows torchvision's transforms and timm's
// mixup and cutmix. A change is a pure function of seed, epoch and example, and pixels are computed
// only with integers, so the result is the same on every machine.
package augment

import (
	"math"
	"slices"

	"convoy/internal/numeric/rng"
	"convoy/job"
)

// An Augmenter changes images of one size: first it moves them (crop or shift), then it flips and
// rotates them, applies TrivialAugment, changes their colours and cuts a square out. It is immutable.
type Augmenter struct {
	job.Augment
	channels, height, width int
	seed                    uint64
	factors                 [3]factorRange // brightness, contrast, saturation
	mean                    []byte         // of each channel, for Cutout
}

// Work is the memory for changing one image at a time.
type Work struct {
	Image, Other []byte   // the image, and a buffer of its size; a change may exchange them
	packed       []uint64 // the image while it is warped
}

// one is the factor 1. Factors are multiples of 2⁻¹⁶.
const one = 1 << 16

// factorRange is the range from which a colour change draws its factor.
type factorRange struct{ low, count uint32 }

// New returns an Augmenter. mean has the mean of each channel from 0 to 1, which fills a cutout.
func New(a job.Augment, channels, height, width int, seed uint64, mean []float64) Augmenter {
	g := Augmenter{Augment: a, channels: channels, height: height, width: width, seed: seed}
	for k, b := range []float32{a.Brightness, a.Contrast, a.Saturation} {
		reach := uint32(math.Round(float64(b) * one))
		low := one - min(reach, one)
		g.factors[k] = factorRange{low: low, count: one + reach - low + 1}
	}
	for _, m := range mean {
		g.mean = append(g.mean, byte(math.Round(255*m)))
	}
	return g
}

// changes holds the random changes of one example.
type changes struct {
	flip       bool
	dy, dx     int       // the pixel at (y, x) comes from (y+dy, x+dx)
	order      [3]int    // order of the colour changes
	factor     [3]uint32 // of brightness, contrast, saturation
	cutY, cutX int       // centre of the square that is cut out
	turn       float64   // −1 to 1, times Rotate
	trivial    trivialChange
}

// draw returns the changes of an example in an epoch. It always draws the
// numbers for all changes, so that enabling one does not alter the others.
func (g *Augmenter) draw(epoch, example int) changes {
	s := rng.At(g.seed, rng.Augment, uint64(epoch), uint64(example))
	c := changes{flip: s.Uint32()>>31 == 1 && g.Flip}
	reach := max(g.Crop, g.Shift)
	c.dy, c.dx = below(&s, 2*reach+1)-reach, below(&s, 2*reach+1)-reach
	c.order = orders[below(&s, len(orders))]
	for k, f := range g.factors {
		c.factor[k] = f.low + uint32(below(&s, int(f.count)))
	}
	c.cutY, c.cutX = below(&s, g.height), below(&s, g.width)
	c.turn = float64(int32(s.Uint32())) / (1 << 31)
	c.trivial = trivialChangeAt(below(&s, trivialChanges))
	if g.Alternate && epoch > 0 {
		c.flip = g.draw(0, example).flip != (epoch%2 == 1)
	}
	return c
}

// Flips reports whether Apply mirrors an example in an epoch.
func (g *Augmenter) Flips(epoch, example int) bool { return g.Flip && g.draw(epoch, example).flip }

// below returns a number in [0, n) from one random word. The probabilities of
// two numbers differ by at most 2⁻³².
func below(s *rng.Stream, n int) int { return int(uint64(s.Uint32()) * uint64(n) >> 32) }

// orders are the permutations of the three colour changes.
var orders = [6][3]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}}

// Apply changes the image in w, which is example i of the training split, for
// epoch.
func (g *Augmenter) Apply(w *Work, epoch, i int) {
	if g.Augment == (job.Augment{}) {
		return
	}
	c := g.draw(epoch, i)
	if c.flip || c.dy != 0 || c.dx != 0 {
		g.move(w.Other, w.Image, c)
		w.Image, w.Other = w.Other, w.Image
	}
	if g.Rotate > 0 {
		g.warp(w, g.rotation(c.turn*float64(g.Rotate)))
	}
	if g.Trivial {
		g.trivial(w, c.trivial)
	}
	for _, k := range c.order {
		if c.factor[k] == one {
			continue
		}
		switch k {
		case 0:
			scale(w.Image, c.factor[k], 0)
		case 1:
			scale(w.Image, c.factor[k], g.meanGrey(w.Image))
		case 2:
			saturate(w.Image, c.factor[k])
		}
	}
	g.cutOut(w.Image, c)
}

// cutOut fills the part of a square that lies in the image with the mean colour.
func (g *Augmenter) cutOut(pixels []byte, c changes) {
	top, left := c.cutY-g.Cutout/2, c.cutX-g.Cutout/2
	for channel, mean := range g.mean {
		for y := max(top, 0); y < min(top+g.Cutout, g.height); y++ {
			row := pixels[(channel*g.height+y)*g.width:]
			for x := max(left, 0); x < min(left+g.Cutout, g.width); x++ {
				row[x] = mean
			}
		}
	}
}

// move sets dst[y][x] = src[y+dy][x+dx] in every channel and then flips the
// image if c says so. Pixels from outside src are 0, or the nearest pixel of
// src for a shift.
func (g *Augmenter) move(dst, src []byte, c changes) {
	for row := range g.channels * g.height {
		channel, y := row/g.height, row%g.height+c.dy
		out := dst[row*g.width : (row+1)*g.width]
		if g.Shift > 0 {
			y = min(max(y, 0), g.height-1)
		} else if y < 0 || y >= g.height {
			clear(out)
			continue
		}
		in := src[(channel*g.height+y)*g.width:][:g.width]
		g.moveRow(out, in, c.dx)
		if c.flip {
			slices.Reverse(out)
		}
	}
}

// moveRow sets out[x] = in[x+dx].
func (g *Augmenter) moveRow(out, in []byte, dx int) {
	n := len(in)
	if dx >= 0 {
		copy(out, in[dx:])
		g.fill(out[n-dx:], in[n-1])
	} else {
		copy(out[-dx:], in)
		g.fill(out[:-dx], in[0])
	}
}

// fill sets the pixels that came from outside the image.
func (g *Augmenter) fill(out []byte, edge byte) {
	if g.Shift == 0 {
		edge = 0
	}
	for i := range out {
		out[i] = edge
	}
}

// blend returns factor·v + (1 − factor)·w, rounded to the nearest byte.
func blend(factor uint32, v, w int32) byte {
	sum := int32(factor)*v + (one-int32(factor))*w + one/2
	return byte(min(max(sum>>16, 0), 255))
}

// scale blends every pixel with the value w. w is black for brightness and the
// mean for contrast.
func scale(pixels []byte, factor uint32, w int32) {
	mapValues(pixels, func(v int) int { return int(blend(factor, int32(v), w)) })
}

// mapValues replaces every pixel v by f(v).
func mapValues(pixels []byte, f func(v int) int) {
	var table [256]byte
	for v := range table {
		table[v] = byte(f(v))
	}
	for i, v := range pixels {
		pixels[i] = table[v]
	}
}

// grey returns the luma of ITU-R BT.601, computed as in Pillow's convert("L").
func grey(r, g, b byte) int32 {
	return int32((19595*uint32(r) + 38470*uint32(g) + 7471*uint32(b) + 1<<15) >> 16)
}

// meanGrey returns the mean of the image's grey values, rounded to the nearest
// integer.
func (g *Augmenter) meanGrey(pixels []byte) int32 {
	area := g.height * g.width
	var sum int64
	if g.channels == 3 {
		red, green, blue := pixels[:area], pixels[area:2*area], pixels[2*area:3*area]
		for i, r := range red {
			sum += int64(grey(r, green[i], blue[i]))
		}
	} else {
		for _, v := range pixels {
			sum += int64(v)
		}
	}
	return int32((2*sum + int64(area)) / int64(2*area))
}

// saturate blends every pixel with its grey value.
func saturate(pixels []byte, factor uint32) {
	area := len(pixels) / 3
	red, green, blue := pixels[:area], pixels[area:2*area], pixels[2*area:3*area]
	for i, r := range red {
		y := grey(r, green[i], blue[i])
		red[i], green[i], blue[i] = blend(factor, int32(r), y), blend(factor, int32(green[i]), y), blend(factor, int32(blue[i]), y)
	}
}
