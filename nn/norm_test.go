package nn

import (
	"math"
	"slices"
	"testing"

	"convoy/internal/test/golden"
	"convoy/kernels"
)

// through runs an operator that keeps the shape on images [N][C][H][W]. Without gy it evaluates.
func through(r *runContext, op branch, x, gy []float32) (y, gx []float32) {
	return throughFrom(op.outShape(), r, op, x, gy)
}

// throughFrom is through for inputs of any shape. If the operator keeps it, gx replaces gy.
func throughFrom(from Shape, r *runContext, op branch, x, gy []float32) (y, gx []float32) {
	to := op.outShape()
	r.numExamples, r.training = len(x)/from.Len(), gy != nil
	maps := func(s Shape, images []float32) kernels.Maps {
		m := r.mapsInBuffer(new([]float32), s)
		kernels.NCHWToMaps(r.pool, r.numExamples, s.C, s.numPixels(), images, m)
		return m
	}
	y = slices.Repeat([]float32{1e9}, r.numExamples*to.Len())
	in, out := maps(from, x), maps(to, y)
	op.prepareWeights(r)
	op.forward(r, in, out)
	kernels.MapsToNCHW(r.pool, r.numExamples, to.C, to.numPixels(), out, y)
	if !r.training {
		return y, nil
	}
	above := maps(to, gy)
	below := above
	if t := op.traits(); from != to || !t.canOverwriteGradOutput && !t.canRunInPlace {
		below = maps(from, x)
	}
	op.backward(r, in, out, above, below, false)
	gx = make([]float32, len(x))
	kernels.MapsToNCHW(r.pool, r.numExamples, from.C, from.numPixels(), below, gx)
	return y, gx
}

func shapeOf(c golden.Case) Shape {
	d := c.Dims("x")
	return Shape{d[1], d[2], d[3]}
}

func TestGoldenBatchNorm(t *testing.T) {
	golden.Each(t, "batchnorm_*", func(t *testing.T, c golden.Case) {
		momentum := float32(c.Float("momentum"))
		r, op := bound(t, BatchNorm{Epsilon: float32(c.Float("eps")), Momentum: momentum}, shapeOf(c), true)
		r.microBatchOffsets, r.params = c.Ints("cuts"), slices.Concat(c.F32("weight"), c.F32("bias"), c.F32("running_mean0"), c.F32("running_var0"))
		y, gx := through(r, op, c.F32("x"), c.F32("gy"))
		n := op.operator.(*batchNormOp)
		c.Near(t, "y", y, 2e-6)
		c.Near(t, "gx", gx, 1e-5)
		c.Near(t, "gweight", n.scale.slice(r.grad.summedGrads), 1e-5)
		c.Near(t, "gbias", n.shift.slice(r.grad.summedGrads), 1e-5)
		for i := n.runningMean.start; i < n.runningVar.end; i++ {
			r.params[i] += float32(momentum * (r.grad.summedGrads[i]/float32(r.numExamples) - r.params[i]))
		}
		c.Near(t, "running_mean1", n.runningMean.slice(r.params), 2e-6)
		c.Near(t, "running_var1", n.runningVar.slice(r.params), 2e-6)
		y, _ = through(r, op, c.F32("x"), nil)
		c.Near(t, "y_eval", y, 2e-6)
	})
}

func TestGoldenFusedActivations(t *testing.T) {
	for name, l := range map[string]Layer{"gelu": GELU{}, "gelu_tanh": GELU{Tanh: true}, "silu": SiLU{}, "leaky_relu": LeakyReLU{Slope: 0.1}} {
		golden.Each(t, "act_"+name, func(t *testing.T, c golden.Case) {
			r, op := bound(t, l, shapeOf(c), true)
			y, gx := through(r, op, c.F32("x"), c.F32("gy"))
			c.Near(t, "y", y, 2e-6)
			c.Near(t, "gx", gx, 2e-6)
		})
	}
}

func TestGroupNormFollowsItsDefinition(t *testing.T) {
	in := Shape{6, 5, 3}
	r, op := bound(t, GroupNorm{Groups: 3}, in, true)
	x := uniform(4*in.Len(), 5)
	for i := range x {
		x[i] += float32(i / in.numPixels()) // each channel has another mean
	}
	var want []float32
	for group := range slices.Chunk(x, in.Len()/3) {
		var mean, square float64
		for _, v := range group {
			mean, square = mean+float64(v)/float64(len(group)), square+float64(v)*float64(v)/float64(len(group))
		}
		for _, v := range group {
			c := len(want) / in.numPixels() % in.C
			want = append(want, float32((float64(v)-mean)/math.Sqrt(square-mean*mean+1e-5))*r.params[c]+r.params[in.C+c])
		}
	}
	y, _ := through(r, op, x, nil)
	golden.Near(t, "y", y, want, 2e-6)
}
