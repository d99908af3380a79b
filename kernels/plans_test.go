package kernels

import (
	"testing"

	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/kernels/internal/test/kerneltest"
)

// Plans allocate in their first step alone.
func TestPlansAllocateNothing(t *testing.T) {
	skip.Under(t, skip.Emulation, "memory is allocated alike everywhere")
	p := newPool(t, 2)
	for _, s := range []Conv{
		squareConv(3, 9, 20, 3, 2, 1),
		squareConv(16, 6, 33, 1, 1, 0),
		squareConv(5, 6, 40, 5, 1, 2),
		squareConv(2, 30, 2, 5, 1, 2),
		{C: 10, H: 6, W: 6, O: 34, KH: 3, KW: 3, StrideH: 1, StrideW: 1, Groups: 2},
		{C: 20, H: 6, W: 6, O: 20, KH: 3, KW: 3, StrideH: 2, StrideW: 2, Groups: 20},
	} {
		checkPlanAllocations(t, p, s, NewConvolution(s, true))
	}
	for _, batches := range []bool{false, true} {
		s := squareConv(16, 9, 33, 3, 1, 1)
		checkPlanAllocations(t, p, s, newWinogradPlan(s, batches, batches))
	}
	for _, s := range []Linear{{40, 30}, {1024, 70}} {
		const n = 9
		l := NewFullyConnected(s)
		z := kerneltest.Noise(1)
		x, y, w, b := z.Floats(n*s.I), z.Floats(n*s.O), z.Floats(s.Weights()), z.Floats(s.O)
		gx, gw, gb := kerneltest.NaNBuffer(n*s.I), kerneltest.NaNBuffer(len(w)), kerneltest.NaNBuffer(s.O)
		cuts, absent := []int{0, 2, 4, 6, n}, []int{0, 2, 2, 6, n}
		checkAllocations(t, name(s), func() {
			l.Pack(p, w)
			l.Forward(p, n, x, w, b, true, y)
			l.BackwardData(p, n, y, w, gx)
			l.BackwardWeights(p, x, y, cuts, gw, gb)
			l.BackwardWeights(p, x, y, absent, gw, gb)
		})
	}
}

func checkAllocations(t *testing.T, name string, step func()) {
	t.Helper()
	if n := testenv.SteadyAllocs(step); n > 0 {
		t.Errorf("%s: %g allocations a step", name, n)
	}
}

func TestPlansRefuseWhatDoesNotFit(t *testing.T) {
	p := newPool(t, 1)
	f := func(n int) []float32 { return make([]float32, n) }
	s := squareConv(2, 5, 3, 3, 1, 1)
	m := func(n, c int) Maps { return Maps{f(n), c} }
	c := NewConvolution(s, true)
	kerneltest.MustPanic(t, "bad shape", func() { NewConvolution(Conv{}, true) })
	kerneltest.MustPanic(t, "short w", func() { c.Pack(p, f(s.Weights()-1), true) })
	c.Pack(p, f(s.Weights()), true)
	kerneltest.MustPanic(t, "short x", func() { c.Forward(p, 1, m(s.In()-1, 2), nil, false, m(s.Out(), 3)) })
	kerneltest.MustPanic(t, "window of x", func() { c.Forward(p, 1, m(2*s.In(), 4), nil, false, m(s.Out(), 3)) })
	kerneltest.MustPanic(t, "short b", func() { c.Forward(p, 1, m(s.In(), 2), f(2), false, m(s.Out(), 3)) })
	kerneltest.MustPanic(t, "short y", func() { c.Forward(p, 1, m(s.In(), 2), nil, false, m(s.Out()-1, 3)) })
	kerneltest.MustPanic(t, "narrow gy", func() { c.BackwardData(p, 1, m(s.Out(), 2), m(s.In(), 2), false) })
	kerneltest.MustPanic(t, "short gx", func() { c.BackwardData(p, 1, m(s.Out(), 3), m(1, 2), false) })
	kerneltest.MustPanic(t, "short gw", func() { c.BackwardWeights(p, m(s.In(), 2), m(s.Out(), 3), []int{0, 1}, f(1), nil) })
	kerneltest.MustPanic(t, "short gb", func() { c.BackwardWeights(p, m(s.In(), 2), m(s.Out(), 3), []int{0, 1}, f(s.Weights()), f(1)) })
	for name, cuts := range map[string][]int{
		"no cuts": nil, "one cut": {0}, "three micro-batches": {0, 1, 2, 2}, "backwards": {0, 3, 2}, "late": {1, 2}, "no example": {0, 0},
	} {
		kerneltest.MustPanic(t, name, func() { c.BackwardWeights(p, m(2*s.In(), 2), m(2*s.Out(), 3), cuts, f(s.Weights()), nil) })
	}

	l := NewFullyConnected(Linear{4, 3})
	kerneltest.MustPanic(t, "bad layer", func() { NewFullyConnected(Linear{}) })
	kerneltest.MustPanic(t, "short input", func() { l.Forward(p, 1, f(3), f(12), nil, false, f(3)) })
	kerneltest.MustPanic(t, "short weights", func() { l.Pack(p, f(11)) })
	kerneltest.MustPanic(t, "short weights", func() { l.Forward(p, 1, f(4), f(11), nil, false, f(3)) })
	kerneltest.MustPanic(t, "short bias", func() { l.Forward(p, 1, f(4), f(12), f(2), false, f(3)) })
	kerneltest.MustPanic(t, "long output", func() { l.Forward(p, 1, f(4), f(12), nil, false, f(4)) })
	kerneltest.MustPanic(t, "short gradient", func() { l.BackwardData(p, 1, f(2), f(12), f(4)) })
	kerneltest.MustPanic(t, "short input gradient", func() { l.BackwardData(p, 1, f(3), f(12), f(3)) })
	kerneltest.MustPanic(t, "short weight gradient", func() { l.BackwardWeights(p, f(4), f(3), []int{0, 1}, f(11), nil) })
}

func TestShapes(t *testing.T) {
	good := squareConv(3, 9, 5, 3, 2, 1)
	for _, change := range []func(*Conv){
		func(s *Conv) { s.C = 0 },
		func(s *Conv) { s.KW = 0 },
		func(s *Conv) { s.StrideH = 0 },
		func(s *Conv) { s.PadW = -1 },
		func(s *Conv) { s.KH = 15 },
		func(s *Conv) { s.DilationW = -1 },
		func(s *Conv) { s.ExtraH = 1 }, // only for depthwise layers
		func(s *Conv) { s.O = 1 << 31 },
		func(s *Conv) { s.Groups = 3 }, // divides the channels alone
		func(s *Conv) { s.Groups = 5 },
		func(s *Conv) { s.Groups = -1 },
		func(s *Conv) { s.C = 1 << 24 },
	} {
		bad := good
		change(&bad)
		if bad.Check() == nil {
			t.Errorf("%+v: no error", bad)
		}
	}
	for _, bad := range []Linear{{}, {1, 0}, {1 << 16, 1 << 16}} {
		if bad.Check() == nil {
			t.Errorf("%+v: no error", bad)
		}
	}
	if err := (Linear{4096, 4096}).Check(); err != nil {
		t.Error(err)
	}
}

// checkPlanAllocations checks the three directions of plan.
func checkPlanAllocations(t *testing.T, p *Pool, s Conv, c *Convolution) {
	t.Helper()
	const n = 8
	z := kerneltest.Noise(1)
	x, y := Maps{z.Floats(n * s.In()), s.C}, Maps{z.Floats(n * s.Out()), s.O}
	w, b, cuts := z.Floats(s.Weights()), z.Floats(s.O), []int{0, 2, 4, 6, 8}
	gx, gw, gb := Maps{kerneltest.NaNBuffer(n * s.In()), s.C}, kerneltest.NaNBuffer(len(w)), kerneltest.NaNBuffer(s.O)
	checkAllocations(t, name(s), func() {
		c.Pack(p, w, true)
		c.Forward(p, n, x, b, true, y)
		c.BackwardData(p, n, y, gx, false)
		c.BackwardWeights(p, x, y, cuts, gw, gb)
	})
}
