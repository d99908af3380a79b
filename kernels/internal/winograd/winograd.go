// Package winograd computes convolutions with Winograd's F(4×4,3×3) and F(2×2,5×5), in all three
// directions. It transforms tiles of the maps, and multiplies them by a GEMM at each of 36 points.
//
// Reading what another core has written is slow, so two threads each transform the tiles that they
// multiply. With more threads the repeated work would cost more, so they share the transforms
// (weights_shared.go).
package winograd

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/integer"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A Plan computes a convolution with Winograd's F(m×m, r×r), where the stride is 1, r is 3
// or 5, and m = 7−r. The output is cut into tiles of m×m. Each tile is made from 6×6 inputs,
// in the form of Lavin and Gray ("Fast Algorithms for Convolutional Neural Networks", 2016),
// with 36 multiplications where the definition has m²r². The tile of row ty and column tx
// begins at output (m·ty, m·tx). Tiles reach over the edges, and inputs outside of the image
// are zeros. With the transforms of inputSequence, outputSequence and kernelSequence in two
// dimensions (see transform), Forward computes
//
//	V[t] = Inputs6 of tile t of x
//	U    = Kernel3 or Kernel5 of w
//	M[t][o] = Σ V[t][c]·U[c][o], at each of the 36 points
//	y[t] = max(low, b + Outputs4 or Outputs2 of M[t])
//
// The sum over c is cut evenly into as few FMA chains as have at most 96 products, which are
// added in order. Backward-data is the same with gy for x and with the kernel turned by 180°
// and its channels exchanged. If it adds to gx, the contents of gx take the place of b.
//
// Backward-weights convolves x with the tiles of gy as kernels, again from 6×6 inputs. The
// tiles t of gy begin at (m·ty, m·tx), with zeros outside, and the tiles of x are as above:
//
//	D[t] = Kernel4 or Kernel2 of tile t of gy
//	S[c][o] = Σ V[t][c]·D[t][o], at each of the 36 points, over a micro-batch
//	gw[c][o] = Outputs3 or Outputs5 of S[c][o]
//
// The sum is over the examples, and over the tiles of each in row-major order. It is cut into
// pieces of one FMA chain each. If an example has at most 128 tiles, a piece is as many whole
// examples as have at most 128, counted from the micro-batch's first. Otherwise the tiles of
// each example are cut evenly into as few pieces as have at most 128. Pieces are added in
// order. Micro-batches are added after the transform of the output, as tree.Sum does. Small
// layers without a bias have a lower limit than 128 (ChainTiles).
type Plan struct {
	s        tensor.Conv
	Forth    pass
	Back     pass
	Gradient gradient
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
	squareRows, squareColumns gemm.Micro
	// short are the kernels for short micro-batches by the side of the taps, or nil. They have
	// shortIterations for each tile.
	short           [6]func(s *shortSums)
	shortIterations int
}

// ChannelChain and tileChain are how many products a chain over channels, and one over tiles,
// has at most. They are less than the direct algorithm's, because the transform of the output
// magnifies the errors of the chains.
const (
	ChannelChain = 96
	tileChain    = 128
)

// ChainTiles returns how many tiles a piece of backward-weights has at most. If the sums at
// all points fit into a second-level cache, a short piece fits beside them.
func ChainTiles(s tensor.Conv) int {
	switch {
	case !s.NoBias || s.C*s.O > 64*64:
		return tileChain
	case s.C+s.O > 64:
		return 32
	}
	return 64
}

// Fits reports whether winograd can compute s at all.
func Fits(s tensor.Conv) bool {
	return s.KH == s.KW && (s.KH == 3 || s.KH == 5) && s.StrideH == 1 && s.StrideW == 1
}

// Pays reports whether winograd is faster than the direct algorithm in each direction
// (BenchmarkWinograd). This needs enough channels to fill vectors, and tiles that do not lose
// what it saves by reaching over the edges.
func Pays(s tensor.Conv) bool {
	if !Fits(s) || s.C < 16 || s.O < 16 {
		return false
	}
	step := 7 - s.KH
	tiles := max(newGrid(s.OutH(), s.OutW(), step).tiles(), newGrid(s.H, s.W, step).tiles())
	return 4*points*tiles <= 3*s.OutH()*s.OutW()*s.KH*s.KW
}

// New plans s. With mixed, each direction multiplies integers if that pays.
func New(s tensor.Conv, mixed bool) *Plan {
	k := s.KH
	w := &Plan{s: s}
	w.Forth = pass{
		taps: k, k: s.C, o: s.O,
		in:    patches{c: s.C, h: s.H, w: s.W, padH: s.PadH, padW: s.PadW},
		out:   patches{c: s.O, h: s.OutH(), w: s.OutW()},
		kStep: k * k, oStep: k * k * s.C,
	}
	w.Back = pass{
		taps: k, k: s.O, o: s.C,
		in:    patches{c: s.O, h: s.OutH(), w: s.OutW(), padH: k - 1 - s.PadH, padW: k - 1 - s.PadW},
		out:   patches{c: s.C, h: s.H, w: s.W},
		kStep: k * k * s.C, oStep: k * k, turned: true,
	}
	integers := mixed && integer.Pays(s.C, s.C, s.O) && s.O <= integer.MaxDepth
	w.Forth.plan(integers)
	w.Back.plan(integers)
	w.Gradient = newGradient(s, integers && w.Forth.grid.tiles() >= leastTiles)
	return w
}

func (w *Plan) Name() string {
	if w.s.KH == 5 {
		return "Winograd F(2×2,5×5)"
	}
	return "Winograd F(4×4,3×3)"
}

// Integers reports which directions multiply integers.
func (w *Plan) Integers() (forward, backwardData, backwardWeights bool) {
	return w.Forth.Gemm.Integer, w.Back.Gemm.Integer, w.Gradient.gemm.Integer
}

func (w *Plan) Pack(p *threads.Pool, weights []float32, backward bool) {
	w.Forth.pack(p, weights)
	if backward {
		w.Back.pack(p, weights)
	}
}

func (w *Plan) Forward(p *threads.Pool, n int, x strips.Input, e tensor.Epilogue, y strips.Sink) {
	w.Forth.run(p, n, x.Maps, e, y.Maps)
}

func (w *Plan) Backward(p *threads.Pool, n int, x, gy strips.Input, cuts []int, gw, gb []float32, gx strips.Sink, add bool) {
	if gw != nil {
		w.Gradient.run(p, x.Maps, gy.Maps, cuts, gw, gb)
	}
	if gx.V != nil {
		w.Back.run(p, n, gy.Maps, tensor.Epilogue{Add: add, Low: tensor.NoLow}, gx.Maps)
	}
}

func (*Plan) Strips() bool                 { return false }
func (*Plan) Fuses(e tensor.Epilogue) bool { return e.High == 0 }
func (w *Plan) Compact()                   { w.Forth.makeCompact() }

func (w *Plan) Share(from any) {
	q, packed := &w.Forth, &from.(*Plan).Forth
	q.Gemm, q.Compact, q.BlockTiles, q.u = packed.Gemm, packed.Compact, packed.BlockTiles, packed.u
	w.Back.u = from.(*Plan).Back.u
}

func (w *Plan) Multiplications() (forward, backwardData, backwardWeights int) {
	pairs := w.s.C * w.s.O
	return pairs * w.Forth.grid.neededPoints(), pairs * w.Back.grid.neededPoints(), pairs * w.Forth.grid.tiles() * points
}

func (w *Plan) Bytes([]int) int { return w.Forth.bytes() + w.Back.bytes() }

// A local is a thread's arguments of the inner loops.
type local struct {
	tile      gemm.Tile
	transform transform
	short     shortSums
}

var locals = threads.NewLocal[local]()
