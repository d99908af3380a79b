package kernels

// A winograd computes a convolution with Winograd's F(m×m, r×r), where the stride is 1, r is 3
// or 5, and m = 7−r. The output is cut into tiles of m×m. Each tile is made from 6×6 inputs,
// in the form of Lavin and Gray ("Fast Algorithms for Convolutional Neural Networks", 2016),
// with 36 multiplications where the definition has m²r². The tile of row ty and column tx
// begins at output (m·ty, m·tx). Tiles reach over the edges, and inputs outside of the image
// are zeros. With the transforms of inputSequence, outputSequence and kernelSequence in two
// dimensions (see transform), Forward computes
//
//	V[t] = inputs6 of tile t of x
//	U    = kernel3 or kernel5 of w
//	M[t][o] = Σ V[t][c]·U[c][o], at each of the 36 points
//	y[t] = max(low, b + outputs4 or outputs2 of M[t])
//
// The sum over c is cut evenly into as few FMA chains as have at most 96 products, which are
// added in order. Backward-data is the same with gy for x and with the kernel turned by 180°
// and its channels exchanged. If it adds to gx, the contents of gx take the place of b.
//
// Backward-weights convolves x with the tiles of gy as kernels, again from 6×6 inputs. The
// tiles t of gy begin at (m·ty, m·tx), with zeros outside, and the tiles of x are as above:
//
//	D[t] = kernel4 or kernel2 of tile t of gy
//	S[c][o] = Σ V[t][c]·D[t][o], at each of the 36 points, over a micro-batch
//	gw[c][o] = outputs3 or outputs5 of S[c][o]
//
// The sum is over the examples, and over the tiles of each in row-major order. It is cut into
// pieces of one FMA chain each. If an example has at most 128 tiles, a piece is as many whole
// examples as have at most 128, counted from the micro-batch's first. Otherwise the tiles of
// each example are cut evenly into as few pieces as have at most 128. Pieces are added in
// order. Micro-batches are added after the transform of the output, as tree.Sum does. Small
// layers without a bias have a lower limit than 128 (chainTiles).
type winograd struct {
	s        Conv
	forth    winogradPass
	back     winogradPass
	gradient winogradGradient
}

// winogradVectors are the inner loops of winograd, besides the tiles.
type winogradVectors struct {
	transforms [transformForms]func(t *transform)
	// The square products are tiles for layers with 16 channels and 16 outputs, or nil. There,
	// other tiles spend as many instructions on loops and addresses as on products.
	//
	// squareRows multiplies t.k dense rows of 16 by a dense B of 16×16. It uses only a, b, c and
	// fetch, with two prefetch iterations for 6 or 8 rows. squareColumns is the form of columns
	// with 16 rows.
	squareRows, squareColumns micro
}

// channelChain and tileChain are how many products a chain over channels, and one over tiles,
// has at most. They are less than the direct algorithm's, because the transform of the output
// magnifies the errors of the chains.
const (
	channelChain = 96
	tileChain    = 128
)

// chainTiles returns how many tiles a piece of backward-weights has at most. If the sums at
// all points fit into a second-level cache, a short piece fits beside them.
func chainTiles(s Conv) int {
	switch {
	case !s.NoBias || s.C*s.O > 64*64:
		return tileChain
	case s.C+s.O > 64:
		return 32
	}
	return 64
}

// winogradFits reports whether winograd can compute s at all.
func winogradFits(s Conv) bool {
	return s.KH == s.KW && (s.KH == 3 || s.KH == 5) && s.StrideH == 1 && s.StrideW == 1
}

// winogradPays reports whether winograd is faster than the direct algorithm in each direction
// (BenchmarkWinograd). This needs enough channels to fill vectors, and tiles that do not lose
// what it saves by reaching over the edges.
func winogradPays(s Conv) bool {
	if !winogradFits(s) || s.C < 16 || s.O < 16 {
		return false
	}
	step := 7 - s.KH
	tiles := max(newGrid(s.OutH(), s.OutW(), step).tiles(), newGrid(s.H, s.W, step).tiles())
	return 4*winogradPoints*tiles <= 3*s.OutH()*s.OutW()*s.KH*s.KW
}

func newWinograd(s Conv) *winograd {
	k := s.KH
	w := &winograd{s: s}
	w.forth = winogradPass{
		taps: k, k: s.C, o: s.O,
		in:    patches{c: s.C, h: s.H, w: s.W, padH: s.PadH, padW: s.PadW},
		out:   patches{c: s.O, h: s.OutH(), w: s.OutW()},
		kStep: k * k, oStep: k * k * s.C,
	}
	w.back = winogradPass{
		taps: k, k: s.O, o: s.C,
		in:    patches{c: s.O, h: s.OutH(), w: s.OutW(), padH: k - 1 - s.PadH, padW: k - 1 - s.PadW},
		out:   patches{c: s.C, h: s.H, w: s.W},
		kStep: k * k * s.C, oStep: k * k, turned: true,
	}
	w.forth.plan()
	w.back.plan()
	w.gradient = newWinogradGradient(s)
	return w
}

func (w *winograd) name() string {
	if w.s.KH == 5 {
		return "Winograd F(2×2,5×5)"
	}
	return "Winograd F(4×4,3×3)"
}

func (w *winograd) pack(p *Pool, weights []float32, backward bool) {
	w.forth.pack(p, weights)
	if backward {
		w.back.pack(p, weights)
	}
}

func (w *winograd) forward(p *Pool, n int, x Maps, b []float32, relu bool, y Maps) {
	q := &w.forth
	q.bias = nil
	if b != nil {
		q.bias = q.paddedBias
		copy(q.bias, b)
	}
	q.add, q.low = false, noLow
	if relu {
		q.low = 0
	}
	q.run(p, n, x, y)
}

// fused is forward with a shortcut z before the ReLU. The outputs fill whole groups.
func (w *winograd) fused(p *Pool, n int, x Maps, b []float32, low float32, z, y Maps) {
	q := &w.forth
	clear(q.paddedBias[copy(q.paddedBias, b):])
	positiveZeros(q.paddedBias)
	q.bias, q.add, q.low, q.shortcut = q.paddedBias, false, low, z
	q.run(p, n, x, y)
}

func (w *winograd) backwardData(p *Pool, n int, gy, gx Maps, add bool) {
	w.back.add, w.back.low = add, noLow
	w.back.run(p, n, gy, gx)
}

func (w *winograd) backwardWeights(p *Pool, x, gy Maps, cuts []int, gw, gb []float32) {
	w.gradient.run(p, x, gy, cuts, gw, gb)
}

func (w *winograd) bytes(cuts []int) int {
	return w.forth.bytes() + w.back.bytes() + w.gradient.bytes(cuts)
}
