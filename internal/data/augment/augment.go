// Package augment changes training images at random. It follows torchvision's transforms and timm's
// mixup and cutmix. A change is a pure function of seed, epoch and example, and pixels are computed
// with integers or tables, so the result is the same on every machine.
//
// A Pipeline runs the list job.Augment.Transforms, and an Augmenter the other keys. They draw their own
// random numbers, and share the code that computes pixels.
package augment

import (
	"math"

	"convoy/internal/numeric/rng"
	"convoy/job"
)

// An Augmenter changes images of one size: first it moves them (crop or shift), then it flips and
// rotates them, applies TrivialAugment, changes their colours and cuts a square out. It is immutable.
type Augmenter struct {
	job.Augment
	shape
	seed    uint64
	factors [3]factorRange // brightness, contrast, saturation
	mean    colour         // of each channel, for Cutout
}

// shape is the size of an image, whose pixels lie channel by channel and row by row.
type shape struct{ channels, height, width int }

// Work is the memory for changing one image at a time.
type Work struct {
	Image, Other []byte   // the image, and a buffer of its size; a change may exchange them
	packed       []uint64 // the image while it is warped
	points       []point  // the sources of one warped row
}

// one is the factor 1. Factors are multiples of 2⁻¹⁶.
const one = 1 << 16

// factorRange is the range from which a colour change draws its factor.
type factorRange struct{ low, count uint32 }

// New returns an Augmenter. mean has the mean of each channel from 0 to 1, which fills a cutout.
func New(a job.Augment, channels, height, width int, seed uint64, mean []float64) Augmenter {
	g := Augmenter{Augment: a, shape: shape{channels, height, width}, seed: seed}
	for k, b := range []float32{a.Brightness, a.Contrast, a.Saturation} {
		reach := uint32(math.Round(float64(b) * one))
		low := one - min(reach, one)
		g.factors[k] = factorRange{low: low, count: one + reach - low + 1}
	}
	for _, m := range mean {
		g.mean = append(g.mean, math.Round(255*m))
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
	trivial    change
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
	c.trivial = drawChange(&s, strongest+1)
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
	if g.Augment == (job.Augment{Transforms: g.Transforms}) {
		return
	}
	c := g.draw(epoch, i)
	if c.flip || c.dy != 0 || c.dx != 0 {
		g.move(w.Other, w.Image, c)
		w.Image, w.Other = w.Other, w.Image
	}
	if g.Rotate > 0 {
		g.warp(w, g.rotation(c.turn*float64(g.Rotate)), sampling{})
	}
	if g.Trivial {
		g.operate(w, c.trivial, wide(strongest), sampling{})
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
	if g.Cutout > 0 {
		g.paint(w.Image, g.boxAround(c.cutY, c.cutX, g.Cutout, g.Cutout), g.mean)
	}
}

// move sets dst[y][x] = src[y+dy][x+dx] in every channel and then flips the
// image if c says so. Pixels from outside src are 0, or the nearest pixel of
// src for a shift.
func (g *Augmenter) move(dst, src []byte, c changes) {
	var beyond border
	if g.Shift > 0 {
		beyond.mode = edge
	}
	g.window(dst, src, g.moved(c.dy, c.dx), beyond)
	if c.flip {
		mirror(dst, g.width)
	}
}
