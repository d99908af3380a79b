package kernels

import (
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/lanes"
)

// Pooling is how a stage of Lanes pools its activated convolution.
type Pooling uint8

// Windows are 2×2 at a stride of 2. A last odd row or column is left out.
const (
	Unpooled Pooling = iota
	MaxPooled
	AveragePooled
	Subsampled
)

// A LaneStage is a convolution, the activation and the pooling that follow it.
type LaneStage struct {
	Conv       Conv
	Activation Activation
	Pooling    Pooling
	After      Activation // after Subsampled
}

func (s LaneStage) inner() lanes.Stage {
	return lanes.Stage{Conv: s.Conv.inner(), Activation: elementwise.Activation(s.Activation), Pooling: lanes.Pooling(s.Pooling), After: elementwise.Activation(s.After)}
}

// Biases returns how many parameters the stage has beside the weights: a bias for each output,
// followed by the coefficients and the shifts of Subsampled.
func (s LaneStage) Biases() int { return s.inner().Biases() }

// Fits reports whether Lanes accepts the stage. The answer depends only on the geometry of one
// example. The convolution must have one group, no dilation, at most 16 channels on either side, a kernel
// of at most 256 taps, and output rows of at most 256 pixels. The padded input and the output
// of the convolution (after the maximum, with MaxPooled) must have at most 16384 values
// together, so that those of 16 examples stay in a second-level cache. Beyond that the direct
// algorithm is as fast. Pooling needs an output of at least 2×2.
func (s LaneStage) Fits() bool { return s.Conv.Check() == nil && !s.Conv.Dilated() && s.inner().Fits() }

// Out returns the shape of one example's output, [O][H][W].
func (s LaneStage) Out() (o, h, w int) { return s.inner().Out() }

// Lanes computes the first stages of a network with few channels, for 16 examples side by
// side: one in each lane of the vectors. A task takes 16 examples (a group) through all the
// stages, forward or backward, in the second-level cache. So neither few channels nor odd
// image sizes leave vectors partly empty. The layout, with examples innermost, is that of
// Krizhevsky's cuda-convnet (2012).
//
// Forward computes, for each stage and example,
//
//	s[o][oh][ow] = Σ x[c][oh·StrideH+kh−PadH][ow·StrideW+kw−PadW] · w[o][c][kh][kw]
//
// over (c, kh, kw) in that order, including the zeros outside of the image, in pieces of
// 256/(KH·KW) channels (rounded down). Then it computes
//
//	unpooled:  y = act(s + b)
//	max:       y = act(m + b), m being the first maximum of the window
//	average:   y = ((a+b)+(c+d))/4 of the activated a, b, c, d of the window
//	subsample: y = after(4·coefficient·m + shift), m being that average
//
// The maximum before bias and activation equals the one after them, except for ties that only
// rounding makes. In a maximum a NaN counts as greater than anything.
//
// Backward starts from gy, the gradient of the last stage's y, and takes the stages from last
// to first. In each, it computes g, the gradient of the convolution before its bias:
//
//	unpooled:  g = gy · act′(y)
//	max:       g = gy · act′(y) at the place of the maximum, else 0
//	average:   g = gy/4 · act′ at each of the four pixels
//	subsample: as average, with h·4·coefficient for gy, where h = gy · after′(y)
//
// The gradients of coefficient and shift are 4·Σ h·m and Σ h, with products rounded, over each
// row of windows and then the rows in order. Convolution outputs outside of all windows have
// no gradient. For each example
//
//	gx[c][ih][iw] = Σ g[o][oh][ow] · w[o][c][kh][kw]
//	gw[o][c][kh][kw] = Σ g[o][oh][ow] · x[c][oh·StrideH+kh−PadH][ow·StrideW+kw−PadW]
//	gb[o] = Σ g[o][oh][ow]
//
// The sum gx is over (o, oh, ow) in that order, in pieces of 256/(KH·KW) outputs. Its oh and
// ow are those that reach ih and iw or their neighbour, and g is zero outside of the output.
// Pixels of equal (ih+PadH) mod StrideH are neighbours two by two, and an odd last one is with
// the one before it; likewise iw.
//
// The sums gw and gb are over (oh, ow) in that order. They are cut into pieces of whole rows,
// or of whole rows of windows: evenly, into as few as have at most 112 products or a single
// row. With max pooling, gb is over the windows instead.
//
// Then the examples are added. Example i of a micro-batch is in lane i mod 16. Each lane is
// added in order, then the lanes as a binary tree of 16 without the lanes that have no
// example, then the micro-batches as tree.Sum does. So the sums depend neither on which
// examples share a group nor on the place of a micro-batch among the others.
//
// A stage after the first computes its convolution and the gradients of its weights and input
// at points (Toom and Cook) if its kernels are 5 wide and its output
// consists of blocks of 2 rows and 10 columns; internal/lanes has all conditions. Its rows are cut
// into tiles of 5 pixels. A row of a tile, of a kernel and of the gradient then have nine
// values each, and the sums above are products of these values: s over (c, kh), gx over (o,
// oh), gw over (tile, oh), each one FMA chain from +0 at each point. The results are
// interpolated. In gx the tiles are added in order to +0.
type Lanes struct{ plan *lanes.Plan }

// NewLanes returns a plan for the stages. It panics unless each of them Fits and takes the
// output of the one before it.
func NewLanes(stages []LaneStage) *Lanes {
	var inner []lanes.Stage
	for _, s := range stages {
		must(s.Conv.Check())
		if s.Conv.Dilated() {
			panic("kernels: NewLanes: a stage is dilated")
		}
		inner = append(inner, s.inner())
	}
	return &Lanes{lanes.New(inner)}
}

// Pack copies the weights [O][C][KH][KW] of each stage into the plan for Forward and, if
// backward is set, for Backward.
func (l *Lanes) Pack(w [][]float32, backward bool) { l.plan.Pack(w, backward) }

// Share is to Lanes what Convolution.Share is to a Convolution.
func (l *Lanes) Share(from *Lanes) { l.plan.Share(from.plan) }

// Forward computes y, the output [N][O][H][W] of the last stage, from the images x,
// [N][C][H][W], with the biases b of each stage. cuts are the boundaries of the micro-batches.
// The plan keeps what Backward needs.
func (l *Lanes) Forward(p *Pool, cuts []int, x []float32, b [][]float32, y []float32) {
	l.plan.Forward(p.inner(), cuts, x, b, y)
}

// Backward computes the gradients of the weights and biases of each stage from gy, the
// gradient of the last Forward's y. It uses the examples, the cuts and the b of that call. gw
// and gb are in the order of Pack's w and Forward's b.
func (l *Lanes) Backward(p *Pool, gy []float32, gw, gb [][]float32) {
	l.plan.Backward(p.inner(), gy, gw, gb)
}

// Bytes returns how many bytes of memory the plan holds for training on n examples.
func (l *Lanes) Bytes(n int) int { return l.plan.Bytes(n) }
