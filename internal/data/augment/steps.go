package augment

import (
	"math"

	"convoy/internal/data/resize"
	"convoy/internal/transform"
)

// runners has a function for each of transform.Types. It draws the step's random numbers and changes the image.
var runners = map[string]func(*Canvas, *step){
	"resize":      (*Canvas).resize,
	"center_crop": (*Canvas).centreCrop,
	"pad":         (*Canvas).pad,
	"random_crop": (*Canvas).randomCrop,
	"resized_crop": func(c *Canvas, s *step) {
		c.scaleBox(s, c.cropBox(&c.random, s.boxes, s.Ratio), c.limited(s.Height, s.Width))
	},

	"horizontal_flip": func(c *Canvas, _ *step) { mirror(c.work.Image, c.width) },
	"vertical_flip":   func(c *Canvas, _ *step) { c.upend(&c.work) },
	"transpose":       func(c *Canvas, _ *step) { c.shape = c.transpose(&c.work) },
	"quarter_turns":   (*Canvas).quarterTurns,
	"rotation":        (*Canvas).rotate,
	"affine":          (*Canvas).affine,
	"perspective":     (*Canvas).perspective,

	"color_jitter": (*Canvas).jitter,
	"levels": func(c *Canvas, s *step) {
		level(c.work.Image, c.uniform(s.Gain), c.uniform(s.Gamma), c.uniform(s.Offset))
	},
	"grayscale":      func(c *Canvas, _ *step) { c.saturate(0) },
	"gaussian_blur":  (*Canvas).blur,
	"gaussian_noise": func(c *Canvas, s *step) { c.noise.add(c.work.Image, c.uniform(s.Offset), c.uniform(s.Sigma)) },
	"sharpness":      func(c *Canvas, s *step) { c.sharpen(&c.work, c.factor(s.Amount)) },
	"invert":         func(c *Canvas, _ *step) { invert(c.work.Image) },
	"posterize":      func(c *Canvas, s *step) { posterize(c.work.Image, 8-c.whole(s.Amount)) },
	"solarize":       func(c *Canvas, s *step) { solarize(c.work.Image, c.uniform(s.Amount)) },
	"autocontrast":   func(c *Canvas, _ *step) { c.eachChannel(c.work.Image, stretch) },
	"equalize":       func(c *Canvas, _ *step) { c.eachChannel(c.work.Image, equalize) },

	"rand_augment": (*Canvas).randAugment,
	"trivial_augment": func(c *Canvas, s *step) {
		c.operate(&c.work, drawChange(&c.random, s.Bins), wide(s.Bins-1), s.sampling)
	},
	"operation": func(c *Canvas, s *step) { c.operation(s, s.op) },

	"erasing":        (*Canvas).erase,
	"cutout":         (*Canvas).cutOut,
	"coarse_dropout": (*Canvas).dropOut,

	"apply":  func(c *Canvas, s *step) { c.all(s.inner) },
	"choice": (*Canvas).choice,
	"order":  (*Canvas).order,
}

// limited returns the shape of a step's result. Without the limit, a thin photo or a chain of steps could
// take any amount of memory.
func (g shape) limited(height, width int) shape {
	most := transform.MaxSide(g.channels)
	return shape{g.channels, min(height, max(most, g.height)), min(width, max(most, g.width))}
}

func (c *Canvas) resize(s *step) {
	if to := c.limited(s.Resized(c.height, c.width)); to != c.shape {
		c.scaleBox(s, c.moved(0, 0), to)
	}
}

func (c *Canvas) scaleBox(s *step, b resize.Box, to shape) {
	filter := resize.Bilinear
	if s.Filter == transform.Bicubic {
		filter = resize.Bicubic
	}
	dst, src := c.work.exchange(to)
	c.scaler.Box(to.planes(dst), c.planes(src), b, filter)
	c.shape = to
}

func (c *Canvas) centreCrop(s *step) {
	start := func(spare int) int {
		if spare < 0 {
			return spare / 2
		}
		return int(math.RoundToEven(half(spare)))
	}
	c.cropAt(s, start(c.height-s.Height), start(c.width-s.Width))
}

func (c *Canvas) randomCrop(s *step) {
	start := func(spare int) int { return min(spare, 0) + c.below(max(spare, -spare)+1) }
	height, width := s.Padded(c.height, c.width)
	c.cropAt(s, start(height-s.Height)-s.Padding[1], start(width-s.Width)-s.Padding[0])
}

func (c *Canvas) cropAt(s *step, top, left int) {
	c.shape = c.crop(&c.work, resize.Box{Top: top, Left: left, Height: s.Height, Width: s.Width}, s.border)
}

func (c *Canvas) pad(s *step) {
	to := c.limited(s.Padded(c.height, c.width))
	c.shape = c.crop(&c.work, to.moved(-s.Padding[1], -s.Padding[0]), s.border)
}

func (c *Canvas) quarterTurns(s *step) {
	turns := c.whole(s.Count)
	if turns%2 == 1 {
		c.shape = c.transpose(&c.work)
	}
	if turns == 1 || turns == 2 {
		c.upend(&c.work)
	}
	if turns >= 2 {
		mirror(c.work.Image, c.width)
	}
}

func (c *Canvas) centre(s *step) (x, y float64) {
	if s.Center != nil {
		return s.Center[0], s.Center[1]
	}
	return half(c.width), half(c.height)
}

func (c *Canvas) rotate(s *step) {
	x, y := c.centre(s)
	m, to := turning(c.uniform(s.Degrees)).about(x, y, 0, 0), c.shape
	if s.Expand {
		to = c.limited(c.extent(m.yx, m.yy, m.y0), c.extent(m.xx, m.xy, m.x0))
		m = m.about(x, y, half(to.width-c.width), half(to.height-c.height))
	}
	c.warpTo(&c.work, to, m, s.sampling)
	c.shape = to
}

func (c *Canvas) affine(s *step) {
	shift := func(share float64, side int) float64 {
		return math.Round(c.uniform(transform.Range{-share, share}) * float64(side))
	}
	zoomX := c.uniform(s.Scale)
	zoomY := zoomX
	if s.ScaleY[0] > 0 {
		zoomY = c.uniform(s.ScaleY)
	}
	x, y := c.centre(s)
	m := skewing(c.uniform(s.Degrees), c.uniform(s.Shear), c.uniform(s.ShearY), zoomX, zoomY)
	c.warp(&c.work, m.about(x, y, shift(s.Translate[0], c.width), shift(s.Translate[1], c.height)), s.sampling)
}

func (c *Canvas) perspective(s *step) {
	near := func(side int) float64 { return float64(c.below(int(s.Distortion*float64(side/2)) + 1)) }
	far := func(side int) float64 { return float64(side-1) - near(side) }
	x := [4]float64{near(c.width), far(c.width), far(c.width), near(c.width)}
	y := [4]float64{near(c.height), near(c.height), far(c.height), far(c.height)}
	c.warp(&c.work, c.projection(x, y), s.sampling)
}

func (c *Canvas) factor(r transform.Range) uint32 { return uint32(math.Round(c.uniform(r) * one)) }

func (c *Canvas) saturate(factor uint32) {
	if c.channels == 3 {
		saturate(c.work.Image, factor)
	}
}

func (c *Canvas) jitter(s *step) {
	const brightness, contrast, saturation, hue = 0, 1, 2, 3
	ranges := [...]transform.Range{s.Brightness, s.Contrast, s.Saturation, {1 + s.Hue[0], 1 + s.Hue[1]}}
	var order [len(ranges)]int
	for _, k := range c.permutation(order[:]) {
		switch factor := c.factor(ranges[k]); {
		case factor == one:
		case k == brightness:
			scale(c.work.Image, factor, 0)
		case k == contrast:
			scale(c.work.Image, factor, c.meanGrey(c.work.Image))
		case k == saturation:
			c.saturate(factor)
		case k == hue && c.channels == 3:
			turnHue(c.work.Image, int32(factor%one))
		}
	}
}

func (c *Canvas) blur(s *step) {
	b, sigma := &c.blurrer, c.uniform(s.Sigma)
	b.across, b.down = b.gaussian(b.across, int(s.Kernel[0]), sigma), b.gaussian(b.down, int(s.Kernel[1]), sigma)
	dst, src := c.work.exchange(c.shape)
	for channel := range c.channels {
		b.blur(c.planes(dst).Plane(channel), c.planes(src).Plane(channel), c.height, c.width)
	}
}

func (c *Canvas) randAugment(s *step) {
	for range s.Ops {
		c.operation(s, operation(c.below(int(operations))))
	}
}

func (c *Canvas) operation(s *step, op operation) {
	c.operate(&c.work, change{op, c.uniform(s.Amount), c.below(2) == 1}, c.standard(s.Bins-1), s.sampling)
}

func (c *Canvas) erase(s *step) {
	for range boxAttempts {
		width, height := s.boxes.draw(&c.random, c.shape) // this step's ratio is height ÷ width
		if height >= c.height || width >= c.width {
			continue
		}
		c.eachRow(c.work.Image, c.place(&c.random, height, width), func(channel int, row []byte) {
			fillWith(row, s.fill.of(channel))
			if sigma := ofChannel(s.Noise, channel); sigma > 0 {
				c.noise.add(row, 0, sigma)
			}
		})
		return
	}
}

func (c *Canvas) cutOut(s *step) {
	for range c.whole(s.Count) {
		c.paint(c.work.Image, c.boxAround(c.below(c.height), c.below(c.width), s.Height, s.Width), s.fill)
	}
}

func (c *Canvas) dropOut(s *step) {
	length := func(r transform.Range, side float64) int {
		if r[1] < 1 {
			return int(c.uniform(r) * side)
		}
		return c.whole(transform.Range{min(r[0], side), min(r[1], side)})
	}
	for range c.whole(s.Count) {
		c.paint(c.work.Image, c.place(&c.random, length(s.HoleHeight, float64(c.height)), length(s.HoleWidth, float64(c.width))), s.fill)
	}
}
