package kernels

import (
	"math"
	"testing"

	"convoy/kernels/internal/test/kerneltest"
)

type attentionShape struct{ tokens, heads, depth int }

// attentionResults returns y and gx of n examples, computed in maps with gap unused channels.
func attentionResults(p *Pool, s attentionShape, n, gap int, x, gy []float32) (y, gx []float32) {
	c, all := s.heads*s.depth, n*s.tokens
	spread := func(v []float32, c int) Maps {
		m := Maps{kerneltest.NaNBuffer(all * (c + gap)), c + gap}
		CopyMaps(p, all, c, Maps{v, c}, m)
		return m
	}
	y, gx = kerneltest.NaNBuffer(len(gy)), kerneltest.NaNBuffer(len(x))
	a, out, g := NewAttention(s.tokens, s.heads, s.depth), spread(y, c), spread(gx, 3*c)
	a.Forward(p, n, spread(x, 3*c), out)
	a.Backward(p, n, spread(x, 3*c), spread(gy, c), g)
	CopyMaps(p, all, c, out, Maps{y, c})
	CopyMaps(p, all, 3*c, g, Maps{gx, 3 * c})
	return y, gx
}

// plainAttention computes the definition in float64.
func plainAttention(s attentionShape, n int, x, gy []float32) (y, gx []float64) {
	y, gx = make([]float64, len(gy)), make([]float64, len(x))
	c, scale := s.heads*s.depth, 1/math.Sqrt(float64(s.depth))
	dot := func(a, b []float32) (sum float64) {
		for i := range s.depth {
			sum += float64(a[i]) * float64(b[i])
		}
		return sum
	}
	for i := range n * s.tokens {
		for h := 0; h < c; h += s.depth {
			q, out := i*3*c+h, i*c+h
			key := func(j int) int { return (i-i%s.tokens+j)*3*c + c + h }
			w, sum, mean := make([]float64, s.tokens), 0.0, 0.0
			for j := range w {
				w[j] = math.Exp(scale * dot(x[q:], x[key(j):]))
				sum += w[j]
			}
			for j := range w {
				w[j] /= sum
				mean += w[j] * dot(gy[out:], x[key(j)+c:])
			}
			for j, weight := range w {
				k, v := key(j), key(j)+c
				gscore := scale * weight * (dot(gy[out:], x[v:]) - mean)
				for d := range s.depth {
					y[out+d] += weight * float64(x[v+d])
					gx[v+d] += weight * float64(gy[out+d])
					gx[q+d] += gscore * float64(x[k+d])
					gx[k+d] += gscore * float64(x[q+d])
				}
			}
		}
	}
	return y, gx
}

// TestAttention compares with the definition, and wants one result for all implementations, numbers
// of threads and pitches. The shapes have partial tiles, several strips and several K blocks.
func TestAttention(t *testing.T) {
	shapes := []attentionShape{{1, 1, 1}, {5, 3, 7}, {16, 1, 48}, {67, 2, 19}, {3, 1, 260}, {257, 1, 2}}
	if testing.Short() {
		shapes = shapes[:5]
	}
	for _, s := range shapes {
		n, random := 1+8/s.tokens, kerneltest.Noise(7)
		x, gy := random.Floats(3*n*s.tokens*s.heads*s.depth), random.Floats(n*s.tokens*s.heads*s.depth)
		for i := range x {
			x[i] *= 3
		}
		y, gx := attentionResults(newPool(t, 1), s, n, 0, x, gy)
		wantY, wantGX := plainAttention(s, n, x, gy)
		got := append(y[:len(y):len(y)], gx...)
		for i, want := range append(wantY, wantGX...) {
			if !(math.Abs(float64(got[i])-want) < 1e-5*(1+math.Abs(want))) {
				t.Fatalf("%+v: value %d of y and gx is %v, want %v", s, i, got[i], want)
			}
		}
		kerneltest.EachISA(t, func(t *testing.T) {
			otherY, otherGX := attentionResults(newPool(t, 3), s, n, 1, x, gy)
			kerneltest.AssertSameBits(t, name(s)+" y", otherY, y)
			kerneltest.AssertSameBits(t, name(s)+" gx", otherGX, gx)
		})
	}
}

// TestAttentionToHugeScores: exp of the scores themselves would overflow.
func TestAttentionToHugeScores(t *testing.T) {
	kerneltest.EachISA(t, func(t *testing.T) {
		y, _ := attentionResults(newPool(t, 1), attentionShape{2, 1, 1}, 1, 0, []float32{1e9, 1e9, 3, -1e9, -1e9, 5}, []float32{1, 1})
		kerneltest.AssertSameBits(t, "y", y, []float32{3, 5})
	})
}

func BenchmarkAttention(b *testing.B) {
	const tokens, heads, depth, c = 257, 6, 64, 384
	random := kerneltest.Noise(1)
	p, a := newPool(b, 1), NewAttention(tokens, heads, depth)
	x, y, gx := Maps{random.Floats(3 * tokens * c), 3 * c}, Maps{Floats(tokens * c), c}, Maps{Floats(3 * tokens * c), 3 * c}
	for _, pass := range []struct {
		name     string
		products int
		run      func()
	}{{"forward", 2, func() { a.Forward(p, 1, x, y) }}, {"backward", 5, func() { a.Backward(p, 1, x, y, gx) }}} {
		b.Run(pass.name, func(b *testing.B) {
			for b.Loop() {
				pass.run()
			}
			b.ReportMetric(float64(b.N*pass.products*2*tokens*tokens*c)/float64(b.Elapsed()), "GFLOP/s")
		})
	}
}
