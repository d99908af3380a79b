package nn

import (
	"errors"
	"fmt"
	"math"
	"runtime/debug"
	"slices"

	"convoy/gradient"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/rng"
)

// A selfCheck is a kind of call of a Pass. Before the GPU computes the first such call, it must reproduce the
// CPU's result for the same kind of call on a few random examples. That catches a faulty driver or compiler,
// because a kernel's code does not depend on the size of the batch.
type selfCheck struct {
	// backward is true for a gradient, whose layout is form. Otherwise the call is a forward pass.
	training, backward bool
	form               *gradient.Form
	// The call runs the top-level nodes [firstNode, endNode).
	firstNode, endNode int
}

// selfCheckCuts are the micro-batches of a self-check. Two of them exercise the reduction tree. They are
// small, because the CPU may be a hundred times slower than the GPU.
var selfCheckCuts = []int{0, 2, 3}

// run computes the call on the CPU and on g, the GPU's copy of p, and returns an error unless the results are
// bit-identical. It does not change p.
func (c selfCheck) run(p *Pass, g *gpuPass) (err error) {
	reference := p.net.On(nil, nil).NewPass(p.pool)
	reference.run.params, reference.run.training, reference.run.sharedTargets = withoutZeros(p.net, p.run.params), c.training, p.run.sharedTargets
	reference.ops.forwardStartNodeIndex = c.firstNode
	if c.firstNode > 0 {
		reference.frozenPrefix.cachedFeatureCut = p.frozenPrefix.cachedFeatureCut
	}
	n := selfCheckCuts[len(selfCheckCuts)-1]
	b := Batch{Images: make([]float32, n*reference.inputShape().Len()), Labels: make([]int32, n), Cuts: selfCheckCuts, Form: c.form}
	for i := range b.Images {
		b.Images[i] = noiseAt(i)
	}

	// A fault in the GPU's operators, even an access to a device slice, must not end the process.
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		clear(g.hasWeightsByNode)
		if v := recover(); v != nil {
			err = fmt.Errorf("its self-check failed: %v", v)
		}
	}()
	clear(g.hasWeightsByNode)
	var got []float32
	if err := g.computeFor(reference, func() { got = c.computeOnGPU(g, b) }); err != nil && !errors.Is(err, errNotFinite) {
		return err
	}
	return compareResults(got, c.computeOnCPU(reference, b))
}

func (c selfCheck) computeOnGPU(g *gpuPass, b Batch) []float32 {
	if !c.backward {
		g.prepareWeights(c.firstNode, c.endNode)
		return g.forwardNodes(b.Images, len(b.Labels), c.endNode)
	}
	grad := c.newGradient(g.net, b)
	g.gradient(b, grad, 0)
	return grad
}

func (c selfCheck) computeOnCPU(p *Pass, b Batch) []float32 {
	if !c.backward {
		p.packNodeWeights(c.firstNode, c.endNode)
		return p.forwardNodes(b.Images, len(b.Labels), c.endNode)
	}
	grad := c.newGradient(p.net, b)
	p.LimitEvaluation(1) // a single thread team needs no second gradient
	p.Gradient(p.run.params, b, grad)
	return grad
}

func (c selfCheck) newGradient(n *Net, b Batch) []float32 {
	if c.form == nil {
		return floats.Make(n.numParams)
	}
	return floats.Make(c.form.Len(len(b.Labels)))
}

// noiseAt returns the i-th of a fixed sequence of random numbers from −1 to 1.
func noiseAt(i int) float32 {
	s := rng.At(0, rng.Initial, 0, uint64(i))
	return float32(2*s.Float32()) - 1
}

// withoutZeros returns a copy of params in which small random values replace the zeros. Networks often start
// with a zero classifier, or with zero scales in their residual blocks. Those would hide all errors of the
// layers before them.
func withoutZeros(n *Net, params []float32) []float32 {
	const spread = 1. / 32
	params = slices.Clone(params)
	for _, t := range n.tensors {
		for i, v := range params[t.Offset:][:t.Len] {
			if v == 0 && t.Role != gradient.Statistic {
				params[t.Offset+i] = spread * noiseAt(t.Offset+i)
			}
		}
	}
	return params
}

// compareResults returns an error unless the GPU's result got has the bits of the CPU's result want. got is
// nil if the GPU's outputs were not finite.
func compareResults(got, want []float32) error {
	switch {
	case !floats.Finite(want):
		// The parameters have diverged, so the check proves nothing. The CPU computes this call.
		return errNotFinite
	case got == nil:
		return errors.New("its self-check gave values that are not finite, unlike the CPU")
	}
	differing := 0
	for i, v := range want {
		if math.Float32bits(got[i]) != math.Float32bits(v) {
			differing++
		}
	}
	if differing > 0 {
		return fmt.Errorf("%d of %d values differed from the CPU's in its self-check", differing, len(want))
	}
	return nil
}
