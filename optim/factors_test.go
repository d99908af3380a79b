package optim

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/numeric/floats"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/kernels"
)

// network is a small AlexNet: a convolution, two layers that have factors and one that
// does not.
var network = slices.Concat([]gradient.Tensor{
	{Name: "0.weight", Dims: []int{12, 3, 5, 5}, Role: gradient.Weight},
	{Name: "0.bias", Dims: []int{12}, Role: gradient.Bias},
}, linear("1", 900, 605), linear("2", 605, 512), linear("3", 512, 10))

func formOf(layout []gradient.Tensor, batch int) *gradient.Form {
	return (&State{Layout: layout}).Form(batch)
}

// writtenOut is the sum of g's examples with its products in full.
func writtenOut(g gradient.Vector) []float32 {
	full, pool, n := make([]float32, g.Params), kernels.NewPool(1), g.Examples()
	defer pool.Close()
	at, sums := 0, g.Data[:g.Sums]
	for _, p := range g.Products {
		sums = sums[copy(full[at:p.First], sums):]
		x, gy := make([]float32, 0, n*p.In), make([]float32, 0, n*p.Out)
		for i := range n {
			row := g.Rows(g.Data)[i*g.Row+p.At:]
			x, gy = append(x, row[:p.In]...), append(gy, row[p.In:p.In+p.Out]...)
		}
		at = p.First + p.Len()
		bias := at - p.Out
		layer := kernels.NewFullyConnected(kernels.Linear{I: p.In, O: p.Out})
		layer.BackwardWeights(pool, x, gy, g.Cuts, full[p.First:bias], full[bias:at])
	}
	copy(full[at:], sums)
	return full
}

// TestFactors: a gradient whose large layers have factors takes a state to the same bits
// as one that is written out.
func TestFactors(t *testing.T) {
	pool := kernels.NewPool(3)
	defer pool.Close()
	optimizers := append(slices.Clone(optimizers),
		SGD{Momentum: 0.9, WeightDecay: 0.01, WeightsOnly: true}, SGD{Momentum: 0.9, ClipNorm: 3})
	n := 0
	for _, x := range network {
		n += x.Len()
	}
	form := formOf(network, 32)
	if len(form.Products) != 2 {
		t.Fatalf("%d layers have factors, want 2", len(form.Products))
	}
	for _, runner := range []Runner{nil, pool} {
		for i, o := range optimizers {
			u := New(o, runner)
			want := StateOf(o, network, wave(n, 1))
			got := want.Snapshot().State()
			for step, cuts := range [][]int{{0, 8, 16, 24, 32}, {0, 0, 5, 5, 7, 7, 7, 20, 21}, {0, 1}, {0, 0, 0, 0, 3}} {
				g := gradient.Vector{Form: form, Cuts: cuts}
				g.Data = wave(g.Len(g.Examples()), 20*i+step)
				full := gradient.Summed(writtenOut(g))
				sums := digest.Sums{Examples: g.Examples()}
				_, wantClip, _ := u.Mean(false, full, nil, sums)
				travels, clip, finite := u.Mean(false, g, nil, sums)
				if travels != digest.OfGradient(g.Data, sums) || clip != wantClip || !finite {
					t.Errorf("%+v, cuts %v: clip factor %v, want %v; finite: %t", o, cuts, clip, wantClip, finite)
				}
				again, clip := u.Gradient(g, sums)
				if again != travels || clip != wantClip {
					t.Errorf("%+v, cuts %v: the mean has another digest or clip factor %v than it was made with", o, cuts, clip)
				}
				u.Apply(want, full, Step{LR: 0.01, Clip: clip}, false)
				if sum := u.Apply(got, g, Step{LR: 0.01, Clip: clip}, true); sum != want.Digest() || got.Digest() != sum {
					t.Fatalf("%+v, cuts %v: the state differs from what the written-out gradient gives", o, cuts)
				}
			}
		}
	}
}

// TestMeanOfFactors: sums are divided, rows stay as they are, and none of them may have an
// infinite product.
func TestMeanOfFactors(t *testing.T) {
	g := gradient.Vector{Form: formOf(network, 32), Cuts: []int{0, 1, 4}}
	g.Data = wave(g.Len(4), 1)
	sent := slices.Clone(g.Data)
	u, sums := New(SGD{}, nil), digest.Sums{Examples: 4}
	total := func(dst []float32, first int) { copy(dst, sent[first:]) }
	if _, _, finite := u.Mean(true, g, total, sums); !finite || !Finite(g.Form, g.Data) {
		t.Error("the mean is not finite")
	}
	want := slices.Clone(sent)
	for i := range want[:g.Sums] {
		want[i] /= 4
	}
	floats.RoundBF16(want)
	parts, half := make([]float32, len(want)), g.Sums/2
	if !u.MeanPart(true, g.Form, parts[half:], half, total, 4) || !u.MeanPart(true, g.Form, parts[:half], 0, total, 4) {
		t.Error("a part of the mean is not finite")
	}
	if !slices.Equal(g.Data, want) || !slices.Equal(parts, want) {
		t.Error("the mean is another")
	}
	for _, bad := range []float32{0x1p50, -0x1p60, float32(math.Inf(1)), float32(math.NaN())} {
		sent[len(sent)-1] = bad
		if _, _, finite := u.Mean(false, g, total, sums); finite || Finite(g.Form, g.Data) {
			t.Errorf("a factor of %g passes for one with finite products", bad)
		}
		if u.MeanPart(false, g.Form, parts[half:], half, total, 4) || !u.MeanPart(false, g.Form, parts[:half], 0, total, 4) {
			t.Errorf("a factor of %g is looked for in the wrong part", bad)
		}
	}
	sent[len(sent)-1], sent[0] = 1, 0x1p60
	if _, _, finite := u.Mean(false, g, total, sums); !finite || !Finite(g.Form, g.Data) {
		t.Error("a large sum does not pass for finite")
	}
	if g.Data[g.Sums-1] = float32(math.Inf(-1)); Finite(g.Form, g.Data) {
		t.Error("an infinite sum passes for finite")
	}
}

func TestFactorsAllocateNothing(t *testing.T) {
	skip.Under(t, skip.Emulation, "memory is allocated alike everywhere")
	g := gradient.Vector{Form: formOf(network, 32), Cuts: []int{0, 16, 32}}
	g.Data = wave(g.Len(32), 1)
	o := SGD{Momentum: 0.9}
	s, u := StateOf(o, network, make([]float32, g.Params)), New(o, nil)
	if a := testenv.SteadyAllocs(func() { u.Apply(s, g, Step{LR: 0.1, Clip: 1}, false) }); a != 0 && !skip.Race.On() {
		t.Errorf("%v allocations in an update", a)
	}
}

// BenchmarkFactors is what AlexNet's fully connected layers take behind their backward
// pass, with their gradient written out and with its factors.
func BenchmarkFactors(b *testing.B) {
	layout := slices.Concat(linear("0", 6400, 4096), linear("1", 4096, 4096))
	o := SGD{Momentum: 0.9}
	for _, c := range []struct{ batch, threads int }{{32, 1}, {32, 2}, {256, 1}, {256, 2}} {
		n, sums := c.batch, digest.Sums{Examples: c.batch}
		g := gradient.Vector{Form: formOf(layout, n), Cuts: []int{0, n / 8, n / 4, n * 3 / 8, n / 2, n * 5 / 8, n * 3 / 4, n * 7 / 8, n}}
		g.Data = wave(g.Len(n), 1)
		pool := kernels.NewPool(c.threads)
		defer pool.Close()
		u := New(o, pool)
		s := StateOf(o, layout, floats.Make(g.Params))
		full := gradient.Summed(floats.Make(g.Params))
		var layers []func()
		for _, p := range g.Products {
			layer, bias := kernels.NewFullyConnected(kernels.Linear{I: p.In, O: p.Out}), p.First+p.In*p.Out
			x, gy := wave(n*p.In, 1), wave(n*p.Out, 2)
			layers = append(layers, func() {
				layer.BackwardWeights(pool, x, gy, g.Cuts, full.Data[p.First:bias], full.Data[bias:p.First+p.Len()])
			})
		}
		step := map[string]func(){
			"written-out": func() {
				for _, layer := range layers {
					layer()
				}
				u.Mean(false, full, nil, sums)
				u.Apply(s, full, Step{LR: 1e-9, Clip: 1}, false)
			},
			"factors": func() {
				u.Mean(false, g, nil, sums)
				u.Apply(s, g, Step{LR: 1e-9, Clip: 1}, false)
			},
		}
		for _, name := range []string{"written-out", "factors"} {
			b.Run(fmt.Sprintf("batch=%d/threads=%d/%s", n, c.threads, name), func(b *testing.B) {
				step[name]() // the first time memory has to be found
				for b.Loop() {
					step[name]()
				}
			})
		}
	}
}
