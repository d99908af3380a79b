package kernels

import (
	"convoy/kernels/internal/pooling"
	"convoy/kernels/internal/tensor"
)

// MaxPoolForward computes, for each channel of x,
//
//	y[oh][ow] = max x[oh·StrideH+kh−PadH][ow·StrideW+kw−PadW] over kh, kw
//
// over the positions inside of the image. It writes the position of the maximum, kh·KW+kw, to
// arg: the first of equal ones in row-major order. A NaN counts as greater than anything, a
// later one than an earlier one. x is [N][H][W][C]. y and arg, which is dense, are
// [N][OutH][OutW][C]. A position has one byte, or four in little-endian order if a window has
// more than 255 elements (Pool2D.ArgBytes). arg may be nil if no backward pass follows.
//
// With s.ReLU, x is the output of a ReLU, and MaxPoolBackward includes the gradient of that
// ReLU. To this end arg has all bits set, which is not a position, unless y > 0.
func MaxPoolForward(p *Pool, s Pool2D, n int, x, y Maps, arg []uint8) {
	const op = "MaxPoolForward"
	must(s.Check())
	x.check(op, "x", n*s.H*s.W, s.C)
	y.check(op, "y", n*s.OutH()*s.OutW(), s.C)
	if arg != nil {
		tensor.Length(op, "arg", len(arg), n*s.ArgBytes())
	}
	pooling.Run(p.inner(), pooling.Max, s.inner(), n, x.inner(), y.inner(), arg, false)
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
	must(s.Check())
	gy.check(op, "gy", n*s.OutH()*s.OutW(), s.C)
	tensor.Length(op, "arg", len(arg), n*s.ArgBytes())
	gx.check(op, "gx", n*s.H*s.W, s.C)
	pooling.Run(p.inner(), pooling.MaxBackward, s.inner(), n, gy.inner(), gx.inner(), arg, add)
}

// AvgPoolForward computes, for each channel of x,
//
//	y[oh][ow] = Σ x[oh·StrideH+kh−PadH][ow·StrideW+kw−PadW] / count
//
// over the kh, kw in row-major order that lie inside of the image, with a true division. count
// is Pool2D.Count. The sum is cut after every 256 terms.
// Each piece starts at +0, and the pieces are added in order to the first. x is [N][H][W][C],
// y [N][OutH][OutW][C].
func AvgPoolForward(p *Pool, s Pool2D, n int, x, y Maps) {
	const op = "AvgPoolForward"
	must(s.Check())
	x.check(op, "x", n*s.H*s.W, s.C)
	y.check(op, "y", n*s.OutH()*s.OutW(), s.C)
	pooling.Run(p.inner(), pooling.Avg, s.inner(), n, x.inner(), y.inner(), nil, false)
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
	must(s.Check())
	gy.check(op, "gy", n*s.OutH()*s.OutW(), s.C)
	gx.check(op, "gx", n*s.H*s.W, s.C)
	pooling.Run(p.inner(), pooling.AvgBackward, s.inner(), n, gy.inner(), gx.inner(), nil, add)
}
