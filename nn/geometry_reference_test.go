package nn

import (
	"convoy/gradient"
	"convoy/kernels"
)

// byDefinition returns a layer with windows or padding as plain loops, which no rewrite takes. Its
// parameters have the same layout. PyTorch's golden cases check the sizes and divisors that it takes from kernels.
func byDefinition(l Layer) Layer {
	return Custom{Build: func(in Shape) (f Function, _ error) {
		switch l := l.(type) {
		case Conv:
			f = plainConv(l.Geometry(in))
		case MaxPool:
			f = plainPool(in, l.Geometry(in), true)
		case AvgPool:
			f = plainPool(in, l.Geometry(in), false)
		case AdaptiveAvgPool:
			f = plainAdaptive(in, l.Geometry(in))
		case AdaptiveMaxPool:
			f = plainAdaptive(in, l.Geometry(in))
		case Pad:
			f = plainPad(in, l)
		}
		return f, nil
	}}
}

func plainConv(s kernels.Conv) Function {
	out, channels := Shape{s.O, s.OutH(), s.OutW()}, s.C/max(s.Groups, 1)
	products := func(f func(y, x, w int)) {
		for w := range s.Weights() {
			o, c, kh, kw := w/s.KW/s.KH/channels, w/s.KW/s.KH%channels, w/s.KW%s.KH, w%s.KW
			c += o * max(s.Groups, 1) / s.O * channels
			for oh := range out.H {
				for ow := range out.W {
					ih, iw := oh*s.StrideH+kh*max(s.DilationH, 1)-s.PadH, ow*s.StrideW+kw*max(s.DilationW, 1)-s.PadW
					if ih >= 0 && ih < s.H && iw >= 0 && iw < s.W {
						f((o*out.H+oh)*out.W+ow, (c*s.H+ih)*s.W+iw, w)
					}
				}
			}
		}
	}
	f := Function{Out: out, Params: []Param{{Name: "weight", Dims: []int{s.Weights()}, Role: gradient.Weight}}}
	if !s.NoBias {
		f.Params = append(f.Params, Param{Name: "bias", Dims: []int{s.O}, Role: gradient.Bias})
	}
	f.Forward = func(params [][]float32, x, y []float32) {
		clear(y)
		products(func(i, j, w int) { y[i] += float32(x[j] * params[0][w]) })
		for i := 0; !s.NoBias && i < len(y); i++ {
			y[i] += params[1][i/out.numPixels()]
		}
	}
	f.Backward = func(params [][]float32, x, _, gy, gx []float32, grads [][]float32) {
		products(func(i, j, w int) {
			gx[j] += float32(gy[i] * params[0][w])
			grads[0][w] += float32(gy[i] * x[j])
		})
		for i := 0; !s.NoBias && i < len(gy); i++ {
			grads[1][i/out.numPixels()] += gy[i]
		}
	}
	return f
}

// A box is the window of an output, which may reach outside of the input, and the divisor of its mean.
type box struct{ top, bottom, left, right, count int }

func plainPool(in Shape, s kernels.Pool2D, maximum bool) Function {
	return plainBoxes(in, Shape{in.C, s.OutH(), s.OutW()}, maximum, func(oh, ow int) box {
		top, left := oh*s.StrideH-s.PadH, ow*s.StrideW-s.PadW
		return box{top, top + s.KH, left, left + s.KW, s.Count(oh, ow)}
	})
}

func plainAdaptive(in Shape, s kernels.AdaptivePool2D) Function {
	return plainBoxes(in, Shape{in.C, s.OutH, s.OutW}, s.Max, func(oh, ow int) box {
		top, bottom := kernels.AdaptiveWindow(oh, s.H, s.OutH)
		left, right := kernels.AdaptiveWindow(ow, s.W, s.OutW)
		return box{top, bottom, left, right, (bottom - top) * (right - left)}
	})
}

func plainPad(in Shape, l Pad) Function {
	source := func(o, before, size, after int) int {
		switch i := o - before; l.Mode {
		case PadReflect:
			return min(max(i, -i), 2*(size-1)-i)
		case PadReplicate:
			return min(max(i, 0), size-1)
		case PadCircular:
			first, kept := max(-before, 0), size+min(before, 0)+min(after, 0)
			return first + (i-first+kept)%kept
		default:
			return i
		}
	}
	return plainBoxes(in, Shape{in.C, l.Top + in.H + l.Bottom, l.Left + in.W + l.Right}, false, func(oh, ow int) box {
		top, left := source(oh, l.Top, in.H, l.Bottom), source(ow, l.Left, in.W, l.Right)
		return box{top, top + 1, left, left + 1, 1}
	})
}

// plainBoxes takes the maximum or the mean of a box for each output.
func plainBoxes(in, out Shape, maximum bool, boxOf func(oh, ow int) box) Function {
	terms := func(x []float32, f func(y, x int, share float32)) {
		for i := range out.Len() {
			b, best := boxOf(i/out.W%out.H, i%out.W), -1
			for ih := max(b.top, 0); ih < min(b.bottom, in.H); ih++ {
				for iw := max(b.left, 0); iw < min(b.right, in.W); iw++ {
					j := (i/out.numPixels()*in.H+ih)*in.W + iw
					if !maximum {
						f(i, j, 1/float32(b.count))
					} else if best < 0 || x[j] > x[best] {
						best = j
					}
				}
			}
			if maximum {
				f(i, best, 1)
			}
		}
	}
	return Function{
		Out: out,
		Forward: func(_ [][]float32, x, y []float32) {
			clear(y)
			terms(x, func(i, j int, share float32) { y[i] += float32(share * x[j]) })
		},
		Backward: func(_ [][]float32, x, _, gy, gx []float32, _ [][]float32) {
			terms(x, func(i, j int, share float32) { gx[j] += float32(share * gy[i]) })
		},
	}
}
