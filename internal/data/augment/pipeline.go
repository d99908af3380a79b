package augment

import (
	"slices"

	"convoy/internal/data/resize"
	"convoy/internal/lists"
	"convoy/internal/numeric/rng"
	"convoy/internal/transform"
)

// A Pipeline applies a list of transforms to images of any size. It is immutable.
type Pipeline struct {
	steps []step
	seed  uint64
}

// step is a transform.Step with the values that follow from its parameters.
type step struct {
	transform.Step
	sampling
	run   func(*Canvas, *step)
	inner []step
	op    operation
	boxes boxes
}

// NewPipeline returns the pipeline of a list, which must fit the channels of the images.
func NewPipeline(list transform.List, seed uint64) *Pipeline {
	return &Pipeline{lists.Map(list, newStep), seed}
}

func newStep(t transform.Step) step {
	s := step{
		Step: t, run: runners[t.Type], inner: lists.Map(t.Steps, newStep),
		sampling: sampling{border{paddings[t.PaddingMode], t.Fill}, t.Filter == transform.Nearest},
		op:       operation(slices.Index(transform.Operations, t.Name)),
	}
	if t.Ratio[0] > 0 {
		s.boxes = boxesOf(t.Scale, t.Ratio)
	}
	return s
}

// A Canvas is the memory for transforming one image at a time. The zero value is ready for use.
type Canvas struct {
	shape
	work    Work
	random  rng.Stream
	scaler  resize.Scaler
	blurrer blurrer
	noise   noise
	orders  []int // a stack of the permutations in use
}

// Apply returns a training example as it is in an epoch. It takes the memory of image, and the caller
// owns that of the result.
func (p *Pipeline) Apply(c *Canvas, image resize.Planes, epoch, example int) resize.Planes {
	c.shape, c.work.Image = shape{image.Channels, image.Height, image.Width}, image.Pixels
	c.random = rng.At(p.seed, rng.Transform, uint64(epoch), uint64(example))
	c.noise.seed, c.noise.runs = c.random.Uint64(), 0
	c.all(p.steps)
	return c.planes(c.work.Image)
}

func (g shape) planes(pixels []byte) resize.Planes {
	return resize.Planes{Pixels: pixels, Channels: g.channels, Height: g.height, Width: g.width}
}

func (c *Canvas) all(steps []step) {
	for i := range steps {
		c.try(&steps[i])
	}
}

// try applies a step with its probability.
func (c *Canvas) try(s *step) {
	if s.P == 1 || c.random.Float64() < s.P {
		s.run(c, s)
	}
}

func (c *Canvas) choice(s *step) {
	if s.Weights == nil {
		c.try(&s.inner[c.below(len(s.inner))])
		return
	}
	var total, sum float64
	for _, weight := range s.Weights {
		total += weight
	}
	drawn := c.uniform(transform.Range{0, total})
	for i, weight := range s.Weights {
		if sum += weight; drawn < sum {
			c.try(&s.inner[i])
			return
		}
	}
}

func (c *Canvas) order(s *step) {
	first := len(c.orders)
	c.orders = slices.Grow(c.orders, len(s.inner))[:first+len(s.inner)]
	for _, i := range c.permutation(c.orders[first:]) {
		c.try(&s.inner[i])
	}
	c.orders = c.orders[:first]
}

// permutation fills order with the numbers from 0 in a random order, and returns it.
func (c *Canvas) permutation(order []int) []int {
	for i := range order {
		j := c.below(i + 1)
		order[i] = order[j]
		order[j] = i
	}
	return order
}

func (c *Canvas) below(n int) int                   { return below(&c.random, n) }
func (c *Canvas) uniform(r transform.Range) float64 { return uniform(&c.random, r) }

// whole draws a whole number. Both ends of the range are possible.
func (c *Canvas) whole(r transform.Range) int { return int(r[0]) + c.below(int(r[1])-int(r[0])+1) }
