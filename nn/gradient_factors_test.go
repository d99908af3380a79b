package nn

import (
	"slices"
	"testing"

	"convoy/internal/test/testenv"
)

// wide has fully connected layers of every kind that are large enough for factors:
// behind a convolution, with dropout, in an auxiliary classifier; and layers that
// only look like them.
var wide = Chain{
	Conv{Out: 20, Kernel: 3, Pad: 1},
	ReLU{},
	Auxiliary{Chain: Chain{Flatten{}, Linear{Out: 70}, Tanh{}, Linear{Out: 10}}, Weight: 0.3},
	Conv{Out: 256, Kernel: 8}, // covers its input
	Flatten{},
	Linear{Out: 300},
	ReLU{},
	Dropout{Rate: 0.5},
	Linear{Out: 6600},
	RBF{Out: 10, Codes: codes(10, 6600), Trainable: true},
}

// TestFactors: rows multiply to the gradients of large fully connected layers,
// example by example, and all others' gradients are what they are without a form.
func TestFactors(t *testing.T) {
	net := build(t, wide, Shape{3, 8, 8})
	form, params := net.Form(3), initial(net)
	var names []string
	for _, p := range form.Products {
		i := slices.IndexFunc(net.tensors, func(t tensorWithInit) bool { return t.Offset == p.First })
		names = append(names, net.tensors[i].Name)
	}
	if want := []string{"2.1.weight", "5.weight", "8.weight"}; !slices.Equal(names, want) {
		t.Fatalf("factors stand for %v, want %v", names, want)
	}
	for _, threads := range []int{1, 2} {
		p := net.NewPass(pool(t, threads))
		b := batchOf(net, 3, 2)
		whole := make([]float32, net.NumParams())
		sums := p.Gradient(params, b, whole)
		b.Form = form
		got := uniform(form.Len(3), 1)
		if s := p.Gradient(params, b, got); s != sums {
			t.Errorf("sums %+v, without a form %+v", s, sums)
		}
		last := 0
		for _, product := range form.Products {
			low, high := form.Window(last, product.First)
			if !sameBits(got[low:high], whole[last:product.First]) {
				t.Errorf("the gradients of parameters %d to %d differ", last, product.First)
			}
			last = product.First + product.Len()
		}
		for e := range 3 {
			one := batchOf(net, 3, 4).node(e+1, e+2) // the first of 4 micro-batches is empty
			p.Gradient(params, one, whole)
			row := form.Rows(got)[e*form.Row:][:form.Row]
			for _, product := range form.Products {
				x, gy := row[product.At:][:product.In], row[product.At+product.In:][:product.Out]
				weights := whole[product.First:][:product.Len()]
				for o, g := range gy {
					for i, v := range x {
						if weights[o*product.In+i] != v*g {
							t.Fatalf("example %d, weight %d,%d: %g·%g is not %g", e, o, i, v, g, weights[o*product.In+i])
						}
					}
				}
				if !slices.Equal(weights[product.In*product.Out:], gy) {
					t.Errorf("example %d: the bias differs", e)
				}
			}
		}
		if n := testenv.SteadyAllocs(func() { p.Gradient(params, b, got) }); n != 0 {
			t.Errorf("%d threads: %v allocations a pass, want none", threads, n)
		}
	}
}

// TestFormOfASmallNetwork: threads share out the micro-batches of a small network, with and without factors.
func TestFormOfASmallNetwork(t *testing.T) {
	for _, c := range []struct{ out, products int }{{100, 0}, {260, 1}} {
		net := build(t, Chain{Flatten{}, Linear{Out: c.out}, ReLU{}, Linear{Out: 3}}, Shape{1, 16, 16})
		form, params := net.Form(8), initial(net)
		if len(form.Products) != c.products || net.numParams > maxSmallNetParams {
			t.Fatalf("%d layers have factors, want %d", len(form.Products), c.products)
		}
		b := batchOf(net, 8, 8)
		b.Form = form
		one, two := make([]float32, form.Len(8)), make([]float32, form.Len(8))
		if a, b := net.NewPass(pool(t, 1)).Gradient(params, b, one), net.NewPass(pool(t, 2)).Gradient(params, b, two); a != b || !sameBits(one, two) {
			t.Errorf("%d products: two threads compute another gradient than one", c.products)
		}
	}
}

// TestFinal: what a pass says is final on the way back stays, from its last layers to
// its first.
func TestFinal(t *testing.T) {
	for _, c := range []struct {
		name  string
		model Chain
		in    Shape
		calls int // a layer that learns each, but for the first
	}{
		{"every layer", everything(0.5), Shape{3, 13, 13}, 6},
		{"factors", wide, Shape{3, 8, 8}, 5},
	} {
		net := build(t, c.model, c.in)
		p, params, form := net.NewPass(pool(t, 2)), initial(net), net.Form(3)
		b := batchOf(net, 3, 1) // not to be shared out
		b.Form = form
		grad := make([]float32, form.Len(3))
		var from []int
		var final [][]float32
		b.Final = func(at int) { from, final = append(from, at), append(final, slices.Clone(grad[at:])) }
		p.Gradient(params, b, grad)
		if len(from) != c.calls || !slices.IsSortedFunc(from, func(a, b int) int { return b - a }) || from[len(from)-1] == 0 {
			t.Errorf("%s: told %v of %d, want %d places", c.name, from, len(grad), c.calls)
		}
		for i, at := range from {
			if !sameBits(final[i], grad[at:]) {
				t.Errorf("%s: the gradient has changed behind %d of %d", c.name, at, len(grad))
			}
		}
	}
}
