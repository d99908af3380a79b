package direct

import (
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/pooling"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A FusedConvMaxPool fuses a convolution with the max pooling that follows it.
// It computes a few rows of the convolution at a time, and pools them while
// they are in the cache. It holds the state of the current call, so only one
// goroutine may call it at a time.
type FusedConvMaxPool struct {
	conv      *Plan
	poolShape pooling.Shape
	// PooledRowsPerStrip is how many rows of the pooled output a task computes at a time.
	PooledRowsPerStrip int
	perThreadState     []convMaxPoolThreadState

	// x and y are the convolution's input and the pooled output. They and the
	// fields below belong to the current call.
	x, y            tensor.Maps
	argmax          []uint8
	maxPoolGradient pooling.LazyMaxPoolGradient
	epilogue        tensor.Epilogue
	// rowPartition divides the pooled output rows of one example among tasks.
	rowPartition split.Partition
}

// A convMaxPoolThreadState is one thread's private state in a FusedConvMaxPool: a
// copy of the forward correlation, and a buffer for the convolution's output
// rows that wait to be pooled.
type convMaxPoolThreadState struct {
	conv        Correlation
	outputStrip []float32
}

// targetUnpooledStripFloats is about how many output floats a fused convolution
// computes before it pools them. They must stay in the cache until then.
const targetUnpooledStripFloats = 64 << 10

// ShouldFusePooling reports whether to fuse the convolution with the max pooling s.
// The convolution's output must exceed the cache, and both operations must be
// able to compute a few rows at a time.
func (d *Plan) ShouldFusePooling(s pooling.Shape) bool {
	return d.bandedForwardConv == nil && !s.NeedsWideArgmax() && s.InputElements() > 2*targetUnpooledStripFloats
}

// NewFusedConvMaxPool fuses the convolution c with the max pooling s of its
// output. Each call uses the weights that c has packed at that time.
func NewFusedConvMaxPool(c *Plan, s pooling.Shape) *FusedConvMaxPool {
	return &FusedConvMaxPool{conv: c, poolShape: s, PooledRowsPerStrip: max(1, targetUnpooledStripFloats/(s.StrideH*s.W*s.C))}
}

func (q *FusedConvMaxPool) Forward(p *threads.Pool, examples int, x tensor.Maps, e tensor.Epilogue, y tensor.Maps, argmax []uint8) {
	if examples == 0 {
		return
	}
	for len(q.perThreadState) < p.Threads() {
		strip := floats.Aligned(((q.PooledRowsPerStrip-1)*q.poolShape.StrideH + q.poolShape.KH) * q.poolShape.W * q.poolShape.C)
		q.perThreadState = append(q.perThreadState, convMaxPoolThreadState{outputStrip: strip})
	}
	q.x, q.y, q.argmax, q.epilogue, q.rowPartition = x, y, argmax, e, split.Partition{NumItems: q.poolShape.OutH(), NumParts: 1}
	if p.Threads() > 1 {
		q.rowPartition.NumParts = p.Parts(examples, q.poolShape.OutH())
	}
	p.Run(examples*q.rowPartition.NumParts, (*convMaxPoolJob)(q))
	q.x, q.y, q.argmax, q.epilogue = tensor.Maps{}, tensor.Maps{}, nil, tensor.Epilogue{}
}

// SupportsBackwardWeights reports whether the fused convolution and pooling support
// BackwardWeights. The pooling's gradient is computed in whole image rows, so
// each K block of the weight gradient must consist of whole rows.
func (q *FusedConvMaxPool) SupportsBackwardWeights() bool {
	return q.poolShape.SupportsLazyMaxGradient() && q.poolShape.W <= split.MaxKBlockSize
}

// BackwardWeights computes the convolution's weight and bias gradients from gy,
// the gradient of the pooled output. It computes the max pooling's backward
// pass lazily, for one K block of pixels at a time, so the gradient of the
// convolution's output is never stored.
func (q *FusedConvMaxPool) BackwardWeights(p *threads.Pool, x, gy tensor.Maps, argmax []uint8, cuts []int, gw, gb []float32) {
	q.maxPoolGradient = pooling.LazyMaxPoolGradient{Shape: q.poolShape, Gy: gy, Argmax: argmax}
	// The Pitch of 0 keeps the convolution from prefetching gy as if it had
	// the unpooled shape.
	spread := strips.ConvInput{Maps: tensor.Maps{V: gy.V}, LazyProducer: &q.maxPoolGradient}
	q.conv.Backward(p, cuts[len(cuts)-1], strips.ConvInput{Maps: x}, spread, cuts, gw, gb, strips.ConvOutput{}, false)
	q.maxPoolGradient = pooling.LazyMaxPoolGradient{}
}

// A convMaxPoolJob is the thread pool job of the fused convolution and max
// pooling. Each task computes a range of pooled rows of one example.
type convMaxPoolJob FusedConvMaxPool

func (j *convMaxPoolJob) Do(th *threads.Thread, task int) {
	q := (*FusedConvMaxPool)(j)
	t, s, example := &q.perThreadState[th.Index], &q.poolShape, task/q.rowPartition.NumParts
	first, rows := q.rowPartition.Part(task % q.rowPartition.NumParts)
	rowFloats, x := s.W*s.C, q.x.FromPixel(example*q.conv.shape.H*q.conv.shape.W)
	top, end := 0, 0 // the buffer holds the convolution's output rows [top, end)
	for row := first; row < first+rows; row += q.PooledRowsPerStrip {
		n := min(q.PooledRowsPerStrip, first+rows-row)
		low, _ := pooling.WindowInputRange(row, s.StrideH, s.PadH, s.KH, s.H)
		_, high := pooling.WindowInputRange(row+n-1, s.StrideH, s.PadH, s.KH, s.H)
		// Pooling windows overlap, so keep the convolution's output rows that
		// the previous strip has already computed.
		kept := max(end-low, 0)
		copy(t.outputStrip, t.outputStrip[(end-top-kept)*rowFloats:][:kept*rowFloats])
		top, end = low, high
		if top+kept < end {
			q.convolveRows(th, t, x, top+kept, end, tensor.Maps{V: t.outputStrip[kept*rowFloats:], Pitch: s.C})
		}
		part := *s
		part.H, part.PadH = end-top, top+s.PadH-row*s.StrideH
		pixel, arg := (example*s.OutH()+row)*s.OutW(), q.argmax
		if arg != nil {
			arg = arg[pixel*s.C:]
		}
		pooling.MaxPoolRows(th, part, n, tensor.Maps{V: t.outputStrip, Pitch: s.C}, q.y.FromPixel(pixel), arg)
	}
}

// convolveRows computes the output rows [firstRow, endRow) of the convolution
// of one example, on the calling thread.
func (q *FusedConvMaxPool) convolveRows(th *threads.Thread, t *convMaxPoolThreadState, x tensor.Maps, firstRow, endRow int, y tensor.Maps) {
	c := &t.conv
	*c = q.conv.forward
	c.inputOriginRow, c.outH, c.outGrid.fullMapHeight = c.inputOriginRow+firstRow*c.strideH, endRow-firstRow, endRow-firstRow
	c.Run(th.Alone(), 1, strips.ConvInput{Maps: x}, q.epilogue, strips.ConvOutput{Maps: y})
}
