package compute

import (
	"slices"
	"testing"

	"convoy/digest"
	"convoy/internal/cluster/state"
	"convoy/internal/data/core"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
	"convoy/optim"
)

// With mixed examples a step is the sum of its micro-batches, also if they have one example, whose
// partner another worker computes. The library's epoch gives the same gradient.
func TestMixedNodesAddUp(t *testing.T) {
	pool := kernels.NewPool(2)
	defer pool.Close()
	for _, batch := range []int{8, 43} {
		r := roundedJob(0).Recipe
		r.Layers, r.Augment = job.List(nn.Chain{nn.Flatten{}, nn.Linear{Out: 3}}), job.Augment{Flip: true, Mixup: 1, Cutmix: 1}
		r.Data.Train, r.Batch, r.MicroBatches, r.Wire = 2*batch, batch, 8, job.WireFloat32
		net, err := models.ForRecipe(r)
		if err != nil {
			t.Fatal(err)
		}
		set := &core.Set{Manifest: core.Manifest{Channels: 1, Height: 2, Width: 3, Train: 2 * batch}, Train: noisy(2 * batch), Test: noisy(3)}
		c, err := New(t.Context(), state.NewJob("toy", r), net, set, nil, pool)
		if err != nil {
			t.Fatal(err)
		}
		p, err := core.NewPreparation(set.Manifest, r.Input, r.Augment, r.Seed)
		if err != nil {
			t.Fatal(err)
		}
		params, want := make([]float32, net.NumParams()), make([]float32, net.NumParams())
		net.Init(1, params)
		for b := range p.Epoch(set, 0, batch) {
			whole := digest.Sums(net.NewPass(pool).Gradient(params, b, want))
			for _, width := range []int{1, 8} {
				if got, loss := inNodes(c, params, b.Step, tree.Node{Low: 0, High: 8}, width); !slices.Equal(got, want) || loss != whole.Loss {
					t.Errorf("batch %d, step %d, nodes of %d: loss %v, want %v, or another gradient", batch, b.Step, width, loss, whole.Loss)
				}
			}
		}
		c.StopDataLoader()
	}
}

// inNodes computes n in blocks of width micro-batches, and adds them up.
func inNodes(c *Computer, params []float32, step int, block tree.Node, width int) (grad []float32, loss float64) {
	if block.High-block.Low == width {
		grad = make([]float32, c.GradientLen(step, block))
		c.Schedule(step, []tree.Node{block})
		return grad, c.ComputeBlock(&optim.State{Params: params}, step, block, grad, nil).Loss
	}
	left, right := block.Children()
	a, x := inNodes(c, params, step, left, width)
	b, y := inNodes(c, params, step, right, width)
	tree.Add(a, b)
	return a, x + y
}
