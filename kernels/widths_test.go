package kernels

import (
	"slices"
	"testing"

	"convoy/kernels/internal/test/kerneltest"
)

// onWindows runs the operations that end in partial vectors, on windows of c channels with gap other
// channels between their pixels. It returns all results, and checks that the gaps keep their values.
func onWindows(t *testing.T, p *Pool, c, gap int) (results []float32) {
	const side, pixels = 3, 3 * 3
	random, cuts := kerneltest.Noise(c), []int{0, 1}
	window := func() Maps {
		m := Maps{slices.Repeat([]float32{-7}, pixels*(c+gap)), c + gap}
		CopyMaps(p, pixels, c, Maps{random.Floats(pixels * c), c}, m)
		return m
	}
	x := window()
	check := func(op string, write func(y Maps)) {
		y := window()
		write(y)
		results = append(results, y.floats(pixels, c)...)
		for i, v := range y.V {
			if i%y.Pitch >= c && v != -7 {
				t.Fatalf("%s of %d channels wrote %v to channel %d", op, c, v, i%y.Pitch)
			}
		}
	}
	check("sum", func(y Maps) { AddMaps(p, pixels, c, x, y) })
	check("tanh", func(y Maps) { TanhForward(p, pixels, c, x, y) })

	n, silu := NewNormalisation(Norm{C: c, Pixels: pixels, Epsilon: 1e-5}), FusedActivation{Kind: FusedSiLU}
	check("normalisation", func(y Maps) { n.Forward(p, cuts, nil, random.Floats(c), silu, x, Maps{}, y) })
	check("normalisation backward", func(g Maps) { n.Backward(p, silu, x, Maps{}, g, g, false) })

	for stride := 1; stride <= 2; stride++ {
		s := Pool2D{C: c, H: side, W: side, KH: 2, KW: 2, StrideH: stride, StrideW: stride}
		arg := make([]uint8, s.ArgBytes())
		check("max pooling", func(y Maps) { MaxPoolForward(p, s, 1, x, y, arg) })
		check("max pooling backward", func(gx Maps) { MaxPoolBackward(p, s, 1, x, arg, gx, true) })
		check("average pooling backward", func(gx Maps) { AvgPoolBackward(p, s, 1, x, gx, false) })
	}
	if c > 1 {
		d := NewConvolution(depthwiseConv(c, side, side, 3, 1, 1), false)
		d.Pack(p, random.Floats(9*c), true)
		check("depthwise", func(y Maps) { d.Forward(p, 1, Maps{x.floats(pixels, c), c}, nil, true, y) })
		check("depthwise backward", func(gx Maps) { d.BackwardData(p, 1, x, gx, true) })
	}
	return results
}

func TestEachPartialVector(t *testing.T) {
	p, want := newPool(t, 1), make([][]float32, 19)
	for i := range want {
		want[i] = onWindows(t, p, 1+i, 0)
	}
	kerneltest.EachISA(t, func(t *testing.T) {
		for i := range want {
			kerneltest.AssertSameBits(t, name(1+i), onWindows(t, p, 1+i, 2), want[i])
		}
	})
}
