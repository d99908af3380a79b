package compute

import (
	"math"
	"slices"
	"testing"

	"convoy/digest"
	"convoy/internal/cluster/state"
	"convoy/internal/data/core"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
	"convoy/optim"
)

// noisy is examples of a few pixels without a pattern.
type noisy int

func (s noisy) Len() int { return int(s) }

func (s noisy) Example(i int, pixels []byte) int {
	for k := range pixels {
		pixels[k] = byte(i*37 + k*91 + i*k)
	}
	return i % 3
}

// roundedJob has a last batch of 3 examples for 4 micro-batches, so that one is
// absent, and a layer whose gradient has the form of factors.
func roundedJob(unit int) *state.Job {
	return state.NewJob("toy", job.Recipe{
		Data:   job.Data{Train: 23, Test: 3, Classes: 3, Channels: 1, Height: 2, Width: 3},
		Layers: job.List(nn.Chain{nn.Flatten{}, nn.Linear{Out: 70}, nn.Linear{Out: 260}, nn.Tanh{}, nn.Linear{Out: 260}, nn.Linear{Out: 3}}), Input: job.Input{Normalize: job.NormalizeUnit},
		Model: job.Listed, Loss: job.LossAuto, Algorithm: job.AlgorithmAuto,
		Epochs: 1, Batch: 10, MicroBatches: 4, Seed: 1, Wire: job.WireBFloat16, WireUnit: unit,
	})
}

// TestRounded: a block's gradient is the rounded sum of its halves, as a leader adds them up, whichever
// worker computes which half. A unit's sums and factors are rounded once. Elements that ComputeBlock
// reports as final keep their bits.
func TestRounded(t *testing.T) {
	t.Run("one thread", func(t *testing.T) { testRounded(t, 1) })
	t.Run("two threads", func(t *testing.T) { testRounded(t, 2) })
}

func testRounded(t *testing.T, threads int) {
	pool := kernels.NewPool(threads)
	defer pool.Close()
	for _, unit := range []int{1, 2, 4} {
		j := roundedJob(unit)
		net, err := models.ForRecipe(j.Recipe)
		if err != nil {
			t.Fatal(err)
		}
		set := &core.Set{Manifest: core.Manifest{Channels: 1, Height: 2, Width: 3, Train: 23}, Train: noisy(23), Test: noisy(3)}
		form, params := net.Form(j.Recipe.Batch), models.Zeros(net, j.UpdateRule).Params
		if len(form.Products) != 1 {
			t.Fatalf("%d layers have factors, want 1", len(form.Products))
		}
		net.Init(1, params)
		compute := func(j *state.Job, step int, block tree.Node, early bool) ([]float32, digest.Sums) {
			c, err := New(t.Context(), j, net, set, nil, pool)
			if err != nil {
				t.Fatal(err)
			}
			grad := make([]float32, c.GradientLen(step, block))
			c.Schedule(step, []tree.Node{block})
			var onFinal func(int)
			var tails [][]float32
			if early {
				onFinal = func(from int) { tails = append(tails, slices.Clone(grad[from:])) }
			}
			sums := c.ComputeBlock(&optim.State{Params: params}, step, block, grad, onFinal)
			c.StopDataLoader()
			if slices.ContainsFunc(tails, func(v []float32) bool { return !slices.Equal(v, grad[len(grad)-len(v):]) }) {
				t.Errorf("unit %d, step %d, node %v: the gradient changed after it was reported", unit, step, block)
			}
			// A team of threads leaves out a report while another team makes one.
			if early && threads == 1 && (len(tails) != 2 || len(grad)-len(tails[1]) != 70*7) {
				t.Errorf("unit %d, step %d, node %v: %d reports, want 2 that leave only the first layer", unit, step, block, len(tails))
			}
			return grad, sums
		}
		plain := roundedJob(0)
		plain.Recipe.Wire = job.WireFloat32
		var sum func(step int, block tree.Node) ([]float32, digest.Sums)
		sum = func(step int, block tree.Node) ([]float32, digest.Sums) {
			if state.ExampleCount(j.StepSequence, step, block.Low, block.High) == 0 {
				return nil, digest.Sums{}
			}
			if block.High-block.Low == unit {
				grad, sums := compute(plain, step, block, false)
				floats.RoundBF16(grad)
				return grad, sums
			}
			left, right := block.Children()
			a, x := sum(step, left)
			b, y := sum(step, right)
			switch {
			case a == nil:
				return b, y
			case b == nil:
				return a, x
			}
			tree.Add(a[:form.Sums], b[:form.Sums])
			floats.RoundBF16(a)
			a = append(a, form.Rows(b)...)
			x.Loss, x.Correct, x.Top5, x.Examples = x.Loss+y.Loss, x.Correct+y.Correct, x.Top5+y.Top5, x.Examples+y.Examples
			return a, x
		}
		for step := range j.StepSequence.TrainingPerEpoch() {
			for _, block := range []tree.Node{{Low: 0, High: 4}, {Low: 0, High: 2}, {Low: 2, High: 4}, {Low: 1, High: 2}} {
				if block.High-block.Low < unit || state.ExampleCount(j.StepSequence, step, block.Low, block.High) == 0 {
					continue
				}
				got, sums := compute(j, step, block, true)
				if late, _ := compute(j, step, block, false); !slices.Equal(late, got) {
					t.Errorf("unit %d, step %d, node %v: reports change the gradient", unit, step, block)
				}
				want, wantSums := sum(step, block)
				if !floats.IsBF16(got) || !slices.EqualFunc(got, want, func(a, b float32) bool { return math.Float32bits(a) == math.Float32bits(b) }) || sums != wantSums {
					t.Errorf("unit %d, step %d, node %v: %v with %+v, want %v with %+v", unit, step, block, got, sums, want, wantSums)
				}
			}
		}
	}
}

func TestSimulated(t *testing.T) {
	pool := kernels.NewPool(1)
	defer pool.Close()
	j := roundedJob(1)
	j.Recipe.SimulateComputeMS = 1
	net, err := models.ForRecipe(j.Recipe)
	if err != nil {
		t.Fatal(err)
	}
	set := &core.Set{Manifest: core.Manifest{Channels: 1, Height: 2, Width: 3, Train: 23}, Train: noisy(23), Test: noisy(3)}
	c, err := New(t.Context(), j, net, set, nil, pool)
	if err != nil {
		t.Fatal(err)
	}
	grad := []float32{1, 2, 3}
	block := tree.Node{Low: 2, High: 4}
	c.Schedule(2, []tree.Node{block})
	if sums := c.ComputeBlock(nil, 2, block, grad, nil); sums != (digest.Sums{Examples: 2}) || !slices.Equal(grad, []float32{0, 0, 0}) {
		t.Errorf("%+v and %v", sums, grad)
	}
	c.PrefetchWhileIdle(neverStop)
	c.StopDataLoader()
}
