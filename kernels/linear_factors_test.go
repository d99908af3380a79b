package kernels

import (
	"fmt"
	"slices"
	"testing"

	"convoy/internal/numeric/floats"
	"convoy/internal/test/skip"
	"convoy/kernels/internal/test/kerneltest"
)

// TestLinearFactors: whatever windows it is computed in, the gradient and the update by
// it have the bits that they have when the gradient is written out.
func TestLinearFactors(t *testing.T) {
	for i, c := range []struct {
		s Linear
		n int
	}{
		{Linear{1, 1}, 1},
		{Linear{37, 21}, 5},
		{Linear{16, 40}, 8},
		{Linear{700, 33}, 32},
		{Linear{130, 90}, 300},
		{Linear{64, 2100}, 12},
		{Linear{2100, 15}, 3},
		{Linear{530, 29}, 128},
	} {
		for seed := range uint32(4) {
			t.Run(name([]any{c, seed}), func(t *testing.T) {
				skip.Case(t, int(seed) == i%4, skip.Emulation, skip.PureGo)
				checkLinearFactors(t, c.s, c.n, uint32(4*i)+seed)
			})
		}
	}
}

func FuzzLinearFactors(f *testing.F) {
	f.Fuzz(func(t *testing.T, in, out, n uint8, seed uint32) {
		checkLinearFactors(t, Linear{int(in) + 1, int(out) + 1}, int(n)%40+1, seed)
	})
}

func checkLinearFactors(t *testing.T, s Linear, n int, seed uint32) {
	t.Helper()
	z, size, pitch := kerneltest.Noise(seed), s.Weights()+s.O, s.I+s.O+int(seed%3)
	rows, cuts := z.FloatsWithTiesAndZeros(n*pitch), kerneltest.RandomMicroBatchCuts(n, seed)
	x, gy := make([]float32, n*s.I), make([]float32, n*s.O)
	for i := range n {
		copy(gy[i*s.O:][:s.O], rows[i*pitch+copy(x[i*s.I:][:s.I], rows[i*pitch:]):])
	}
	grad, params, slots := make([]float32, size), z.Floats(size), [][]float32{z.Floats(size), z.Floats(size)}
	p := newPool(t, 1)
	NewFullyConnected(s).BackwardWeights(p, x, gy, cuts, grad[:s.Weights()], grad[s.Weights():])
	Divide(grad, grad, float32(n))
	step := Scalars{LR: 0.1, Decay: float32(seed/4%2) / 64, Scale: 1 - float32(seed%3)/8, Own: [4]float32{0.1, 0.01}}
	rule := []Rule{descent{}, descent{momentum: 0.9}, descent{momentum: 0.9, nesterov: true}, twoSlots{}}[seed%4]
	copies := func() [][]float32 { return [][]float32{slices.Clone(slots[0]), slices.Clone(slots[1])} }
	wantP, want := slices.Clone(params), copies()
	Apply(rule, step, wantP, want, 0, grad)
	windows := []int{0, size}
	for range seed % 6 {
		windows = append(windows, int(uint32(z.Next()*(1<<30)))%size)
	}
	slices.Sort(windows)
	kerneltest.EachISA(t, func(t *testing.T) {
		f := NewLinearFactors(s)
		f.Set(rows, pitch, cuts)
		got, gotP, gotS := kerneltest.NaNBuffer(size), slices.Clone(params), copies()
		newPool(t, 3).Run(len(windows)-1, func(i int) {
			low, high := windows[i], windows[i+1]
			f.Write(got[low:high], low)
			f.Apply(rule, step, gotP, gotS, low, high-low, low)
		})
		what := fmt.Sprintf("%+v, %d examples cut at %v, windows %v: ", s, n, cuts, windows)
		kerneltest.AssertSameBits(t, what+"gradient", got, grad)
		kerneltest.AssertSameBits(t, what+"parameters", gotP, wantP)
		kerneltest.AssertSameBits(t, what+"slot 0", gotS[0], want[0])
		kerneltest.AssertSameBits(t, what+"slot 1", gotS[1], want[1])
	})
}

// BenchmarkLinearFactors updates layers with momentum, beside what the update alone takes
// when the gradient is there.
func BenchmarkLinearFactors(b *testing.B) {
	for _, s := range []Linear{{6400, 4096}, {4096, 4096}} {
		for _, n := range []int{32, 256} {
			for threads := 1; threads <= 2; threads++ {
				z, p, pitch, size := kerneltest.Noise(1), newPool(b, threads), s.I+s.O, s.Weights()+s.O
				values, params, velocity, grad := z.Floats(n*pitch), floats.Make(size), floats.Make(size), floats.Make(size)
				step, rule, slots := Scalars{LR: 1e-9, Scale: 1}, descent{momentum: 0.9}, [][]float32{velocity}
				f := NewLinearFactors(s)
				cuts := []int{0, n / 8, n / 4, n * 3 / 8, n / 2, n * 5 / 8, n * 3 / 4, n * 7 / 8, n}
				update := func() {
					const window = 1 << 18
					p.Run((size+window-1)/window, func(i int) {
						low := i * window
						Apply(rule, step, params, slots, low, grad[low:min(low+window, size)])
					})
				}
				update() // the first time memory has to be found
				name := fmt.Sprintf("%d-%d/batch=%d/threads=%d/", s.I, s.O, n, threads)
				b.Run(name+"factors", func(b *testing.B) {
					const window = 1 << 18
					measure(b, n*s.FLOPs(), func() {
						f.Set(values, pitch, cuts)
						p.Run((size+window-1)/window, func(i int) {
							low, high := i*window, min((i+1)*window, size)
							f.Apply(rule, step, params, slots, low, high-low, low)
						})
					})
				})
				b.Run(name+"update", func(b *testing.B) {
					measure(b, 0, update)
				})
			}
		}
	}
}
