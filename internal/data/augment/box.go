package augment

import (
	"math"

	"convoy/internal/data/resize"
	"convoy/internal/numeric/fmath"
	"convoy/internal/numeric/rng"
	"convoy/internal/transform"
)

// boxAttempts is how often a box is drawn until one fits.
const boxAttempts = 10

// Box returns the part of an example that ResizedCrop takes in an epoch, for an image of
// height × width pixels. It follows torchvision's RandomResizedCrop: the share of the area is
// uniform, and so is the logarithm of the ratio of the sides, from 3/4 to 4/3. If no such box fits,
// it is the largest one in the centre.
func (g *Augmenter) Box(epoch, example, height, width int) resize.Box {
	s := rng.At(g.seed, rng.Box, uint64(epoch), uint64(example))
	return shape{g.channels, height, width}.cropBox(&s, boxes{transform.Range{float64(g.ResizedCrop), 1}, 0, fmath.Log(4.0 / 3)}, transform.Range{3.0 / 4, 4.0 / 3})
}

// boxes is a distribution of the sizes of boxes.
type boxes struct {
	share         transform.Range // of the image's area
	middle, reach float64         // of the logarithm of width ÷ height
}

func boxesOf(share, ratio transform.Range) boxes {
	low, high := fmath.Log(ratio[0]), fmath.Log(ratio[1])
	return boxes{share, float64((low + high) / 2), float64((high - low) / 2)}
}

func (b boxes) draw(s *rng.Stream, in shape) (height, width int) {
	area := float64(in.height*in.width) * uniform(s, b.share)
	ratio := fmath.Exp(b.middle + float64(b.reach*(float64(2*s.Float64())-1)))
	return int(math.Round(math.Sqrt(area / ratio))), int(math.Round(math.Sqrt(area * ratio)))
}

func uniform(s *rng.Stream, r transform.Range) float64 {
	return r[0] + float64(s.Float64()*(r[1]-r[0]))
}

// cropBox draws a box that fits into the image, or takes the largest one in the centre whose width ÷ height
// lies within ratio.
func (g shape) cropBox(s *rng.Stream, sizes boxes, ratio transform.Range) resize.Box {
	for range boxAttempts {
		if h, w := sizes.draw(s, g); w > 0 && w <= g.width && h > 0 && h <= g.height {
			return g.place(s, h, w)
		}
	}
	h := min(g.height, max(1, int(math.RoundToEven(float64(g.width)/ratio[0]))))
	w := min(g.width, max(1, int(math.RoundToEven(float64(g.height)*ratio[1]))))
	return resize.Box{Top: (g.height - h) / 2, Left: (g.width - w) / 2, Height: h, Width: w}
}

// place puts a box anywhere inside the image.
func (g shape) place(s *rng.Stream, height, width int) resize.Box {
	return resize.Box{Top: below(s, g.height-height+1), Left: below(s, g.width-width+1), Height: height, Width: width}
}

// moved returns a box of the image's size.
func (g shape) moved(top, left int) resize.Box {
	return resize.Box{Top: top, Left: left, Height: g.height, Width: g.width}
}

// boxAround returns the part of a box around a pixel that lies in the image.
func (g shape) boxAround(y, x, height, width int) resize.Box {
	top, left := y-height/2, x-width/2
	b := resize.Box{Top: max(top, 0), Left: max(left, 0)}
	b.Height, b.Width = min(top+height, g.height)-b.Top, min(left+width, g.width)-b.Left
	return b
}
