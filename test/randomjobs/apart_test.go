//go:build long

package randomjobs

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
)

// identity copies its input. No layer can be fused with it or share its memory.
func identity(s nn.Shape) nn.Function {
	return nn.Function{
		Out:      s,
		Forward:  func(_ [][]float32, x, y []float32) { copy(y, x) },
		Backward: func(_ [][]float32, _, _, gy, gx []float32, _ [][]float32) { copy(gx, gy) },
	}
}

// apart returns the layers with an identity after each, at every depth.
func apart(layers nn.Chain) (parted nn.Chain) {
	for _, l := range layers {
		spec := nn.SpecOf(l)
		for _, inner := range nested(spec) {
			*inner = apart(*inner)
		}
		copies := nn.Custom{Build: func(s nn.Shape) (nn.Function, error) { return identity(s), nil }}
		parted = append(parted, nn.Block{Layers: nn.Chain{spec.Layer(), copies}})
	}
	return parted
}

// netApart builds the network of r with its layers apart.
func netApart(r job.Recipe, net *nn.Net) (*nn.Net, error) {
	layers, err := r.Network()
	if err != nil {
		return nil, err
	}
	plain, err := nn.Build(apart(layers), net.Input(), models.OptionsOf(r))
	if err != nil {
		return nil, err
	}
	var frozen []string
	theirs := plain.Tensors()
	for i, t := range net.Tensors() {
		if name := theirs[i].Name; t.Frozen {
			frozen = append(frozen, name[:strings.LastIndexByte(name, '.')])
		}
	}
	return plain.Freeze(frozen...)
}

// compareApart checks how a network fuses layers and shares memory between them: with its
// layers apart it must have the same losses and gradient, except for rounding.
func compareApart(r job.Recipe, net *nn.Net, initial []float32, pool *kernels.Pool) error {
	plain, err := netApart(r, net)
	if err != nil {
		return err
	}
	random := rand.New(rand.NewPCG(r.Seed, 1))
	shaken := func(v []float32, share, plus float32) []float32 {
		v = slices.Clone(v)
		for i := range v {
			v[i] += (v[i]*share + plus) * (2*random.Float32() - 1)
		}
		return v
	}
	b := nn.Batch{Images: shaken(make([]float32, 3*net.Input().Len()), 0, 1), Labels: []int32{0, 1, 0}, Cuts: []int{0, 3}}
	results := func(p *nn.Pass, params []float32) []float32 {
		grad := slices.Repeat([]float32{float32(math.NaN())}, len(params))
		loss := p.Gradient(params, b, grad).Loss
		return append(grad, float32(loss), float32(p.Evaluate(params, b).Loss))
	}
	params, reference := shaken(initial, 0, 0.01), plain.NewPass(pool) // biases of 0 would cause ties
	got, want := results(net.NewPass(pool), params), results(reference, params)
	parts := append(net.Tensors(), nn.Tensor{Name: "the losses", Offset: len(params), Len: 2})
	zeros, others := make([]float32, len(want)), [][]float32{}
	largest := distance(want, zeros)
	for _, t := range parts {
		from := func(v []float32) float64 { return distance(v[t.Offset:][:t.Len], want[t.Offset:]) }
		allowed := float64(1e-4*from(zeros)) + float64(1e-6*largest)
		for i := 0; !(from(got) <= allowed); i++ {
			if i == shakes {
				return fmt.Errorf("%s: %g from the result of the layers apart, rounding explains %g", t.Name, from(got), allowed)
			}
			if i == len(others) {
				b.Images = shaken(b.Images, 1e-6, 0)
				others = append(others, results(reference, shaken(params, 1e-6, 0)))
			}
			allowed += 2 * from(others[i])
		}
	}
	return nil
}

// shakes is how often compareApart changes the last bits of parameters and images, to see what
// rounding can do. Some networks magnify it, or have a kink within its reach.
const shakes = 16

// distance is the largest difference between the elements of a and the first ones of b.
func distance(a, b []float32) (d float64) {
	for i := range a {
		d = max(d, math.Abs(float64(a[i])-float64(b[i])))
	}
	return d
}
