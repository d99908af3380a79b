package kernels

// A FullyConnected is the plan of a fully connected layer. It holds working memory that grows
// to the largest batch seen, and serves one caller at a time. The weights [O][I] take up to
// 400 MB, so each direction reads or writes them once, in place. Only small weights are packed
// as a whole. Examples are rows: x is [N][I], y [N][O].
//
// Each direction is a GEMM with K blocks of 256 products, counted from the first. Forward
// sums over i, BackwardData over o, and BackwardWeights over the examples of a micro-batch. A
// block is one FMA chain from +0. The blocks are added in order to the bias, or else to the
// first of them.
type FullyConnected struct {
	s      Linear
	isa    *isa
	small  *correlation // Forward with packed weights, if these fit into a cache or are fixed; else nil
	xt     []float32    // x in panels [n/cols][I][cols], zeros for missing examples
	packed []float32    // x in chunks [I/chunk][n][chunk] if its rows would evict each other from the cache
	tail   []float32    // [n][16]: the rest of x's rows after whole 16s, then a one
	leaves []treeLeaf   // of BackwardWeights' examples
	call   linearCall
}

// A linearCall holds the arguments of one direction.
type linearCall struct {
	pool       *Pool
	n          int
	x, w, b, y []float32
	gy, gx     []float32
	low        float32
	cuts       []int
	gw, gb     []float32
	// How the work is divided into tasks.
	outputs, inputs, examples partition
}

// NewFullyConnected plans the layer s, and panics if s.Check returns an error.
func NewFullyConnected(s Linear) *FullyConnected {
	must(s.Check())
	l := &FullyConnected{s: s, isa: active}
	if s.O >= 16 && l.few() {
		l.small = newLinearCorrelation(s)
	}
	return l
}

// smallWeights is how many weights are packed at most: a quarter of a second-level cache.
const smallWeights = 64 << 10

// few reports whether the weights, and all that the backward passes read with them, stay in a
// cache. Then reading them in place takes less time than copying them.
func (l *FullyConnected) few() bool { return l.s.Weights() <= smallWeights }

// newLinearCorrelation returns Forward as a convolution of images of one pixel, with the sums
// cut as FullyConnected says.
func newLinearCorrelation(s Linear) *correlation {
	c := &correlation{
		isa: active, channels: s.I, outputs: s.O, kh: 1, kw: 1, inH: 1, inW: 1, strideH: 1, strideW: 1,
		rows: 1, width: 1, out: lattice{1, 1, 0, 0, 1, 1}, weights: weightOrder{output: s.I, channel: 1},
	}
	for i := 0; i < s.I; i += piece {
		c.pieces = append(c.pieces, kernelPiece{0, 1, i, min(piece, s.I-i)})
	}
	return c
}

// Bytes returns how many bytes of memory the plan holds for n examples.
func (l *FullyConnected) Bytes(n int) int {
	floats := l.packedFloats(n) + 16*n
	if l.small != nil {
		return 4 * (floats + l.small.floats())
	}
	return 4 * (floats + l.s.I*padded(n, l.isa.cols))
}

// Pack prepares the weights w for Forward, which also takes them as an argument. It packs them
// if they are small. Call it again whenever w changes.
func (l *FullyConnected) Pack(p *Pool, w []float32) {
	length("FullyConnected.Pack", "w", len(w), l.s.Weights())
	if l.small != nil {
		l.small.pack(p, w)
	}
}

// Forward computes y[n][o] = b[o] + Σ w[o][i]·x[n][i] for n examples. w must be that of the
// last Pack. With relu, y is max(0, y). b is [O], or nil for no bias.
func (l *FullyConnected) Forward(p *Pool, n int, x, w, b []float32, relu bool, y []float32) {
	const op = "FullyConnected.Forward"
	length(op, "x", len(x), n*l.s.I)
	length(op, "w", len(w), l.s.Weights())
	length(op, "y", len(y), n*l.s.O)
	if b != nil {
		length(op, "b", len(b), l.s.O)
	}
	if n == 0 {
		return
	}
	low := noLow
	if relu {
		low = 0
	}
	if l.small != nil {
		l.small.run(p, n, correlationCall{in: Source{Maps: Maps{x, l.s.I}}, out: Sink{Maps: Maps{y, l.s.O}}, bias: l.small.widen(b, false), low: low})
		return
	}
	l.call = linearCall{pool: p, n: n, x: x, w: w, b: b, y: y, low: low}
	l.forward()
	l.call = linearCall{}
}

// BackwardData computes gx[n][i] = Σ gy[n][o]·w[o][i] for n examples.
func (l *FullyConnected) BackwardData(p *Pool, n int, gy, w, gx []float32) {
	const op = "FullyConnected.BackwardData"
	length(op, "gy", len(gy), n*l.s.O)
	length(op, "w", len(w), l.s.Weights())
	length(op, "gx", len(gx), n*l.s.I)
	if n == 0 {
		return
	}
	l.call = linearCall{pool: p, n: n, gy: gy, w: w, gx: gx}
	l.backwardData()
	l.call = linearCall{}
}

// BackwardWeights computes gw[o][i] = Σ gy[n][o]·x[n][i] and gb[o] = Σ gy[n][o] over the
// examples of each micro-batch, from cuts[m] to cuts[m+1]. Then it adds the micro-batches as
// tree.Sum does, without those that are empty (cuts[m] == cuts[m+1]). len(cuts) is one more
// than a power of two, and there is at least one example. gb is nil if there is no bias.
func (l *FullyConnected) BackwardWeights(p *Pool, x, gy []float32, cuts []int, gw, gb []float32) {
	const op = "FullyConnected.BackwardWeights"
	n := lastCut(op, cuts)
	length(op, "x", len(x), n*l.s.I)
	length(op, "gy", len(gy), n*l.s.O)
	length(op, "gw", len(gw), l.s.Weights())
	if gb != nil {
		length(op, "gb", len(gb), l.s.O)
	}
	l.call = linearCall{pool: p, n: n, x: x, gy: gy, cuts: cuts, gw: gw, gb: gb}
	l.backwardWeights()
	l.call = linearCall{}
}
