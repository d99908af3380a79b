package kernels

import (
	"math"
	"slices"
	"testing"

	"golang.org/x/sys/cpu"

	"convoy/internal/test/skip"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/test/kerneltest"
)

// eachIntegerImpl is kerneltest.EachISA with each variant of the integer micro-kernels.
func eachIntegerImpl(t *testing.T, f func(t *testing.T)) {
	kerneltest.EachISA(t, func(t *testing.T) {
		variants := gemm.Int16KernelVariantsByISA.Active()
		all := *variants
		defer func() { *variants = all }()
		for i := range all {
			*variants = all[i:]
			f(t)
		}
	})
}

// TestVNNI reports if the other tests have to do without VNNI.
func TestVNNI(t *testing.T) {
	skip.InstructionSet(t, "avx512vnni", cpu.X86.HasAVX512VNNI && slices.Contains(isa.Available, isa.AVX512), func(t *testing.T) {
		defer func(set isa.Set) { isa.Active = set }(isa.Active)
		isa.Active = isa.AVX512
		if n := len(*gemm.Int16KernelVariantsByISA.Active()); n != 2 || !IntegersPay() {
			t.Errorf("AVX-512 has %d variants, and integers pay: %t", n, IntegersPay())
		}
	})
}

func pointwise(pixels, in, out int) Conv {
	return Conv{C: in, H: 1, W: pixels, O: out, KH: 1, KW: 1, StrideH: 1, StrideW: 1}
}

// integerResults returns y of one example, computed in maps with gap unused channels, which must
// stay as they are.
func integerResults(t *testing.T, p *Pool, s Conv, gap int, x, w, b []float32) []float32 {
	in, out := Maps{kerneltest.NaNBuffer(s.W * (s.C + gap)), s.C + gap}, Maps{Floats((s.W + 6) * (s.O + gap)), s.O + gap}
	CopyMaps(p, s.W, s.C, Maps{x, s.C}, in)
	packed, c := NewIntegerConvolution(s), NewIntegerConvolution(s)
	packed.Pack(p, w)
	c.Share(packed)
	c.Forward(p, 1, in, b, out)
	y := Floats(s.W * s.O)
	CopyMaps(p, s.W, s.O, out, Maps{y, s.O})
	CopyMaps(p, s.W, s.O, Maps{Floats(len(y)), s.O}, out)
	if i := slices.IndexFunc(out.V, func(v float32) bool { return v != 0 }); i >= 0 {
		t.Fatalf("%+v: element %d outside of the output is %v", s, i, out.V[i])
	}
	return y
}

func dot64(a, b []float32) (sum float64) {
	for i, v := range a {
		sum += float64(v) * float64(b[i])
	}
	return sum
}

// checkIntegers compares with the definition, and wants one result for all implementations, numbers
// of threads and pitches. tolerance is relative to the lengths of both factors.
func checkIntegers(t *testing.T, s Conv, x, w, b []float32, tolerance float64) {
	y := integerResults(t, newPool(t, 1), s, 0, x, w, b)
	for i, got := range y {
		pixel, weights := x[i/s.O*s.C:][:s.C], w[i%s.O*s.C:][:s.C]
		want := dot64(pixel, weights)
		if b != nil {
			want += float64(b[i%s.O])
		}
		if bound := tolerance*math.Sqrt(dot64(pixel, pixel)*dot64(weights, weights)) + 1e-7*math.Abs(want) + 1e-18; !(math.Abs(float64(got)-want) <= bound) {
			t.Fatalf("%+v: value %d is %v, want %v ± %.2g", s, i, got, want, bound)
		}
	}
	eachIntegerImpl(t, func(t *testing.T) {
		kerneltest.AssertSameBits(t, name(s), integerResults(t, newPool(t, 3), s, 1, x, w, b), y)
	})
}

// The shapes have partial tiles, more threads than tiles, and several blocks. Each pixel has another
// magnitude. The error of a sum has a standard deviation of √(1/6)/32700 of the lengths.
func TestIntegerConvolution(t *testing.T) {
	random := kerneltest.Noise(3)
	for i, s := range []Conv{pointwise(1, 16, 32), pointwise(12, 48, 96), pointwise(35, 32, 64), pointwise(19, 16<<10, 32)} {
		x, w, b := random.Floats(s.W*s.C), random.Floats(s.Weights()), random.Floats(s.O)
		for j := range x {
			x[j] *= [...]float32{1, 1e6, 1e-3, 0, 1e-25}[j/s.C%5]
		}
		if i%2 == 1 {
			b = nil
		}
		checkIntegers(t, s, x, w, b, 5*math.Sqrt(1.0/6)/32700)
	}
}

// The largest integers come from one value among zeros, and the largest sums from parallel vectors.
func TestIntegersDoNotOverflow(t *testing.T) {
	s, random := pointwise(32, 1024, 32), kerneltest.Noise(4)
	w := random.Floats(s.Weights())
	clear(w[:2*s.C])
	w[5], w[s.C+5] = 7, -1e15
	for i := range s.C {
		w[2*s.C+i], w[3*s.C+i] = 3, -3
	}
	checkIntegers(t, s, w, w, nil, math.Sqrt(float64(s.C))/32700)
}

func TestIntegersOfNoNumber(t *testing.T) {
	s, random := pointwise(4, 16, 32), kerneltest.Noise(5)
	x, w := random.Floats(s.W*s.C), random.Floats(s.Weights())
	x[0], x[s.C+3], x[2*s.C+9] = float32(math.NaN()), float32(math.Inf(-1)), 1e30
	kerneltest.EachISA(t, func(t *testing.T) {
		for i, v := range integerResults(t, newPool(t, 1), s, 0, x, w, nil) {
			if want := i < 2*s.O; math.IsNaN(float64(v)) != want {
				t.Fatalf("output %d of pixel %d is %v: want NaN in the first two pixels only", i%s.O, i/s.O, v)
			}
		}
	})
}

func TestIntegersFitOnlyMatrixProducts(t *testing.T) {
	for _, change := range []func(*Conv){
		func(s *Conv) { s.KW = 3 }, func(s *Conv) { s.StrideW = 2 }, func(s *Conv) { s.KW, s.PadW = 3, 1 },
		func(s *Conv) { s.Groups = 2 }, func(s *Conv) { s.C = 24 }, func(s *Conv) { s.O = 48 }, func(s *Conv) { s.C = 1 << 17 },
	} {
		s := pointwise(5, 32, 64)
		if change(&s); NewIntegerConvolution(s) != nil {
			t.Errorf("%+v has a plan", s)
		}
	}
}

// BenchmarkIntegerConvolution has the layers of DINOv2-small.
func BenchmarkIntegerConvolution(b *testing.B) {
	for _, s := range []Conv{pointwise(257, 384, 384), pointwise(257, 384, 1536), pointwise(257, 1536, 384)} {
		b.Run(name([]int{s.C, s.O}), func(b *testing.B) {
			random, p, c := kerneltest.Noise(1), newPool(b, 1), NewIntegerConvolution(s)
			x, y := Maps{random.Floats(s.W * s.C), s.C}, Maps{Floats(s.W * s.O), s.O}
			c.Pack(p, random.Floats(s.Weights()))
			for b.Loop() {
				c.Forward(p, 1, x, nil, y)
			}
			b.ReportMetric(float64(b.N*s.FLOPs())/float64(b.Elapsed()), "GFLOP/s")
		})
	}
}
