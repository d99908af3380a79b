package winograd

import (
	"fmt"
	"math"
	"testing"
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
	"convoy/kernels/internal/test/kerneltest"
)

// transformCase is a transform with everything that can differ.
type transformCase struct {
	form, groups int
	init         int // 0: none, 1: what is there, 2: a bias
	relu         bool
	seed         uint32
}

// run computes the case with f and returns dst with what lies around it.
func (c transformCase) run(f func(t *transform)) []float32 {
	z := kerneltest.Noise(c.seed)
	s := Transforms1D[c.form]
	n := 16 * c.groups
	src, dst, bias := z.Floats(s.NumInputs*s.NumInputs*(n+3)), z.Floats(s.NumOutputs*s.NumOutputs*(n+5)), z.Floats(n)
	t := transform{
		src: unsafe.Pointer(&src[0]), srcRowStride: uintptr(4 * (n + 3)), srcColumnStride: uintptr(4 * s.NumInputs * (n + 3)),
		dst: unsafe.Pointer(&dst[0]), dstRowStride: uintptr(4 * s.NumOutputs * (n + 5)), dstColumnStride: uintptr(4 * (n + 5)),
		scratch: unsafe.Pointer(&make([]float32, columnPassScratchFloats)[0]), constants: &transformCoefficients,
		channelsDiv16: uintptr(c.groups), clampMin: tensor.NoClampMin,
	}
	switch c.init {
	case 1:
		t.addend, t.addendRowStride, t.addendColumnStride = t.dst, t.dstRowStride, t.dstColumnStride
	case 2:
		t.addend = unsafe.Pointer(&bias[0])
	}
	if c.seed%4 < 2 {
		t.residual, t.residualRowStride, t.residualColumnStride = unsafe.Pointer(&z.Floats(s.NumOutputs * s.NumOutputs * (n + 1))[0]), uintptr(4*(n+1)), uintptr(4*s.NumOutputs*(n+1))
	}
	if c.relu {
		t.clampMin = 0
	}
	f(&t)
	return dst
}

func TestTransforms(t *testing.T) {
	kerneltest.EachAssemblyISA(t, func(t *testing.T) {
		for form := range numTransformKinds {
			for i := range 18 {
				c := transformCase{form: form, groups: i%4 + 1, init: i % 3, relu: i%2 == 0, seed: uint32(i)}
				kerneltest.AssertSameBits(t, fmt.Sprintf("%+v", c), c.run(loops.Active().transforms[form]), c.run(loops[isa.Generic].transforms[form]))
			}
		}
	})
}

// TestSequences compares one-dimensional convolutions by the sequences with the
// sum of products, both as Winograd's forward pass uses them, m outputs of 7−m
// taps, and with outputs and taps exchanged.
func TestSequences(t *testing.T) {
	z := kerneltest.Noise(1)
	for m := 2; m <= 5; m++ {
		taps := 7 - m
		var d, g, v, u, y [6]float32
		copy(d[:], z.Floats(6))
		copy(g[:taps], z.Floats(taps))
		Transforms1D[Inputs6].Apply(&d, &v)
		Transforms1D[Kernel2+taps-2].Apply(&g, &u)
		for i := range v {
			v[i] *= u[i]
		}
		Transforms1D[Outputs2+m-2].Apply(&v, &y)
		for i := range m {
			var want float64
			for k := range taps {
				want += float64(d[i+k]) * float64(g[k])
			}
			if math.Abs(float64(y[i])-want) > 1e-5 {
				t.Errorf("%d outputs of %d taps: output %d is %g, want %g", m, taps, i, y[i], want)
			}
		}
	}
}

// BenchmarkTransforms is each transform of four groups with all in the first
// cache.
func BenchmarkTransforms(b *testing.B) {
	for _, set := range isa.Available[:len(isa.Available)-1] {
		impl := &loops[set]
		for form, s := range Transforms1D {
			b.Run(fmt.Sprintf("%s/%d→%d", set, s.NumInputs, s.NumOutputs), func(b *testing.B) {
				src, dst := floats.Aligned(36*80), floats.Aligned(36*80)
				t := transform{
					src: unsafe.Pointer(&src[0]), srcRowStride: 6 * 80 * 4, srcColumnStride: 80 * 4,
					dst: unsafe.Pointer(&dst[0]), dstRowStride: 6 * 80 * 4, dstColumnStride: 80 * 4,
					scratch: unsafe.Pointer(&floats.Aligned(columnPassScratchFloats)[0]), constants: &transformCoefficients, channelsDiv16: 4, clampMin: tensor.NoClampMin,
				}
				for b.Loop() {
					impl.transforms[form](&t)
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/4, "ns/group")
			})
		}
	}
}
