package kernels

import "fmt"

// A PooledConvolution is the plan of a convolution and the max pooling after it, as in the stem of
// a ResNet. It computes a few rows of the convolution at a time, and pools them while they are in
// the cache. It is bit-identical to Convolution.Forward and MaxPoolForward, and serves one caller
// at a time.
type PooledConvolution struct {
	conv    *Convolution
	s       Pool2D
	rows    int // pooled output rows per strip
	threads []pooledThread

	// The state of the current call.
	x, y  Maps
	b     []float32
	low   float32
	bands partition // divides an example's pooled rows among tasks
}

// A pooledThread is the memory of a thread.
type pooledThread struct {
	alone   *Pool
	conv    correlation
	strip   []float32
	windows windows
}

// stripFloats is about how many outputs of the convolution a strip has.
const stripFloats = 64 << 10

// NewPooledConvolution plans the pooling s of c's output, with the weights that c has at each call.
// It returns nil if that gains nothing, because the output stays in the cache anyway, or if c's
// algorithm cannot compute single rows.
func NewPooledConvolution(c *Convolution, s Pool2D) *PooledConvolution {
	must(s.Check())
	if s.C != c.s.O || s.H != c.s.OutH() || s.W != c.s.OutW() {
		panic(fmt.Sprintf("kernels: NewPooledConvolution: %+v does not pool the output of %+v", s, c.s))
	}
	if _, ok := c.algorithm.(*direct); !ok || s.wide() || s.In() <= 2*stripFloats {
		return nil
	}
	return &PooledConvolution{conv: c, s: s, rows: max(1, stripFloats/(s.StrideH*s.W*s.C))}
}

// Forward computes the pooled maps y of n examples. The other arguments are those of
// Convolution.Forward.
func (q *PooledConvolution) Forward(p *Pool, n int, x Maps, b []float32, relu bool, y Maps) {
	const op = "PooledConvolution.Forward"
	q.conv.checkInput(op, n, Source{Maps: x})
	y.check(op, "y", n*q.s.OutH()*q.s.OutW(), q.s.C)
	if b != nil {
		length(op, "b", len(b), q.s.C)
	}
	if n == 0 {
		return
	}
	for len(q.threads) < p.threads {
		strip := Floats(((q.rows-1)*q.s.StrideH + q.s.KH) * q.s.W * q.s.C)
		q.threads = append(q.threads, pooledThread{alone: NewPool(1), strip: strip})
	}
	q.x, q.y, q.b, q.low, q.bands = x, y, b, noLow, partition{q.s.OutH(), 1}
	if relu {
		q.low = 0
	}
	if p.threads > 1 {
		q.bands.parts = p.parts(n, q.s.OutH())
	}
	p.run(n*q.bands.parts, (*pooledJob)(q))
	q.x, q.y, q.b = Maps{}, Maps{}, nil
}

// A pooledJob computes a band of one example per task.
type pooledJob PooledConvolution

func (j *pooledJob) do(thread, task int) {
	q := (*PooledConvolution)(j)
	t, s, example := &q.threads[thread], &q.s, task/q.bands.parts
	first, rows := q.bands.part(task % q.bands.parts)
	line, x := s.W*s.C, q.x.from(example*q.conv.s.H*q.conv.s.W)
	top, end := 0, 0 // the convolution's rows that the strip has
	for row := first; row < first+rows; row += q.rows {
		n := min(q.rows, first+rows-row)
		low, _ := window(row, s.StrideH, s.PadH, s.KH, s.H)
		_, high := window(row+n-1, s.StrideH, s.PadH, s.KH, s.H)
		kept := max(end-low, 0) // windows overlap
		copy(t.strip, t.strip[(end-top-kept)*line:][:kept*line])
		top, end = low, high
		if top+kept < end {
			q.convolve(t, x, top+kept, end, Maps{t.strip[kept*line:], s.C})
		}
		pooling := poolingJob{s: *s, x: Maps{t.strip, s.C}, y: q.y.from((example*s.OutH() + row) * s.OutW()), op: opMaxPool, outW: s.OutW()}
		pooling.s.H, pooling.s.PadH = end-top, top+s.PadH-row*s.StrideH
		for i := range n {
			pooling.forwardRow(&t.windows, 0, i)
		}
	}
}

// convolve computes rows [first, end) of the convolution of one example.
func (q *PooledConvolution) convolve(t *pooledThread, x Maps, first, end int, y Maps) {
	c, bias := &t.conv, t.conv.bias
	*c = q.conv.algorithm.(*direct).forth
	c.bias, c.top, c.rows, c.out.h = bias, c.top+first*c.strideH, end-first, end-first
	c.run(t.alone, 1, correlationCall{in: Source{Maps: x}, out: Sink{Maps: y}, bias: c.widen(q.b, false), low: q.low})
}
