package onnx

import (
	"cmp"
	"math"

	"convoy/kernels"
	"convoy/nn"
)

// This file has the rules for a transformer. Its tokens stay [batch][tokens][C] from one layer to
// the next, because runtimes fuse the operators of a transformer only in that layout.

// onTokens adds the nodes of a layer that makes tokens, or that can take them as they are.
func (g *graph) onTokens(l nn.Layer, x value) (_ value, ok bool) {
	switch l := l.(type) {
	case nn.PositionEmbedding:
		return g.positions(l, x), true
	case nn.Attention:
		return g.attention(l, g.tokens(x)), true
	case nn.TokenPool:
		return g.tokenPool(g.tokens(x)), true
	}
	if x.layout != ofTokens {
		return x, false
	}
	switch l := l.(type) {
	case nn.Conv:
		if l.Geometry(x.Shape).Pointwise() && l.Groups <= 1 && l.Table == nil {
			return g.dense(x, l.Out, l.NoBias), true
		}
	case nn.LayerNorm:
		return g.normaliseLast(l, x, 2), true
	case nn.LayerScale:
		return g.apply("Mul", x, g.parameter()), true
	case nn.GELU, nn.Dropout, nn.StochasticDepth:
		return g.elementwise(l, x), true
	}
	return g.maps(x), false
}

// tokens returns x as [batch][H·W][C].
func (g *graph) tokens(x value) value {
	if x.layout == ofTokens {
		return x
	}
	x = g.transpose(g.reshape(x, x.C, x.H*x.W), 0, 2, 1)
	x.layout = ofTokens
	return x
}

// dense is a fully connected layer for each token. Runtimes transpose the weights as they load them.
func (g *graph) dense(x value, out int, noBias bool) value {
	x = g.apply("MatMul", x, g.transpose(value{name: g.parameter(out, x.C)}, 1, 0).name)
	x.C = out
	if noBias {
		return x
	}
	return g.apply("Add", x, g.parameter())
}

func (g *graph) attention(l nn.Attention, x value) value {
	n, width := x.H*x.W, x.C/l.Heads
	heads := func(perm ...int) value {
		return g.transpose(g.reshape(g.dense(x, x.C, false), n, l.Heads, width), perm...)
	}
	queries, keys, values := heads(0, 2, 1, 3), heads(0, 2, 3, 1), heads(0, 2, 1, 3)
	scores := g.times(g.apply("MatMul", queries, keys.name), float32(1/math.Sqrt(float64(width))))
	mixed := g.apply("MatMul", g.node("Softmax", scores, nil, integer("axis", 3)), values.name)
	y := g.reshape(g.transpose(mixed, 0, 2, 1, 3), n, x.C)
	y.layout = ofTokens
	return g.dense(y, x.C, false)
}

// positions puts a token of zeros first, and adds the layer's output for an input of zeros. So the
// file needs no bicubic Resize, which OpenCV 4 lacks.
func (g *graph) positions(l nn.PositionEmbedding, x value) value {
	net, err := nn.Build(nn.Chain{l, nn.Flatten{}}, x.Shape, nn.Options{})
	if err != nil {
		g.err = cmp.Or(g.err, err)
		return x
	}
	params := make([]float32, net.NumParams())
	for _, to := range net.Tensors() {
		t, values := g.next()
		// Only File.Params reads the tensor. ONNX Runtime warns of one that no node takes.
		g.apply("Identity", value{name: g.weights(t.Name, values, t.Dims...)})
		copy(params[to.Offset:], values)
	}
	n, added := x.H*x.W, make([]float32, net.Classes())
	net.NewPass(kernels.NewPool(1)).Examine(params, make([]float32, x.Len()), nil, nil, added)
	x = g.reshape(x, x.C, 1, n)
	x.H, x.W = 1, n
	x = g.padded(x, 0, 1, 0, 0)
	return g.tokens(g.apply("Add", x, g.store(g.name("positions"), added, 1, x.C, 1, x.W)))
}

func (g *graph) tokenPool(x value) value {
	between := func(first, end int) value { return g.apply("Slice", x, g.indices(first), g.indices(end), g.indices(1)) }
	mean := g.node("ReduceMean", between(1, x.H*x.W), nil, integers("axes", 1))
	y := g.apply("Flatten", g.node("Concat", between(0, 1), []string{mean.name}, integer("axis", 2)))
	y.Shape, y.layout = nn.Shape{C: 2 * x.C, H: 1, W: 1}, ofVector
	return y
}
