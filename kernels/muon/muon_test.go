package muon

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"convoy/digest"
	"convoy/internal/test/skip"
	"convoy/kernels"
	"convoy/kernels/internal/test/kerneltest"
)

// reference orthogonalises x in float64, by the usual iteration on the whole matrix.
func reference(x []float64, s Shape, iterations int) {
	n, long, row, column := s.Rows, s.Columns, s.Columns, 1
	if s.isTall() {
		n, long, row, column = long, n, column, row
	}
	norm := 0.0
	for _, v := range x {
		norm += v * v
	}
	for i := range x {
		x[i] /= math.Sqrt(norm) + 1e-7
	}
	for range iterations {
		gram := make([]float64, n*n)
		for i := range gram {
			for k := range long {
				gram[i] += x[i/n*row+k*column] * x[i%n*row+k*column]
			}
		}
		times := func(v []float64) []float64 {
			y := make([]float64, len(v))
			for i, g := range gram {
				for k := range long {
					y[i/n*row+k*column] += g * v[i%n*row+k*column]
				}
			}
			return y
		}
		once := times(x)
		for i, twice := range times(once) {
			x[i] = 3.4445*x[i] - 4.775*once[i] + 2.0315*twice
		}
	}
}

// gradientOf returns a matrix of rank 1 with some noise. Little noise is the hard case.
func gradientOf(z *kerneltest.Noise, s Shape, noise float32) []float32 {
	u, v, g := z.Floats(s.Rows), z.Floats(s.Columns), z.Floats(s.Rows*s.Columns)
	for i := range g {
		g[i] = float32(u[i/s.Columns]*v[i%s.Columns]) + float32(noise*g[i])
	}
	return g
}

var (
	shapes = []Shape{{4, 4}, {17, 200}, {50, 55}, {201, 9}, {40, 33}}
	step   = kernels.Scalars{Scale: 0.5, LR: 0.25, Decay: 0.125}
)

func TestTenStepsAgreeWithFloat64(t *testing.T) {
	for _, c := range []struct {
		Settings
		noise float32
		bound float64
	}{{Settings{0.75, true, 5}, 1, 1e-4}, {Settings{0.5, false, 3}, 0.01, 1e-4}, {Settings{0, false, 6}, 0, 5e-3}} {
		for _, s := range shapes {
			if s.Rows*s.Columns > 2000 && !skip.Full() {
				continue
			}
			z, n := kerneltest.Noise(1), s.Rows*s.Columns
			p, v, want, velocity := make([]float32, n), make([]float32, n), make([]float64, n), make([]float64, n)
			for range 10 {
				g, x := gradientOf(&z, s, c.noise), make([]float64, n)
				c.Update(s, step, p, v, g)
				for i := range x {
					velocity[i] = float64(c.Momentum)*velocity[i] + 0.5*float64(g[i])
					x[i] = velocity[i]
					if c.Nesterov {
						x[i] = 0.5*float64(g[i]) + float64(c.Momentum)*velocity[i]
					}
				}
				reference(x, s, c.Iterations)
				for i := range x {
					want[i] -= 0.25 * (math.Sqrt(max(1, float64(s.Rows)/float64(s.Columns)))*x[i] + 0.125*want[i])
				}
			}
			var wrong, all float64
			for i, w := range want {
				wrong, all = math.Hypot(wrong, float64(p[i])-w), math.Hypot(all, w)
			}
			t.Logf("%+v %v: relative error %.2g", c, s, wrong/all)
			if !(wrong/all <= c.bound) {
				t.Fail()
			}
		}
	}
}

func TestEveryInstructionSetGivesTheSameBits(t *testing.T) {
	kerneltest.EachISA(t, func(t *testing.T) {
		var all []float32
		for _, s := range shapes {
			z := kerneltest.Noise(2)
			p, v := z.Floats(s.Rows*s.Columns), z.Floats(s.Rows*s.Columns)
			Settings{0.8, true, 3}.Update(s, step, p, v, gradientOf(&z, s, 1))
			all = slices.Concat(all, p, v)
		}
		if got := digest.Tensors("muon", digest.Vector{Floats: all}).String()[:16]; got != "95d1f70386fadd5c" {
			t.Errorf("digest %s", got)
		}
	})
}

func TestExtremeGradients(t *testing.T) {
	for _, size := range []float32{0, 1e-42, 1e30} {
		p, v := slices.Repeat([]float32{1}, 64), make([]float32, 64)
		Settings{0.8, true, 5}.Update(Shape{8, 8}, kernels.Scalars{Scale: 1, LR: 1}, p, v, slices.Repeat([]float32{size}, 64))
		if p[9] != 1 || size < 1 && v[9] != 0 {
			t.Errorf("gradients of %g: parameter %g, velocity %g", size, p[9], v[9])
		}
	}
}

func BenchmarkUpdate(b *testing.B) {
	for _, s := range []Shape{{64, 576}, {64, 4608}, {384, 64}} {
		b.Run(fmt.Sprint(s), func(b *testing.B) {
			z := kerneltest.Noise(1)
			p, v, g := gradientOf(&z, s, 1), gradientOf(&z, s, 1), gradientOf(&z, s, 1)
			for b.Loop() {
				Settings{0.8, true, 5}.Update(s, step, p, v, g)
			}
			b.ReportMetric(2*float64(s.MACs(5))*float64(b.N)/float64(b.Elapsed()), "GFLOP/s")
		})
	}
}
