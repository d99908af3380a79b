package kernels

import (
	"fmt"

	"convoy/kernels/internal/direct"
	"convoy/kernels/internal/tensor"
)

// A PooledConvolution fuses a convolution with the max pooling after it, as in the stem of a ResNet. It
// computes a few output rows of the convolution at a time, and pools them while they are in the cache. It
// is bit-identical to Convolution.Forward followed by MaxPoolForward. It is not safe for concurrent use.
type PooledConvolution struct {
	conv      *Convolution
	poolShape Pool2D
	plan      *direct.FusedConvMaxPool
}

// NewPooledConvolution fuses the convolution c with the max pooling s. Each call uses the weights that c
// has packed at that time. It returns nil if fusion gains nothing, because c's output stays in the cache
// anyway, or if c's algorithm cannot compute single rows.
func NewPooledConvolution(c *Convolution, s Pool2D) *PooledConvolution {
	panicOnError(s.Check())
	if s.C != c.shape.O || s.H != c.shape.OutH() || s.W != c.shape.OutW() {
		panic(fmt.Sprintf("kernels: NewPooledConvolution: %+v does not pool the output of %+v", s, c.shape))
	}
	if d, ok := c.algorithm.(*direct.Plan); ok && d.ShouldFusePooling(s.toInternal()) {
		return &PooledConvolution{c, s, direct.NewFusedConvMaxPool(d, s.toInternal())}
	}
	return nil
}

// Forward computes the pooled maps y of n examples. The other arguments are those of
// Convolution.Forward.
func (q *PooledConvolution) Forward(p *Pool, n int, x Maps, b []float32, relu bool, y Maps) {
	q.ForwardArg(p, n, x, b, relu, y, nil)
}

// ForwardArg is like Forward, but also writes the positions of the maxima to arg, as MaxPoolForward does.
// arg may be nil.
func (q *PooledConvolution) ForwardArg(p *Pool, n int, x Maps, b []float32, relu bool, y Maps, arg []uint8) {
	const op = "PooledConvolution.Forward"
	q.checkArgs(op, n, x, y, arg)
	q.plan.Forward(p.threadPool(), n, x.toInternal(), q.conv.biasReLUEpilogue(op, p, b, relu), y.toInternal(), arg)
}

// Trains reports whether the fused convolution and pooling support BackwardWeights.
func (q *PooledConvolution) Trains() bool { return q.plan.SupportsBackwardWeights() }

// BackwardWeights computes MaxPoolBackward followed by Convolution.BackwardWeights. It does not store the
// intermediate gradient of the convolution's output.
func (q *PooledConvolution) BackwardWeights(p *Pool, x, gy Maps, arg []uint8, cuts []int, gw, gb []float32) {
	const op = "PooledConvolution.BackwardWeights"
	q.checkArgs(op, tensor.CheckedBatchSize(op, cuts), x, gy, arg)
	q.conv.checkGradientLengths(op, gw, gb)
	q.plan.BackwardWeights(p.threadPool(), x.toInternal(), gy.toInternal(), arg, cuts, gw, gb)
}

func (q *PooledConvolution) checkArgs(op string, n int, x, y Maps, arg []uint8) {
	q.conv.checkInput(op, n, Source{Maps: x})
	y.checkSize(op, "y", n*q.poolShape.OutH()*q.poolShape.OutW(), q.poolShape.C)
	if arg != nil {
		tensor.CheckLength(op, "arg", len(arg), n*q.poolShape.ArgBytes())
	}
}
