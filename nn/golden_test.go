package nn

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"convoy/internal/test/golden"
	"convoy/kernels"
)

// given is an operator that stands for a branch of a known output.
type given struct {
	shape Shape
	y, gy []float32 // NCHW
}

func (g *given) outShape() Shape { return g.shape }
func (g *given) traits() opTraits {
	return opTraits{acceptsStridedOutput: true, canAccumulateGradInput: true}
}

func (g *given) forward(r *runContext, _, y kernels.Maps) {
	kernels.NCHWToMaps(r.pool, r.numExamples, g.shape.C, g.shape.numPixels(), g.y, y)
}

func (g *given) backward(r *runContext, _, _, gy, _ kernels.Maps, _ bool) {
	kernels.MapsToNCHW(r.pool, r.numExamples, g.shape.C, g.shape.numPixels(), gy, g.gy)
}

func TestGoldenConcat(t *testing.T) {
	golden.Each(t, "concat_*", func(t *testing.T, c golden.Case) {
		var b concatBranchesOp
		for i := 0; c.Has(fmt.Sprintf("x%d", i)); i++ {
			name := fmt.Sprintf("x%d", i)
			d := c.Dims(name)
			s := Shape{d[1], d[2], d[3]}
			g := &given{s, c.F32(name), make([]float32, len(c.F32(name)))}
			b.branchChains = append(b.branchChains, &opChain{needsInputGrad: true, nodes: []*opNode{{op: g, layerSummaries: []*Info{{}}, traits: g.traits(), outShape: s}}})
			b.outputShape = Shape{b.outputShape.C + s.C, s.H, s.W}
		}
		r := runContext{pool: pool(t, 2), numExamples: c.Dims("y")[0]}
		turned := func(v []float32) kernels.Maps {
			m := kernels.Maps{V: make([]float32, len(v)), Pitch: b.outputShape.C}
			kernels.NCHWToMaps(r.pool, r.numExamples, b.outputShape.C, b.outputShape.numPixels(), v, m)
			return m
		}
		y := kernels.Maps{V: make([]float32, len(c.F32("y"))), Pitch: b.outputShape.C}
		b.forward(&r, kernels.Maps{}, y)
		b.backward(&r, kernels.Maps{}, y, turned(c.F32("gy")), kernels.Maps{}, false)
		if !sameBits(y.V, turned(c.F32("y")).V) {
			t.Error("the outputs are not joined")
		}
		for i, inner := range b.branchChains {
			c.Near(t, fmt.Sprintf("gx%d", i), inner.nodes[0].op.(*given).gy, 0)
		}
	})
}

func TestGoldenGlobalAvgPool(t *testing.T) {
	golden.Each(t, "gap_*", func(t *testing.T, c golden.Case) {
		d := c.Dims("x")
		s := Shape{d[1], d[2], d[3]}
		r, op := bound(t, GlobalAvgPool{}, s, true)
		r.numExamples = d[0]
		v := make([]float32, len(c.F32("x")))
		x := kernels.Maps{V: v, Pitch: s.C}
		kernels.NCHWToMaps(r.pool, r.numExamples, s.C, s.numPixels(), c.F32("x"), x)
		y := kernels.Maps{V: make([]float32, r.numExamples*s.C), Pitch: s.C}
		op.forward(r, x, y)
		c.Near(t, "y", y.V, 2e-6)
		op.backward(r, x, y, kernels.Maps{V: c.F32("gy"), Pitch: s.C}, x, false)
		gx := make([]float32, len(v))
		kernels.MapsToNCHW(r.pool, r.numExamples, s.C, s.numPixels(), x, gx)
		c.Near(t, "gx", gx, 2e-6)
	})
}

func TestGoldenNoticesChanges(t *testing.T) {
	golden.Notices(t, "TestGoldenConcat", "concat_*")
	golden.Notices(t, "TestGoldenGlobalAvgPool", "gap_*")
	golden.Notices(t, "TestGoldenBatchNorm", "batchnorm_*")
}

// compareLayer compares a layer's output and all its gradients with a case's.
func compareLayer(t *testing.T, c golden.Case, l Layer) {
	b, _ := bindInBranch(t, l, shapeOf(c), true)
	r, op := bound(t, l, shapeOf(c), true)
	r.microBatchOffsets = []int{0, 1, c.Dims("x")[0]}
	for i, p := range b.tensors {
		p.Name = strings.TrimPrefix(p.Name, ".") // the layer itself has no name
		b.tensors[i] = p
		copy(r.params[p.Offset:], c.F32("param."+p.Name))
	}
	y, gx := throughFrom(shapeOf(c), r, op, c.F32("x"), c.F32("gy"))
	c.Near(t, "y", y, 2e-6)
	c.Near(t, "gx", gx, 2e-6)
	for _, p := range b.tensors {
		got, want := r.grad.summedGrads[p.Offset:][:p.Len], c.F32("grad."+p.Name)
		if p.Name == "attention.key.bias" { // softmax cancels it, so its errors are measured against the queries' bias
			scale := slices.Max(c.F32("grad.attention.query.bias"))
			got, want = append(slices.Clone(got), scale), append(want, scale)
		}
		golden.Near(t, "grad."+p.Name, got, want, 1e-5)
	}
}
