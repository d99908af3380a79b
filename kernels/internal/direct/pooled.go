package direct

import (
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/pooling"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A PooledConvolution computes a few rows of a convolution at a time, and pools them while they are in the cache.
type PooledConvolution struct {
	conv    *Plan
	s       pooling.Shape
	Rows    int // pooled output rows per strip
	threads []pooledThread

	// The state of the current call.
	x, y     tensor.Maps
	arg      []uint8
	gradient pooling.LazyMaxPoolGradient
	epilogue tensor.Epilogue
	bands    split.Partition // divides an example's pooled rows among tasks
}

// A pooledThread is the memory of a thread.
type pooledThread struct {
	conv  Correlation
	strip []float32
}

// stripFloats is about how many outputs of the convolution a strip has.
const stripFloats = 64 << 10

// PoolingPays reports whether the input of s exceeds the cache, and both d and s can compute strips of rows.
func (d *Plan) PoolingPays(s pooling.Shape) bool {
	return d.forthBands == nil && !s.NeedsWideArgmax() && s.In() > 2*stripFloats
}

// NewPooledConvolution plans the pooling s of c's output, with the weights that c has at each call.
func NewPooledConvolution(c *Plan, s pooling.Shape) *PooledConvolution {
	return &PooledConvolution{conv: c, s: s, Rows: max(1, stripFloats/(s.StrideH*s.W*s.C))}
}

func (q *PooledConvolution) Forward(p *threads.Pool, n int, x tensor.Maps, e tensor.Epilogue, y tensor.Maps, arg []uint8) {
	if n == 0 {
		return
	}
	for len(q.threads) < p.Threads() {
		strip := floats.Aligned(((q.Rows-1)*q.s.StrideH + q.s.KH) * q.s.W * q.s.C)
		q.threads = append(q.threads, pooledThread{strip: strip})
	}
	q.x, q.y, q.arg, q.epilogue, q.bands = x, y, arg, e, split.Partition{N: q.s.OutH(), Parts: 1}
	if p.Threads() > 1 {
		q.bands.Parts = p.Parts(n, q.s.OutH())
	}
	p.Run(n*q.bands.Parts, (*pooledJob)(q))
	q.x, q.y, q.arg, q.epilogue = tensor.Maps{}, tensor.Maps{}, nil, tensor.Epilogue{}
}

// Trains reports whether q has BackwardWeights. Its pieces must be whole rows.
func (q *PooledConvolution) Trains() bool {
	return q.s.SupportsLazyMaxGradient() && q.s.W <= split.Piece
}

// BackwardWeights takes the gradient of the pooled maps, and spreads it piece by piece.
func (q *PooledConvolution) BackwardWeights(p *threads.Pool, x, gy tensor.Maps, arg []uint8, cuts []int, gw, gb []float32) {
	q.gradient = pooling.LazyMaxPoolGradient{Shape: q.s, Gy: gy, Arg: arg}
	spread := strips.Input{Maps: tensor.Maps{V: gy.V}, Formula: &q.gradient} // without a pitch, nothing is prefetched
	q.conv.Backward(p, cuts[len(cuts)-1], strips.Input{Maps: x}, spread, cuts, gw, gb, strips.Sink{}, false)
	q.gradient = pooling.LazyMaxPoolGradient{}
}

// A pooledJob computes a band of one example per task.
type pooledJob PooledConvolution

func (j *pooledJob) Do(th *threads.Thread, task int) {
	q := (*PooledConvolution)(j)
	t, s, example := &q.threads[th.Index], &q.s, task/q.bands.Parts
	first, rows := q.bands.Part(task % q.bands.Parts)
	line, x := s.W*s.C, q.x.From(example*q.conv.s.H*q.conv.s.W)
	top, end := 0, 0 // the convolution's rows that the strip has
	for row := first; row < first+rows; row += q.Rows {
		n := min(q.Rows, first+rows-row)
		low, _ := pooling.WindowInputRange(row, s.StrideH, s.PadH, s.KH, s.H)
		_, high := pooling.WindowInputRange(row+n-1, s.StrideH, s.PadH, s.KH, s.H)
		kept := max(end-low, 0) // windows overlap
		copy(t.strip, t.strip[(end-top-kept)*line:][:kept*line])
		top, end = low, high
		if top+kept < end {
			q.convolve(th, t, x, top+kept, end, tensor.Maps{V: t.strip[kept*line:], Pitch: s.C})
		}
		part := *s
		part.H, part.PadH = end-top, top+s.PadH-row*s.StrideH
		pixel, arg := (example*s.OutH()+row)*s.OutW(), q.arg
		if arg != nil {
			arg = arg[pixel*s.C:]
		}
		pooling.MaxPoolRows(th, part, n, tensor.Maps{V: t.strip, Pitch: s.C}, q.y.From(pixel), arg)
	}
}

// convolve computes rows [first, end) of the convolution of one example.
func (q *PooledConvolution) convolve(th *threads.Thread, t *pooledThread, x tensor.Maps, first, end int, y tensor.Maps) {
	c := &t.conv
	*c = q.conv.forth
	c.top, c.rows, c.out.h = c.top+first*c.strideH, end-first, end-first
	c.Run(th.Alone(), 1, strips.Input{Maps: x}, q.epilogue, strips.Sink{Maps: y})
}
