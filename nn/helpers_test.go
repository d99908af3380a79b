package nn

import (
	"errors"
	"math"
	"testing"

	"convoy/gradient"
	"convoy/internal/numeric/rng"
	"convoy/kernels"
)

func pool(t testing.TB, threads int) *kernels.Pool {
	p := kernels.NewPool(threads)
	t.Cleanup(p.Close)
	return p
}

func build(t testing.TB, model Chain, in Shape) *Net {
	t.Helper()
	n, err := Build(model, in, Options{})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// uniform returns n random numbers in [−1, 1).
func uniform(n int, seed uint64) []float32 {
	s := rng.At(seed, rng.Digits, 0, 0)
	v := make([]float32, n)
	for i := range v {
		v[i] = float32(2*s.Float32()) - 1
	}
	return v
}

// batchOf returns n random examples cut into m micro-batches as a step's are.
func batchOf(net *Net, n, m int) Batch {
	s := rng.At(99, rng.Digits, uint64(n), 0)
	b := Batch{Images: uniform(n*net.Input().Len(), uint64(n)), Labels: make([]int32, n), Cuts: make([]int, m+1), Seed: 3, Step: 4}
	for i := range b.Labels {
		b.Labels[i] = int32(s.Intn(net.Classes()))
	}
	for i := range b.Cuts {
		b.Cuts[i] = i * n / m
	}
	return b
}

// node returns micro-batches low to high of b as a batch of its own.
func (b Batch) node(low, high int) Batch {
	first, last := b.Cuts[low], b.Cuts[high]
	size := 0
	if len(b.Labels) > 0 {
		size = len(b.Images) / len(b.Labels)
	}
	part := Batch{
		Images: b.Images[first*size : last*size], Labels: b.Labels[first:last],
		Seed: b.Seed, Step: b.Step, First: b.First + first,
	}
	for _, c := range b.Cuts[low : high+1] {
		part.Cuts = append(part.Cuts, c-first)
	}
	return part
}

func initial(n *Net) []float32 {
	params := make([]float32, n.NumParams())
	n.Init(1, params)
	return params
}

func sameBits(a, b []float32) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range a {
		if math.Float32bits(a[i]) != math.Float32bits(b[i]) {
			return false
		}
	}
	return true
}

// scaledPairs is a layer as another program would write it: each channel's products of
// neighbouring rows, times a factor that is trained, plus one for the whole layer.
var scaledPairs = Custom{Name: "ScaledPairs", Build: func(in Shape) (Function, error) {
	if in.H%2 != 0 {
		return Function{}, errors.New("it takes an even number of rows")
	}
	each := func(f func(c, y, upper, lower int)) {
		for y := range in.C * in.H / 2 * in.W {
			row, x := y/in.W, y%in.W
			f(2*row/in.H, y, 2*row*in.W+x, (2*row+1)*in.W+x)
		}
	}
	return Function{
		Out: Shape{in.C, in.H / 2, in.W},
		Params: []Param{
			{Name: "factor", Dims: []int{in.C}, Role: gradient.Scale, Spread: 2},
			{Name: "shift", Dims: []int{1}, Role: gradient.Bias, Start: 0.5},
		},
		Forward: func(params [][]float32, x, y []float32) {
			each(func(c, i, upper, lower int) {
				y[i] = float32(params[0][c]*float32(x[upper]*x[lower])) + params[1][0]
			})
		},
		Backward: func(params [][]float32, x, _, gy, gx []float32, grads [][]float32) {
			each(func(c, i, upper, lower int) {
				grads[0][c] += float32(gy[i] * float32(x[upper]*x[lower]))
				grads[1][0] += gy[i]
				g := gy[i] * params[0][c]
				gx[upper] += float32(g * x[lower])
				gx[lower] += float32(g * x[upper])
			})
		},
	}, nil
}}

// everything is a small network with every layer in it.
func everything(drop float32) Chain {
	return Chain{
		Conv{Out: 4, Kernel: 3, Pad: 1},
		ReLU{},
		MaxPool{Kernel: 3, Stride: 2},
		Inception{3, 2, 4, 2, 3, 2},
		Sigmoid{},
		scaledPairs,
		Dropout{Rate: drop},
		LRN{Size: 3, Alpha: 0.1, Beta: 0.75, K: 2},
		AvgPool{Kernel: 2},
		Branches{{Flatten{}, ReLU{}}, {GlobalAvgPool{}, Linear{Out: 5}}, {Flatten{}}},
		Linear{Out: 6},
		ReLU{},
		Dropout{Rate: drop},
		Linear{Out: 6},
		Tanh{},
		Linear{Out: 4},
	}
}
