package onnx

import (
	"slices"

	"convoy/kernels"
	"convoy/nn"
)

// This file has the rules for pooling and padding. They avoid ceil_mode, whose last window differs between
// runtimes, and the modes of Pad that OpenCV 4 or the opset lacks.

// The axes of maps.
const rowAxis, columnAxis = 2, 3

// side returns the height or the width of x.
func (x *value) side(axis int) *int {
	if axis == rowAxis {
		return &x.H
	}
	return &x.W
}

// sliding returns the attributes of windows. The pads are top, left, bottom and right.
func sliding(kh, kw, strideH, strideW int, pads ...int) []message {
	return []message{integers("kernel_shape", kh, kw), integers("strides", strideH, strideW), integers("pads", pads...)}
}

// endPads returns the padding below and on the right that makes the last windows whole.
func endPads(s kernels.Pool2D) (bottom, right int) {
	return max(s.PadH, (s.OutH()-1)*s.StrideH+s.KH-s.PadH-s.H), max(s.PadW, (s.OutW()-1)*s.StrideW+s.KW-s.PadW-s.W)
}

// unfused returns the input of a pooling. Older versions of ONNX Runtime merge a Pad into the pooling, which then
// ignores the zeros, or rejects their number. A Reshape prevents that and copies nothing; an Identity is removed.
func (g *graph) unfused(x value) value {
	x = g.maps(x)
	if x.afterPad {
		x = g.reshape(x, x.C, x.H, x.W)
		x.afterPad = false
	}
	return x
}

func (g *graph) maxPool(s kernels.Pool2D, x value) value {
	bottom, right := endPads(s)
	x = g.node("MaxPool", g.unfused(x), nil, sliding(s.KH, s.KW, s.StrideH, s.StrideW, s.PadH, s.PadW, bottom, right)...)
	x.H, x.W = s.OutH(), s.OutW()
	return x
}

// avgPool takes the means of whole windows, and then corrects the windows that have another divisor.
func (g *graph) avgPool(s kernels.Pool2D, x value) value {
	bottom, right := endPads(s)
	x = g.node("AveragePool", g.unfused(g.padded(x, s.PadH, s.PadW, bottom, right)), nil, sliding(s.KH, s.KW, s.StrideH, s.StrideW, 0, 0, 0, 0)...)
	x.H, x.W = s.OutH(), s.OutW()
	factors := make([]float32, x.H*x.W)
	for i := range factors {
		factors[i] = float32(s.KH*s.KW) / float32(s.Count(i/x.W, i%x.W))
	}
	if slices.Max(factors) == 1 {
		return x
	}
	return g.apply("Mul", x, g.store(g.name("factors"), factors, 1, 1, x.H, x.W))
}

// adaptivePool pools irregular windows one by one, first along the rows and then along the columns.
func (g *graph) adaptivePool(s kernels.AdaptivePool2D, x value) value {
	pool := g.avgPool
	if s.Max {
		pool = g.maxPool
	}
	if regular, ok := s.Regular(); ok {
		return pool(regular, x)
	}
	along := func(x value, axis, outputs int) value {
		var parts []value
		for i := range outputs {
			low, high := kernels.AdaptiveWindow(i, *x.side(axis), outputs)
			part, kernel := g.lines(x, axis, low, high), nn.Sides{H: high - low, W: 1}
			if axis == columnAxis {
				kernel = nn.Sides{H: 1, W: high - low}
			}
			if high-low > 1 {
				part = pool(nn.MaxPool{KernelHW: kernel}.Geometry(part.Shape), part)
			}
			parts = append(parts, part)
		}
		return g.joinLines(axis, parts)
	}
	return along(along(g.maps(x), rowAxis, s.OutH), columnAxis, s.OutW)
}

func (g *graph) pad(l nn.Pad, x value) value {
	crop := func(x value) value {
		x = g.lines(x, rowAxis, max(-l.Top, 0), x.H+min(l.Bottom, 0))
		return g.lines(x, columnAxis, max(-l.Left, 0), x.W+min(l.Right, 0))
	}
	x = g.maps(x)
	top, bottom, left, right := max(l.Top, 0), max(l.Bottom, 0), max(l.Left, 0), max(l.Right, 0)
	extend := func(x value) value {
		return g.extended(g.extended(x, l.Mode, rowAxis, top, bottom), l.Mode, columnAxis, left, right)
	}
	switch l.Mode {
	case nn.PadZeros:
		return g.padded(crop(x), top, left, bottom, right)
	case nn.PadReflect: // it may reflect pixels that are cropped
		return crop(extend(x))
	}
	return extend(crop(x))
}

// extended puts copies of its own rows or columns before and after x.
func (g *graph) extended(x value, mode nn.PadMode, axis, before, after int) value {
	size := *x.side(axis)
	line := func(i int) value {
		switch mode {
		case nn.PadReflect:
			i = min(max(i, -i), 2*(size-1)-i)
		case nn.PadCircular:
			i = (i + size) % size
		default:
			i = min(max(i, 0), size-1)
		}
		return g.lines(x, axis, i, i+1)
	}
	var parts []value
	for i := range before {
		parts = append(parts, line(i-before))
	}
	parts = append(parts, x)
	for i := range after {
		parts = append(parts, line(size+i))
	}
	return g.joinLines(axis, parts)
}

// lines returns the rows or columns [low, high) of maps.
func (g *graph) lines(x value, axis, low, high int) value {
	if high-low == *x.side(axis) {
		return x
	}
	*x.side(axis) = high - low
	return g.apply("Slice", x, g.indices(low), g.indices(high), g.indices(axis))
}

// joinLines concatenates the rows or columns of maps.
func (g *graph) joinLines(axis int, parts []value) value {
	x := parts[0]
	if len(parts) == 1 {
		return x
	}
	var others []string
	for _, p := range parts[1:] {
		*x.side(axis) += *p.side(axis)
		others = append(others, p.name)
	}
	return g.node("Concat", x, others, integer("axis", axis))
}
