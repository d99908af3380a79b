package kernels

import (
	"convoy/kernels/internal/pooling"
	"convoy/kernels/internal/tensor"
)

// MaxPoolForward computes, for each channel of x,
//
//	y[oh][ow] = max x[oh·StrideH+kh−PadH][ow·StrideW+kw−PadW] over kh, kw
//
// over the positions inside of the image. It writes the position of the maximum, kh·KW+kw, to arg. Ties
// go to the first position in row-major order. A NaN counts as greater than any number, and a later NaN
// as greater than an earlier one. x is [N][H][W][C]. y and arg are [N][OutH][OutW][C], and arg has no
// gaps. A position takes one byte, or four bytes in little-endian order if a window has more than 255
// elements (Pool2D.ArgBytes). arg may be nil if no backward pass follows.
//
// With s.ReLU, x is the output of a ReLU, and MaxPoolBackward includes the gradient of that ReLU. For
// this purpose, an element of arg has all bits set, which is not a valid position, unless y > 0.
func MaxPoolForward(p *Pool, s Pool2D, n int, x, y Maps, arg []uint8) {
	const op = "MaxPoolForward"
	panicOnError(s.Check())
	x.checkSize(op, "x", n*s.H*s.W, s.C)
	y.checkSize(op, "y", n*s.OutH()*s.OutW(), s.C)
	if arg != nil {
		tensor.CheckLength(op, "arg", len(arg), n*s.ArgBytes())
	}
	pooling.Run(p.threadPool(), pooling.Max, s.toInternal(), n, x.toInternal(), y.toInternal(), arg, false)
}

// MaxPoolBackward adds the gradient of each output to the input that was its maximum. For each
// input it computes
//
//	gx[ih][iw] = Σ gy[oh][ow] where arg[oh][ow] is (ih, iw)
//
// over the windows that cover the input, in row-major order from +0. With add, the sum is
// added to gx. gy and arg are [N][OutH][OutW][C], gx [N][H][W][C].
func MaxPoolBackward(p *Pool, s Pool2D, n int, gy Maps, arg []uint8, gx Maps, add bool) {
	const op = "MaxPoolBackward"
	panicOnError(s.Check())
	gy.checkSize(op, "gy", n*s.OutH()*s.OutW(), s.C)
	tensor.CheckLength(op, "arg", len(arg), n*s.ArgBytes())
	gx.checkSize(op, "gx", n*s.H*s.W, s.C)
	pooling.Run(p.threadPool(), pooling.MaxBackward, s.toInternal(), n, gy.toInternal(), gx.toInternal(), arg, add)
}

// AvgPoolForward computes, for each channel of x,
//
//	y[oh][ow] = Σ x[oh·StrideH+kh−PadH][ow·StrideW+kw−PadW] / count
//
// over the kh, kw in row-major order that lie inside of the image. It divides, rather than multiplying
// by a reciprocal, and count is Pool2D.Count. The sum is cut into blocks of 256 terms. Each block starts
// at +0, and the later blocks are added in order to the first. x is [N][H][W][C], and y is
// [N][OutH][OutW][C].
func AvgPoolForward(p *Pool, s Pool2D, n int, x, y Maps) {
	const op = "AvgPoolForward"
	panicOnError(s.Check())
	x.checkSize(op, "x", n*s.H*s.W, s.C)
	y.checkSize(op, "y", n*s.OutH()*s.OutW(), s.C)
	pooling.Run(p.threadPool(), pooling.Avg, s.toInternal(), n, x.toInternal(), y.toInternal(), nil, false)
}

// AvgPoolBackward spreads the gradient of each output evenly over its window. For each input
// it computes
//
//	gx[ih][iw] = Σ gy[oh][ow] / count
//
// over the windows that cover the input, in row-major order, cut as in AvgPoolForward. With
// add, the sum is added to gx. gy is [N][OutH][OutW][C], gx [N][H][W][C].
func AvgPoolBackward(p *Pool, s Pool2D, n int, gy, gx Maps, add bool) {
	const op = "AvgPoolBackward"
	panicOnError(s.Check())
	gy.checkSize(op, "gy", n*s.OutH()*s.OutW(), s.C)
	gx.checkSize(op, "gx", n*s.H*s.W, s.C)
	pooling.Run(p.threadPool(), pooling.AvgBackward, s.toInternal(), n, gy.toInternal(), gx.toInternal(), nil, add)
}
