package models

import (
	"strings"
	"testing"

	"convoy/gradient"
	"convoy/internal/numeric/tree"
	"convoy/internal/test/skip"
	"convoy/nn"
	"convoy/optim"
)

// TestEveryModelHasOneDigest: three steps of each model, dropout and auxiliary
// classifiers on, by one worker and by three that share the micro-batches, whose
// gradients are written out or in the form in which they travel.
func TestEveryModelHasOneDigest(t *testing.T) {
	skip.Under(t, skip.Race|skip.Emulation, "computes for minutes there; the golden tests pin the bits")
	one, three := [][2]int{{0, 8}}, [][2]int{{0, 3}, {3, 4}, {4, 8}}
	for _, m := range measured {
		if m.name == "vgg11" || m.name == "convnext-atto" {
			continue // vgg11/4 has the same layers, and the next test pins convnext-atto
		}
		t.Run(m.name, func(t *testing.T) {
			skip.Case(t, strings.HasPrefix(m.name, "lenet") || m.name == "resnet20")
			workers, initial := newWorkers(t, m.name, m.little, len(three))
			whole := threeSteps(workers, initial, one, false)
			if got := threeSteps(workers, initial, three, false); got != whole {
				t.Errorf("one worker ends at %s, three at %s", whole, got)
			}
			if net := workers[0].net; net.Form(len(workers[0].batch.Labels)).Sums == net.NumParams() {
				return // no layer is large enough to travel as factors
			}
			for _, shares := range [][][2]int{one, three} {
				if got := threeSteps(workers, initial, shares, true); got != whole {
					t.Errorf("%d workers' factors end at %s, written out it is %s", len(shares), got, whole)
				}
			}
		})
	}
}

// TestMobileNetworksHaveOneDigest pins three steps, for one worker and three, with any kernels.
func TestMobileNetworksHaveOneDigest(t *testing.T) {
	skip.Long(t)
	skip.Under(t, skip.Race|skip.Emulation, "computes for minutes there; the golden tests pin the bits")
	for name, golden := range map[string]string{
		"mobilenet-v3-small":  "975d712391a81aaea1ee7706af41608f39aef73867d8ee098e4826e54e078f92",
		"mobilenet-v3-large":  "1d9532d8fbe978c7694fc705777702b9325954fd061523373d7679725c496b3e",
		"mobilenet-v4-small":  "2be638f08c31e6c5cb7ad00874be0bea9674709d79dc49cd50042d54a2c22d2a",
		"mobilenet-v4-medium": "a5622a1c0af954d90d2dd2149f530f23a4c19ab0d6c71becb25ce0b5750c134c",
		"efficientnet-b0":     "7a2749bc1ab0bc41563f16b2dcb8cb03c2cf6012cbb253393d6ca92c2fa1c1c5",
		"convnext-atto":       "9fe5b29fb231a318b75e008c7afe5fa8ee40942dae733ff38c45f59db1783107",
	} {
		t.Run(name, func(t *testing.T) {
			if name == "mobilenet-v3-large" || name == "mobilenet-v4-medium" {
				skip.Large(t)
			}
			workers, initial := newWorkers(t, name, 36, 3)
			for _, shares := range [][][2]int{{{0, 8}}, {{0, 3}, {3, 4}, {4, 8}}} {
				if got := threeSteps(workers, initial, shares, false); got != golden {
					t.Errorf("%d workers end at %s, want %s", len(shares), got, golden)
				}
			}
		})
	}
}

// TestDINOv2HasOneDigest pins three steps of all its layers, for one worker and three.
func TestDINOv2HasOneDigest(t *testing.T) {
	skip.Long(t)
	skip.Under(t, skip.Race|skip.Emulation, "computes for minutes there; kernels pins the bits of a small form")
	const golden = "db864d00c5ee13b1983de830460e3c7914fea589ebab116114cfb48345ff12d7"
	workers, initial := newWorkers(t, "dinov2-small", 42, 3)
	for _, shares := range [][][2]int{{{0, 8}}, {{0, 3}, {3, 4}, {4, 8}}} {
		if got := threeSteps(workers, initial, shares, false); got != golden {
			t.Errorf("%d workers end at %s, want %s", len(shares), got, golden)
		}
	}
}

// TestManyThreadsChangeNoBit: teams, and the finer division of operators, give the digest of one thread.
func TestManyThreadsChangeNoBit(t *testing.T) {
	skip.Long(t)
	skip.Under(t, skip.Race|skip.Emulation, "computes for minutes there; nn and kernels test the same on small networks")
	for name, side := range map[string]int{"lenet5": 32, "nin": 67, "googlenet": 32, "resnet20": 32, "densenet-d2l": 32, "efficientnet-b0": 64, "convnext-atto": 32} {
		t.Run(name, func(t *testing.T) {
			workers, initial := newWorkers(t, name, side, 1)
			whole := [][2]int{{0, microBatches}}
			want := threeSteps(workers, initial, whole, true)
			for _, threads := range []int{7, 16, 64} {
				if got := threeSteps([]*step{newStep(t, name, side, 13, threads)}, initial, whole, true); got != want {
					t.Errorf("%d threads end at %s, one at %s", threads, got, want)
				}
			}
		})
	}
}

// newWorkers returns workers that compute steps of 13 examples, number i with i+1 threads,
// and a model's first parameters.
func newWorkers(t *testing.T, name string, side, n int) (workers []*step, initial []float32) {
	t.Helper()
	for i := range n {
		workers = append(workers, newStep(t, name, side, 13, i+1))
	}
	initial = make([]float32, workers[0].net.NumParams())
	workers[0].net.Init(1, initial)
	return workers, initial
}

// threeSteps returns the digest of the state after three steps, the micro-batches divided
// among workers as shares say. With factors large fully connected layers have theirs.
func threeSteps(workers []*step, initial []float32, shares [][2]int, factors bool) string {
	first := workers[0]
	o := optim.SGD{Momentum: 0.9}
	state := Zeros(first.net, o)
	copy(state.Params, initial)
	for _, w := range workers {
		w.batch.Step = 0
	}
	form := gradient.Summed(state.Params).Form
	if factors {
		form = first.net.Form(len(first.batch.Labels))
	}
	for range 3 {
		grads := map[tree.Node][]float32{}
		var nodes []tree.Node
		var rows []float32
		for i, share := range shares {
			for _, n := range tree.Cover(share[0], share[1]) {
				nodes = append(nodes, n)
				grad := workers[i].node(state.Params, n, form)
				grads[n] = grad[:form.Sums]
				rows = append(rows, form.Rows(grad)...)
			}
		}
		root := combine(tree.Node{Low: 0, High: microBatches}, nodes, grads)
		for i := range root {
			root[i] /= float32(len(first.batch.Labels))
		}
		sum := gradient.Vector{Form: form, Cuts: first.batch.Cuts, Data: append(root, rows...)}
		optim.New(o, nil).Apply(state, sum, optim.Step{LR: 0.01, Clip: 1}, false)
		for _, w := range workers {
			w.batch.Step++
		}
	}
	return state.Digest().String()
}

// node is the gradient of a node's examples in some form.
func (s *step) node(params []float32, n tree.Node, form *gradient.Form) []float32 {
	b, size := s.batch, s.net.Input().Len()
	low, high := b.Cuts[n.Low], b.Cuts[n.High]
	part := nn.Batch{
		Images: b.Images[low*size : high*size], Labels: b.Labels[low:high],
		Seed: b.Seed, Step: b.Step, First: low, Form: form,
	}
	for _, c := range b.Cuts[n.Low : n.High+1] {
		part.Cuts = append(part.Cuts, c-low)
	}
	grad := make([]float32, form.Len(high-low))
	s.pass.Gradient(params, part, grad)
	return grad
}
