package kernels

import (
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/lanes"
)

// Pooling selects the pooling that a LaneStage applies after its convolution and activation.
type Pooling uint8

// The kinds of pooling. All pooling windows are 2×2 with a stride of 2, and a last odd row or column is
// dropped. Subsampled is LeNet's average pooling with a trainable coefficient and shift.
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
	After      Activation // the second activation, which follows Subsampled pooling
}

func (s LaneStage) toInternal() lanes.Stage {
	return lanes.Stage{Conv: s.Conv.toInternal(), Activation: elementwise.Activation(s.Activation), Pooling: lanes.Pooling(s.Pooling), After: elementwise.Activation(s.After)}
}

// Fits reports whether Lanes accepts the stage. The answer depends only on the geometry of one
// example. The convolution must have one group, no dilation, at most 16 channels on either side, a kernel
// of at most 256 taps, and output rows of at most 256 pixels. The padded input and the output
// of the convolution (after the maximum, with MaxPooled) must have at most 16384 values
// together, so that those of 16 examples stay in a second-level cache. Beyond that the direct
// algorithm is as fast. Pooling needs an output of at least 2×2.
func (s LaneStage) Fits() bool {
	return s.Conv.Check() == nil && !s.Conv.Dilated() && s.toInternal().IsSupported()
}

// Out returns the shape of one example's output, [O][H][W].
func (s LaneStage) Out() (o, h, w int) { return s.toInternal().OutputShape() }

// Lanes computes the first stages of a network with few channels. It vectorises over the batch: each lane
// of a SIMD vector holds one of 16 examples. A task takes a group of 16 examples through all stages,
// forward or backward, within the L2 cache. So neither few channels nor odd image sizes leave vectors
// partly empty. The layout, with examples innermost, is that of Krizhevsky's cuda-convnet (2012).
//
// Forward computes, for each stage and example,
//
//	s[o][oh][ow] = Σ x[c][oh·StrideH+kh−PadH][ow·StrideW+kw−PadW] · w[o][c][kh][kw]
//
// over (c, kh, kw) in that order, including the zeros outside of the image. The sum is cut into K blocks
// of 256/(KH·KW) channels (rounded down). Then Forward computes
//
//	unpooled:  y = act(s + b)
//	max:       y = act(m + b), m being the first maximum of the window
//	average:   y = ((a+b)+(c+d))/4 of the activated a, b, c, d of the window
//	subsample: y = after(4·coefficient·m + shift), m being that average
//
// Taking the maximum before the bias and the activation gives the same result as taking it afterwards,
// except for ties that only rounding creates. In a maximum, a NaN counts as greater than any number.
//
// Backward starts from gy, the gradient of the last stage's y, and takes the stages from last
// to first. In each, it computes g, the gradient of the convolution before its bias:
//
//	unpooled:  g = gy · act′(y)
//	max:       g = gy · act′(y) at the place of the maximum, else 0
//	average:   g = gy/4 · act′ at each of the four pixels
//	subsample: as average, with h·4·coefficient for gy, where h = gy · after′(y)
//
// The gradients of coefficient and shift are 4·Σ h·m and Σ h. Their products are rounded, and are summed
// over each row of pooling windows and then over the rows in order. Convolution outputs outside of all
// pooling windows have no gradient. For each example, Backward computes
//
//	gx[c][ih][iw] = Σ g[o][oh][ow] · w[o][c][kh][kw]
//	gw[o][c][kh][kw] = Σ g[o][oh][ow] · x[c][oh·StrideH+kh−PadH][ow·StrideW+kw−PadW]
//	gb[o] = Σ g[o][oh][ow]
//
// The sum gx is over (o, oh, ow) in that order, in K blocks of 256/(KH·KW) output channels. It includes
// the oh and ow that reach ih and iw, or that reach the partner of ih and iw. g is zero outside of the
// output. Rows with equal (ih+PadH) mod StrideH are partners two by two, and an odd last row is the
// partner of the row before it. The same holds for the columns iw.
//
// The sums gw and gb are over (oh, ow) in that order. They are cut evenly into K blocks of complete rows,
// or of complete rows of pooling windows. There are as few K blocks as possible, such that each has at
// most 112 products or a single row. With max pooling, gb is a sum over the pooling windows instead.
//
// Then the examples are added. Example i of a micro-batch is in lane i mod 16. The examples of each lane
// are added in order. The 16 lanes are added as a binary tree, which skips the lanes without an example.
// The micro-batches are added in the fixed tree of tree.Sum. So the sums depend neither on which examples
// share a group nor on the position of a micro-batch in the batch.
//
// A stage after the first may use the Toom-Cook algorithm for its convolution and for the gradients of
// its weights and input. It does so if its kernels are 5 wide and its output consists of blocks of 2
// rows and 10 columns; internal/lanes has all conditions. The rows are cut into tiles of 5 pixels. A row
// of a tile, of a kernel and of the gradient is then evaluated at nine points. At each point, the sums
// above become single FMA chains from +0: s over (c, kh), gx over (o, oh), and gw over (tile, oh). The
// results are interpolated from the nine points. In gx, the tiles are added in order, starting from +0.
type Lanes struct{ plan *lanes.Plan }

// NewLanes returns a plan for the stages. It panics unless LaneStage.Fits is true for each stage, and
// each stage's input shape is the output shape of the previous stage.
func NewLanes(stages []LaneStage) *Lanes {
	var inner []lanes.Stage
	for _, s := range stages {
		panicOnError(s.Conv.Check())
		if s.Conv.Dilated() {
			panic("kernels: NewLanes: a stage is dilated")
		}
		inner = append(inner, s.toInternal())
	}
	return &Lanes{lanes.New(inner)}
}

// Pack copies the weights [O][C][KH][KW] of each stage into the plan for Forward and, if
// backward is set, for Backward.
func (l *Lanes) Pack(w [][]float32, backward bool) { l.plan.PackWeights(w, backward) }

// Share makes l use the packed weights of from, another plan of the same stages. See Convolution.Share.
func (l *Lanes) Share(from *Lanes) { l.plan.ShareWeights(from.plan) }

// Forward computes y, the output [N][O][H][W] of the last stage, from the images x, [N][C][H][W]. b has
// the biases of each stage, and cuts are the boundaries of the micro-batches. The plan keeps the
// intermediate results that Backward needs.
func (l *Lanes) Forward(p *Pool, cuts []int, x []float32, b [][]float32, y []float32) {
	l.plan.Forward(p.threadPool(), cuts, x, b, y)
}

// Backward computes the gradients of each stage's weights and biases from gy, the gradient of the output
// of the last Forward. It uses the examples, micro-batches and biases of that Forward. gw has the layout
// of Pack's w, and gb has the layout of Forward's b.
func (l *Lanes) Backward(p *Pool, gy []float32, gw, gb [][]float32) {
	l.plan.Backward(p.threadPool(), gy, gw, gb)
}

// Bytes returns how many bytes of memory the plan holds for training on n examples.
func (l *Lanes) Bytes(n int) int { return l.plan.MemoryBytes(n) }
