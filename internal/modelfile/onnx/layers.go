package onnx

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"convoy/internal/job/outputs"
	"convoy/nn"
)

// defaultEpsilon is that of normalisations that give none.
const defaultEpsilon = 1e-5

// layer adds the nodes of any layer. It has the rules for layers that consist of others.
func (g *graph) layer(l nn.Layer, x value) value {
	if g.err != nil {
		return x
	}
	switch l := l.(type) {
	case nn.Chain, nn.Named, nn.Block:
		for _, inner := range outputs.Flatten(l) {
			x = g.layer(inner, x)
		}
		return x
	case nn.Inception:
		return g.layer(nn.Chain{l}.Initialised(nn.Init{}), x) // which spells out its branches
	case nn.Concat:
		return g.layer(l.Branches(), x)
	case nn.Branches:
		var ends []value
		for _, branch := range l {
			ends = append(ends, g.layer(branch, x))
		}
		return g.concat(ends...)
	case nn.Residual:
		y, as := g.layer(l.Layers, x), g.maps
		if y.layout == ofTokens {
			as = g.tokens
		}
		y = as(y)
		shortcut := as(g.layer(l.Shortcut, x))
		if len(l.Shortcut) > 0 { // OpenCV 4 fuses an Add of two convolutions, and is wrong once the batch size changes
			y = g.apply("Identity", y)
		}
		return g.apply("Add", y, shortcut.name)
	case nn.SqueezeExcite:
		x = g.maps(x)
		return g.apply("Mul", x, g.layer(nn.Chain{nn.GlobalAvgPool{}, l.Excitation(x.C)}, x).name)
	case nn.Gate:
		factors := g.maps(g.layer(l.Layers, x))
		return g.apply("Mul", g.maps(g.layer(l.Shortcut, x)), factors.name)
	case nn.DenseBlock:
		return g.grow(l.Layers, x)
	}
	x, done := g.onTokens(l, x)
	if done {
		return x
	}
	return g.single(l, x)
}

// grow adds the output of each member of a dense block to the channels of x.
func (g *graph) grow(l nn.Layer, x value) value {
	switch l := l.(type) {
	case nn.Named:
		return g.grow(l.Layer, x)
	case nn.Chain:
		for _, member := range l {
			x = g.grow(member, x)
		}
		return x
	}
	return g.concat(x, g.layer(l, x))
}

// single has the rules for layers that combine values.
func (g *graph) single(l nn.Layer, x value) value {
	switch l := l.(type) {
	case nn.Conv:
		return g.conv(l, x)
	case nn.Whiten:
		return g.conv(nn.Conv{Out: 2 * x.C * l.Kernel * l.Kernel, Kernel: l.Kernel, NoBias: true}, x)
	case nn.Linear:
		x = g.node("Gemm", g.vector(x), g.withBias(g.parameter(), l.NoBias), integer("transB", 1))
		x.C = l.Out
		return x
	case nn.StandardizedLinear:
		return g.standardizedLinear(l, x)
	case nn.MaxPool:
		return g.maxPool(l.Geometry(x.Shape), x)
	case nn.AvgPool:
		return g.avgPool(l.Geometry(x.Shape), x)
	case nn.AdaptiveAvgPool:
		return g.adaptivePool(l.Geometry(x.Shape), x)
	case nn.AdaptiveMaxPool:
		return g.adaptivePool(l.Geometry(x.Shape), x)
	case nn.Pad:
		return g.pad(l, x)
	case nn.GlobalAvgPool:
		x.H, x.W = 1, 1
		return g.apply("GlobalAveragePool", g.maps(x))
	case nn.Subsample:
		if l.Max {
			return g.affine(g.layer(nn.MaxPool{Kernel: 2}, x))
		}
		return g.affine(g.times(g.layer(nn.AvgPool{Kernel: 2}, x), 4))
	case nn.Flatten:
		return g.vector(x)
	case nn.Unflatten:
		return g.unflatten(l, x)
	case nn.Slice:
		return g.sliceChannels(l, x)
	case nn.ChannelShuffle:
		return g.shuffleChannels(l, x)
	case nn.Widen:
		before := (l.Out - x.C) / 2
		x = g.apply("Pad", g.layer(nn.MaxPool{Kernel: 1, Stride: l.Stride}, x), g.indices(0, before, 0, 0, 0, l.Out-x.C-before, 0, 0))
		x.C = l.Out
		return x
	case nn.BatchNorm:
		return g.batchNorm(l, x)
	case nn.GroupNorm:
		plain := []string{g.filled(l.Groups, 1), g.filled(l.Groups, 0)}
		x = g.node("InstanceNormalization", g.reshape(x, l.Groups, x.Len()/l.Groups), plain, number("epsilon", cmp.Or(l.Epsilon, defaultEpsilon)))
		return g.affine(g.reshape(x, x.C, x.H, x.W))
	case nn.LayerNorm:
		return g.layerNorm(l, g.maps(x))
	case nn.LayerScale:
		return g.apply("Mul", g.maps(x), g.parameter(x.C, 1, 1))
	case nn.LRN:
		return g.lrn(l, g.maps(x))
	case nn.RBF:
		return g.rbf(l, x)
	}
	return g.elementwise(l, x)
}

// elementwise has the rules for layers that take each value by itself.
func (g *graph) elementwise(l nn.Layer, x value) value {
	switch l := l.(type) {
	case nn.Dropout, nn.ChannelDropout, nn.StochasticDepth:
		return x
	case nn.ReLU:
		return g.apply("Relu", x)
	case nn.ReLU6:
		return g.apply("Clip", x, g.scalar(0), g.scalar(6))
	case nn.LeakyReLU:
		return g.node("LeakyRelu", x, nil, number("alpha", l.Slope))
	case nn.Sigmoid:
		return g.apply("Sigmoid", x)
	case nn.SiLU:
		return g.apply("Mul", g.apply("Sigmoid", x), x.name)
	case nn.HardSigmoid:
		// OpenCV 4 mistakes any Mul directly after this operator for a hard swish, regardless of its other
		// factor.
		return g.apply("Identity", g.node("HardSigmoid", x, nil, number("alpha", 1./6), number("beta", 0.5)))
	case nn.HardSwish:
		return g.apply("HardSwish", x)
	case nn.Tanh:
		return g.apply("Tanh", x)
	case nn.ScaledTanh:
		return g.times(g.apply("Tanh", g.times(x, 2./3)), 1.7159)
	case nn.GELU:
		return g.times(g.apply("Mul", x, g.apply("Add", g.erf(l, x), g.scalar(1)).name), 0.5)
	case nn.Offset:
		return g.apply("Add", x, g.scalar(l.Value))
	case nn.Multiply:
		return g.times(x, l.Factor)
	}
	g.err = fmt.Errorf("layer %v has no ONNX equivalent: export the network as safetensors", l)
	return x
}

// erf is erf(x/√2), or GELU's approximation of it.
func (g *graph) erf(l nn.GELU, x value) value {
	if !l.Tanh {
		return g.apply("Erf", g.apply("Div", x, g.scalar(math.Sqrt2)))
	}
	cube := g.times(g.apply("Pow", x, g.scalar(3)), 0.044715)
	return g.apply("Tanh", g.times(g.apply("Add", x, cube.name), math.Sqrt2/math.SqrtPi))
}

func (g *graph) times(x value, factor float32) value { return g.apply("Mul", x, g.scalar(factor)) }

// affine scales and shifts each channel by the next two tensors.
func (g *graph) affine(x value) value {
	x = g.apply("Mul", x, g.parameter(x.C, 1, 1))
	return g.apply("Add", x, g.parameter(x.C, 1, 1))
}

func (g *graph) concat(parts ...value) value {
	x, others := g.maps(parts[0]), []string{}
	for _, p := range parts[1:] {
		x.C, others = x.C+p.C, append(others, g.maps(p).name)
	}
	return g.node("Concat", x, others, integer("axis", 1))
}

// padded puts zeros around maps. An AveragePool needs it instead of its own pads, because OpenCV 4
// does not read count_include_pad.
func (g *graph) padded(x value, top, left, bottom, right int) value {
	if top+left+bottom+right == 0 {
		return x
	}
	x = g.apply("Pad", g.maps(x), g.indices(0, 0, top, left, 0, 0, bottom, right))
	x.H, x.W = x.H+top+bottom, x.W+left+right
	x.afterPad = true
	return x
}

func (g *graph) withBias(weights string, none bool) []string {
	if none {
		return []string{weights}
	}
	return []string{weights, g.parameter()}
}

func (g *graph) conv(l nn.Conv, x value) value {
	s := l.Geometry(x.Shape)
	out := nn.Shape{C: s.O, H: s.OutH(), W: s.OutW()}
	// OpenCV 4's depthwise 3×3 kernel assumes at least two rows and columns. With small images,
	// MobileNet has smaller feature maps.
	if s.KH == 3 && s.KW == 3 && cmp.Or(l.Groups, 1) == x.C && min(x.H, x.W) == 1 {
		x = g.padded(x, s.PadH, s.PadW, s.PadH, s.PadW)
		s.PadH, s.PadW = 0, 0
	}
	attributes := append([]message{integer("group", cmp.Or(l.Groups, 1))}, sliding(s.KH, s.KW, s.StrideH, s.StrideW, s.PadH, s.PadW, s.PadH, s.PadW)...)
	if s.Dilated() {
		attributes = append(attributes, integers("dilations", max(s.DilationH, 1), max(s.DilationW, 1)))
	}
	tensors := g.withBias(g.kernels(l, x.C, s.KH, s.KW), l.NoBias)
	x = g.node("Conv", g.maps(x), tensors, attributes...)
	x.Shape, x.afterPad = out, false
	return x
}

// kernels stores the weights of a convolution. Those that its table leaves out are zeros.
func (g *graph) kernels(l nn.Conv, in, kh, kw int) string {
	if l.Table == nil {
		return g.parameter(l.Out, in/cmp.Or(l.Groups, 1), kh, kw)
	}
	t, connected := g.next()
	area := kh * kw
	all := make([]float32, l.Out*in*area)
	var used [][]float32
	for i := range l.Out * in {
		if l.Table[i%in][i/in] == 'X' {
			kernel := all[i*area:][:area]
			copy(kernel, connected[len(used)*area:])
			used = append(used, kernel)
		}
	}
	name := g.weights(t.Name, all, l.Out, in, kh, kw)
	if g.from != nil {
		copy(connected, slices.Concat(used...))
	}
	return name
}

func (g *graph) batchNorm(l nn.BatchNorm, x value) value {
	var tensors []string // scale, shift, mean, variance
	if l.NoScale {
		tensors = append(tensors, g.filled(x.C, 1))
	}
	for len(tensors) < 4 {
		tensors = append(tensors, g.parameter())
	}
	return g.node("BatchNormalization", x, tensors, number("epsilon", cmp.Or(l.Epsilon, defaultEpsilon)))
}

// layerNorm puts the channels last, because ONNX's operator normalises the last axes.
func (g *graph) layerNorm(l nn.LayerNorm, x value) value {
	return g.transpose(g.normaliseLast(l, g.transpose(x, 0, 2, 3, 1), 3), 0, 3, 1, 2)
}

// normaliseLast is layerNorm for channels that are last already, on that axis.
func (g *graph) normaliseLast(l nn.LayerNorm, x value, axis int) value {
	return g.node("LayerNormalization", x, []string{g.parameter(), g.parameter()}, integer("axis", axis), number("epsilon", cmp.Or(l.Epsilon, defaultEpsilon)))
}

// lrn uses ONNX's operator where runtimes accept it. For even sizes its window is not PyTorch's.
func (g *graph) lrn(l nn.LRN, x value) value {
	if l.Size%2 == 1 && l.Alpha > 0 && l.Beta > 0 {
		return g.node("LRN", x, nil, integer("size", l.Size), number("alpha", l.Alpha), number("beta", l.Beta), number("bias", l.K))
	}
	squares := g.reshape(g.apply("Mul", x, x.name), 1, x.C, x.H*x.W)
	squares.Shape = nn.Shape{C: 1, H: x.C, W: x.H * x.W}
	squares = g.unfused(g.padded(squares, l.Size/2, 0, (l.Size-1)/2, 0))
	means := g.node("AveragePool", squares, nil, integers("kernel_shape", l.Size, 1))
	base := g.apply("Add", g.times(g.reshape(means, x.C, x.H, x.W), l.Alpha), g.scalar(l.K))
	return g.apply("Div", x, g.apply("Pow", base, g.scalar(l.Beta)).name)
}

// rbf negates the penalties, so that the greatest output is the answer as with logits.
func (g *graph) rbf(l nn.RBF, x value) value {
	codes := slices.Concat(l.Codes...)
	if l.Trainable {
		_, codes = g.next()
	}
	d := g.apply("Sub", g.reshape(x, 1, x.C), g.weights(g.name(codesName), codes, l.Out, x.C))
	d.C, d.layout = l.Out, ofVector
	return g.apply("Neg", g.node("ReduceSumSquare", d, nil, integers("axes", 2), integer("keepdims", 0)))
}
