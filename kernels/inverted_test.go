package kernels

import (
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"testing"

	"convoy/internal/test/skip"
	"convoy/kernels/internal/norm"
	"convoy/kernels/internal/test/kerneltest"
)

// An invertedCase is a block of an input c×h×w.
type invertedCase struct {
	c, h, w                  int
	first, firstStride       int // the expansion's kernel, or 0 if there is none
	mid, kernel, stride, out int // out is 0 if there is no projection
	inner, last              FusedKind
	sums                     bool
}

func (c invertedCase) stages() []Stage {
	var stages []Stage
	s := Conv{O: c.c, H: c.h, W: c.w, KH: 1, KW: 1, StrideH: 1, StrideW: 1}
	add := func(out, kernel, stride, groups int, kind FusedKind) {
		s = Conv{
			C: s.O, H: s.OutH(), W: s.OutW(), O: out, KH: kernel, KW: kernel,
			StrideH: stride, StrideW: stride, PadH: kernel / 2, PadW: kernel / 2, Groups: groups, NoBias: true,
		}
		stages = append(stages, Stage{s, FusedActivation{kind, 0.1}})
	}
	if c.first > 0 {
		add(c.mid, c.first, c.firstStride, 0, c.inner)
	}
	add(c.mid, c.kernel, c.stride, c.mid, c.inner)
	if c.out > 0 {
		add(c.out, 1, 1, 0, c.last)
	}
	return stages
}

// checkInverted compares a block with its layers, one after the other.
func checkInverted(t *testing.T, c invertedCase, n int, seed uint32, threads ...int) {
	z, stages, alone := kerneltest.Noise(seed), c.stages(), newPool(t, 1)
	x := maps(z.Floats, n*c.h*c.w, c.c, int(seed%2*3))
	var layers []layer
	var before Maps
	want := x
	for i, s := range stages {
		l, in, shortcut := newLayer(&z, s.Conv, s.Activation.Kind), want, Maps{}
		pixels, extra := n*s.OutH()*s.OutW(), 0
		if i == 0 && s.KH > 1 {
			in = Maps{Floats(n * s.In()), s.C}
			CopyMaps(alone, n*s.H*s.W, s.C, x, in)
		}
		if i == len(stages)-1 {
			extra = int(seed % 3)
			if c.sums {
				shortcut = x
			}
		}
		before = maps(z.Floats, pixels, s.O, extra)
		want = before.clone()
		if kind := s.Activation.Kind; shortcut.V == nil && kind <= FusedReLU {
			l.plan(alone).Forward(alone, n, in, l.b, kind == FusedReLU, want)
		} else {
			l.inTwoPasses(alone, n, in, shortcut, want)
		}
		layers = append(layers, l)
	}
	kerneltest.EachISA(t, func(t *testing.T) {
		r := NewInvertedResidual(stages, c.sums)
		for i, l := range layers {
			r.Pack(alone, i, l.w, l.b)
		}
		for _, k := range threads {
			got := before.clone()
			r.Forward(newPool(t, k), n, x, x, got)
			kerneltest.AssertSameBits(t, name(c), got.V, want.V)
		}
	})
}

func TestInvertedResidual(t *testing.T) {
	for i, c := range []invertedCase{
		{3, 1, 1, 1, 1, 2, 3, 1, 3, FusedReLU6, FusedIdentity, true},
		{4, 5, 9, 1, 1, 24, 3, 1, 4, FusedReLU6, FusedIdentity, true},
		{5, 7, 15, 1, 1, 18, 3, 2, 17, FusedReLU, FusedIdentity, false},
		{3, 6, 8, 1, 1, 7, 5, 1, 3, FusedSiLU, FusedReLU, true},
		{2, 8, 5, 1, 1, 33, 5, 2, 2, FusedLeaky, FusedReLU6, false},
		{3, 9, 12, 3, 2, 8, 3, 1, 5, FusedReLU6, FusedIdentity, false},
		{2, 7, 4, 1, 2, 5, 3, 2, 2, FusedIdentity, FusedReLU, false},
		{19, 4, 3, 0, 0, 19, 3, 1, 19, FusedReLU6, FusedIdentity, true},
		{6, 2, 16, 0, 0, 6, 3, 2, 1, FusedGELU, FusedIdentity, false},
		{2, 2, 2, 1, 1, 270, 3, 1, 2, FusedReLU6, FusedIdentity, true},
		{260, 1, 2, 1, 1, 20, 3, 2, 3, FusedReLU6, FusedIdentity, false},
		{2, 37, 1, 1, 1, 3, 5, 1, 2, FusedReLU6, FusedIdentity, true}, // several steps
		{24, 3, 5, 1, 1, 2, 3, 1, 24, FusedReLU6, FusedReLU6, true},   // tiles of halves
		{2, 67, 2, 3, 1, 3, 3, 2, 2, FusedReLU, FusedIdentity, false},
		{3, 6, 5, 1, 1, 72, 3, 2, 0, FusedHardSwish, FusedIdentity, false},
		{2, 5, 9, 3, 2, 32, 5, 1, 0, FusedSiLU, FusedIdentity, false},
		{20, 1, 2, 1, 1, 200, 3, 1, 0, FusedReLU, FusedIdentity, false},
		{20, 2, 1, 1, 1, 208, 3, 1, 0, FusedReLU6, FusedIdentity, false},
	} {
		checkInverted(t, c, 1+i%2, uint32(i), 1, 3)
	}
}

// Every width of a tile, with sizes, channels and threads by chance.
func TestInvertedResidualsByChance(t *testing.T) {
	skip.Long(t)
	r := rand.New(rand.NewPCG(1, 2))
	for i := range 4 * 16 {
		c := invertedCase{
			c: 2 + r.IntN(24), h: 1 + r.IntN(9), w: 1 + i/4, first: []int{0, 1, 1, 1, 3}[r.IntN(5)], firstStride: 1,
			mid: 2 + r.IntN(100), kernel: 3 + i%2*2, stride: 1 + i/2%2, out: 1 + r.IntN(40),
			inner: FusedKind(r.IntN(norm.NumActivationKinds)), last: FusedKind(r.IntN(3)),
		}
		if c.first == 0 {
			c.c = c.mid
		}
		if c.sums = c.stride == 1 && r.IntN(2) == 0; c.sums {
			c.out = c.c
		} else if c.first > 0 && r.IntN(3) == 0 {
			c.out = 0
		}
		checkInverted(t, c, 1+r.IntN(2), uint32(i), 1+r.IntN(5))
	}
}

// With many weights, a job takes only some of the examples, and even one thread divides the channels.
// Large maps have several strips.
func TestLargeInvertedResidual(t *testing.T) {
	skip.Long(t)
	skip.Under(t, skip.Emulation, "jobs are the same everywhere")
	checkInverted(t, invertedCase{80, 7, 7, 1, 1, 1010, 3, 1, 80, FusedReLU6, FusedIdentity, true}, 3, 0, 1)
	checkInverted(t, invertedCase{2, 27, 45, 1, 1, 100, 3, 1, 2, FusedReLU6, FusedIdentity, true}, 1, 1, 1, 2)
	checkInverted(t, invertedCase{2, 41, 75, 3, 1, 70, 5, 2, 3, FusedReLU, FusedIdentity, false}, 1, 2, 1)
	checkInverted(t, invertedCase{70, 31, 40, 0, 0, 70, 3, 1, 3, FusedReLU6, FusedIdentity, false}, 2, 3, 1, 3)
}

// A sum of −0 becomes +0 exactly where a Channelwise would follow the convolution.
func TestInvertedResidualHasTheSignsOfZeros(t *testing.T) {
	const tiny = -math.SmallestNonzeroFloat32
	p, minus := newPool(t, 1), float32(math.Copysign(0, -1))
	for _, c := range []struct {
		last FusedKind
		sums bool
		want float32
	}{{FusedIdentity, false, minus}, {FusedReLU, false, minus}, {FusedReLU6, false, 0}, {FusedIdentity, true, 0}} {
		r := NewInvertedResidual(invertedCase{2, 1, 1, 0, 0, 2, 3, 1, 1, FusedReLU, c.last, c.sums}.stages(), c.sums)
		r.Pack(p, 0, Floats(18), []float32{0.25, 0.25})
		r.Pack(p, 1, []float32{tiny, tiny}, []float32{minus})
		y := kerneltest.NaNBuffer(1)
		r.Forward(p, 1, Maps{Floats(2), 2}, Maps{[]float32{minus}, 1}, Maps{y, 1})
		kerneltest.AssertSameBits(t, name(c), y, []float32{c.want})
	}
}

func TestOtherStagesAreNoInvertedResidual(t *testing.T) {
	for what, change := range map[string]func(s []Stage){
		"a grouped expansion": func(s []Stage) { s[0].Groups = 2 },
		"other channels":      func(s []Stage) { s[0].O = 6 },
		"no depthwise":        func(s []Stage) { s[1].Groups = 2 },
		"a kernel of 7×7":     func(s []Stage) { s[1].KH, s[1].KW, s[1].PadH, s[1].PadW = 7, 7, 3, 3 },
		"a stride of 3":       func(s []Stage) { s[1].StrideH, s[1].StrideW, s[2].H, s[2].W = 3, 3, 2, 2 },
		"no padding":          func(s []Stage) { s[1].PadH, s[1].PadW, s[2].H, s[2].W = 0, 0, 3, 3 },
		"a wide projection":   func(s []Stage) { s[2].KW = 3 },
		"a smooth end":        func(s []Stage) { s[2].Activation.Kind = FusedSiLU },
	} {
		stages := invertedCase{4, 5, 5, 1, 1, 8, 3, 1, 4, FusedReLU6, FusedIdentity, false}.stages()
		change(stages)
		if NewInvertedResidual(stages, false) != nil {
			t.Errorf("there is a plan for %s", what)
		}
	}
	if NewInvertedResidual(invertedCase{4, 5, 5, 1, 1, 4, 3, 1, 0, FusedReLU6, FusedIdentity, true}.stages(), true) != nil {
		t.Error("there is a plan for a sum without a projection")
	}
}

func BenchmarkInvertedResidual(b *testing.B) {
	for _, c := range []invertedCase{ // of MobileNetV2
		{3, 224, 224, 3, 2, 32, 3, 1, 16, FusedReLU6, FusedIdentity, false},
		{16, 112, 112, 1, 1, 96, 3, 2, 24, FusedReLU6, FusedIdentity, false},
		{24, 56, 56, 1, 1, 144, 3, 1, 24, FusedReLU6, FusedIdentity, true},
		{96, 14, 14, 1, 1, 576, 3, 1, 96, FusedReLU6, FusedIdentity, true},
		{160, 7, 7, 1, 1, 960, 3, 1, 160, FusedReLU6, FusedIdentity, true},
	} {
		b.Run(fmt.Sprintf("%d×%d×%d", c.mid, c.h, c.w), func(b *testing.B) {
			z, p, stages, flops := kerneltest.Noise(1), newPool(b, runtime.GOMAXPROCS(0)), c.stages(), 0
			r := NewInvertedResidual(stages, c.sums)
			for i, s := range stages {
				r.Pack(p, i, z.Floats(s.Weights()), z.Floats(s.O))
				flops += s.FLOPs()
			}
			x, y := Maps{z.Floats(stages[0].In()), c.c}, Maps{Floats(stages[2].Out()), c.out}
			for b.Loop() {
				r.Forward(p, 1, x, x, y)
			}
			b.ReportMetric(float64(flops*b.N)/float64(b.Elapsed()), "GFLOP/s")
		})
	}
}
