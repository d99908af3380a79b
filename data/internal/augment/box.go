package augment

import (
	"math"

	"convoy/data/internal/resize"
	"convoy/internal/numeric/fmath"
	"convoy/internal/numeric/rng"
)

// boxAttempts is how often Box draws before it gives up.
const boxAttempts = 10

// Box returns the part of an example that ResizedCrop takes in an epoch, for an image of
// height × width pixels. It follows torchvision's RandomResizedCrop: the share of the area is
// uniform, and so is the logarithm of the ratio of the sides, from 3/4 to 4/3. If no such box fits,
// it is the largest one in the centre.
func (g *Augmenter) Box(epoch, example, height, width int) resize.Box {
	s := rng.At(g.seed, rng.Box, uint64(epoch), uint64(example))
	least, reach := float64(g.ResizedCrop), fmath.Log(4.0/3)
	for range boxAttempts {
		area := float64(height*width) * (least + float64(s.Float64()*(1-least)))
		ratio := fmath.Exp(float64(reach * (float64(2*s.Float64()) - 1)))
		w, h := int(math.Round(math.Sqrt(area*ratio))), int(math.Round(math.Sqrt(area/ratio)))
		if w > 0 && w <= width && h > 0 && h <= height {
			return resize.Box{Top: below(&s, height-h+1), Left: below(&s, width-w+1), Height: h, Width: w}
		}
	}
	h, w := min(height, (4*width+1)/3), min(width, (4*height+1)/3)
	return resize.Box{Top: (height - h) / 2, Left: (width - w) / 2, Height: h, Width: w}
}
